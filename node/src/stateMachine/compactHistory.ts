/** The command with which the leader compacts the history while no client writes. Clients cannot request it. */
import { noBytes, singleKey, toBytes } from "../store/bytes.ts";
import type { Outcome } from "./handlerTypes.ts";
import { needsNextRevision } from "./quota.ts";
import type { Transaction } from "./transaction.ts";

export const compactHistoryService = "compact-history";

/** One entry puts and deletes this key, which raises the revision and stores nothing. No service can have its name. */
const passingKey = toBytes("dstack-cluster/.compaction");

/** Every entry carries the compaction that is due, so this only has to add a revision where one is needed. */
export function compactHistory(transaction: Transaction): Outcome {
  if (needsNextRevision(transaction.store, transaction.quota)) addRevision(transaction);
  return { kind: "applied", result: "" };
}

export function addRevision(transaction: Transaction): void {
  transaction.putBeyondQuota("data", passingKey, noBytes);
  transaction.delete("data", singleKey(passingKey));
}
