/** What services learn about a recovery. It comes from the restore's own record, so it does not depend on any hook. */
import { readIndexOffset } from "../stateMachine/backup/progress.ts";
import { readCompletedRecovery } from "../stateMachine/backup/recovery.ts";
import type { Lookup } from "../stateMachine/etcd/rights.ts";
import type { Chain, Recovery } from "./declarations.ts";

export function readRecovery(lookup: Lookup): Recovery | undefined {
  const completed = readCompletedRecovery(lookup);
  return completed === null ? undefined : { number: completed.number, timeMs: completed.timeMs };
}

export function withRecovery<Known extends Chain>(known: Known, lookup: Lookup): Known {
  const recovery = readRecovery(lookup);
  return recovery === undefined ? known : { ...known, recovery };
}

/**
 * Clients keep their fencing tokens across a recovery, so services see the new log's indexes with this number added.
 * It grows with each recovery, and is 0 in a cluster that was not recovered.
 */
export function readRecoveryOffset(lookup: Lookup): number {
  return readCompletedRecovery(lookup) === null ? 0 : readIndexOffset(lookup);
}
