/**
 * Keeps the cluster's own keys out of the clients' way. A range, guard, deletion or watch covers them only if it names
 * them: otherwise "all keys" would list the services' tables, and could never be deleted.
 *
 * They stay in the clients' keyspace and share its revisions. So a revision from any answer is good for any key, and
 * one transaction, proof or receipt covers keys of both kinds.
 */
import { bytesOf, type Interval, intersectionOf, startingWith } from "../../store/bytes.ts";

const ownName = "dstack-cluster";
const ownPrefix = bytesOf(`${ownName}/`);
const own = { from: ownPrefix, to: bytesOf(`${ownName}0`) };
const around: readonly Interval[] = [
  { from: bytesOf(""), to: own.from },
  { from: own.to, to: null },
];

/** The parts of a client's interval that its call covers, in order. */
export function visibleIn(interval: Interval): readonly Interval[] {
  if (intersectionOf(interval, own) === null || namesOwnKeys(interval)) return [interval];
  return around.flatMap((side) => intersectionOf(interval, side) ?? []);
}

/** The next page of a range begins after a key that was shown, so it names them only if the first page did. */
function namesOwnKeys({ from, to }: Interval): boolean {
  const isByName =
    from.startsWith(ownName) && from < own.from && to === startingWith(bytesOf(ownName)).to;
  return isByName || from.startsWith(ownPrefix) || to?.startsWith(ownPrefix) === true;
}
