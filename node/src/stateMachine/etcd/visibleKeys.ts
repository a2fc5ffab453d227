/**
 * Hides the cluster's internal keys from clients. A range, compare, deletion or watch covers them only if it names them
 * explicitly. Otherwise a request for "all keys" would list the services' tables, and deleting all keys would always
 * fail.
 *
 * The internal keys stay in the clients' keyspace and share its revisions. So a revision from any response is valid for
 * any key, and one transaction, proof or receipt covers keys of both kinds.
 *
 * Private keys are covered only by an interval that begins among them, and only their owner has the right to one.
 */
import { type Interval, intersect, prefixInterval, subtract, toBytes } from "../../store/bytes.ts";
import { isPrivateKey, privateKeys } from "../../store/privateKeys.ts";

const internalName = "dstack-cluster";
export const internalPrefix = toBytes(`${internalName}/`);
const internalKeys = { from: internalPrefix, to: toBytes(`${internalName}0`) };

/** The parts of a client's interval that its call covers, in order. */
export function visibleIntervals(interval: Interval): readonly Interval[] {
  if (intersect(interval, internalKeys) === null || isPrivateKey(interval.from)) return [interval];
  return subtract(interval, namesInternalKeys(interval) ? privateKeys : internalKeys);
}

/** The internal keys that a call for this interval covers. */
export function findInternalIntervals(interval: Interval): readonly Interval[] {
  if (intersect(interval, internalKeys) === null) return [];
  return visibleIntervals(interval).flatMap((visible) => intersect(visible, internalKeys) ?? []);
}

/**
 * Whether the interval explicitly asks for the internal keys. The next page of a range begins after a key that was
 * returned, so this is true for a later page only if it was true for the first.
 */
function namesInternalKeys({ from, to }: Interval): boolean {
  const isByName =
    from.startsWith(internalName) &&
    from < internalKeys.from &&
    to === prefixInterval(toBytes(internalName)).to;
  return isByName || from.startsWith(internalPrefix) || to?.startsWith(internalPrefix) === true;
}
