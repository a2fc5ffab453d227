/**
 * Compaction on a client's request. `HashKV` at the revision just compacted returns the same hash as before the
 * compaction, so that members can be compared across it. For that, the store remembers the previous compaction
 * revision.
 */
import { toBytes } from "../../store/bytes.ts";
import type { Transaction } from "../transaction.ts";
import { EtcdError } from "./errors.ts";
import type { Lookup } from "./rights.ts";

/** Holds the revision of the last requested compaction, a space, and the revision of the previous compaction. */
const lastCompactionKey = toBytes("compaction");

/** @throws EtcdError compacted, futureRevision */
export function compact(transaction: Transaction, revision: number): void {
  const { compacted } = transaction;
  if (revision <= compacted) throw new EtcdError("compacted");
  if (revision >= transaction.revision) throw new EtcdError("futureRevision");
  transaction.compact(revision);
  transaction.put("system", lastCompactionKey, toBytes(`${revision} ${compacted}`));
}

/** @returns null unless the last requested compaction was to `revision` */
export function compactedBefore(lookup: Lookup, revision: number): number | null {
  const [lastRevision, previousRevision] = lookup(lastCompactionKey)?.split(" ").map(Number) ?? [];
  return lastRevision === revision ? (previousRevision ?? null) : null;
}
