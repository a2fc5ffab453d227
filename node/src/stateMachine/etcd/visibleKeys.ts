/**
 * Keeps the cluster's own keys out of the clients' way. A range, guard, deletion or watch covers them only if it names
 * them: otherwise "all keys" would list the services' tables, and could never be deleted.
 *
 * They stay in the clients' keyspace and share its revisions. So a revision from any response is valid for any key, and
 * one transaction, proof or receipt covers keys of both kinds.
 */
import { type Interval, intersect, prefixInterval, toBytes } from "../../store/bytes.ts";

const ownName = "dstack-cluster";
const ownPrefix = toBytes(`${ownName}/`);
const own = { from: ownPrefix, to: toBytes(`${ownName}0`) };
const around: readonly Interval[] = [
  { from: toBytes(""), to: own.from },
  { from: own.to, to: null },
];

/** The parts of a client's interval that its call covers, in order. */
export function visibleIntervals(interval: Interval): readonly Interval[] {
  if (intersect(interval, own) === null || namesOwnKeys(interval)) return [interval];
  return around.flatMap((side) => intersect(interval, side) ?? []);
}

/** The next page of a range begins after a key that was returned, so it names them only if the first page did. */
function namesOwnKeys({ from, to }: Interval): boolean {
  const isByName =
    from.startsWith(ownName) && from < own.from && to === prefixInterval(toBytes(ownName)).to;
  return isByName || from.startsWith(ownPrefix) || to?.startsWith(ownPrefix) === true;
}
