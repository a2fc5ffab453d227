/**
 * Compaction on a client's request. `HashKV` of the revision just compacted returns the same hash as before, so that members
 * can be compared across a compaction. For that, the store remembers how far it was compacted until then.
 */
import { toBytes } from "../../store/bytes.ts";
import type { Transaction } from "../transaction.ts";
import { EtcdError } from "./errors.ts";
import type { Lookup } from "./rights.ts";

/** Holds the revision of the last requested compaction, a space, and the revision of the one before it. */
const lastKey = toBytes("compaction");

/** @throws EtcdError compacted, futureRevision */
export function compact(transaction: Transaction, revision: number): void {
  const { compacted } = transaction;
  if (revision <= compacted) throw new EtcdError("compacted");
  if (revision >= transaction.revision) throw new EtcdError("futureRevision");
  transaction.compact(revision);
  transaction.put("system", lastKey, toBytes(`${revision} ${compacted}`));
}

/** @returns null unless the last requested compaction was to `revision` */
export function compactedBefore(lookup: Lookup, revision: number): number | null {
  const [last, before] = lookup(lastKey)?.split(" ").map(Number) ?? [];
  return last === revision ? (before ?? null) : null;
}
