/** Stops a local cluster that another process (the supervisor) runs, using the process ids in the cluster record. */

import { type Layout, removeTemporarySockets } from "../clusterAccess/layout.ts";
import { readRecord, writeRecord } from "../clusterAccess/record.ts";
import { isRunning, type ProcessIdentity, signalVerified } from "../lib/identity.ts";
import type { RecordedProcess } from "../lib/supervisor.ts";
import { pollUntil } from "../lib/wait.ts";

/** A supervisor stops its processes within 5 s. Processes whose supervisor was killed get the same time. */
const graceMs = 5_000;
const killedWithinMs = 2_000;

/**
 * Signals the supervisor to stop everything. If the supervisor was killed, signals the processes that it left behind. A
 * process is signalled only if it is in the record and still has the recorded start time.
 *
 * @returns the processes that were stopped
 * @throws StartError if the record is damaged
 */
export async function stopRecorded(layout: Layout): Promise<readonly RecordedProcess[]> {
  const record = readRecord(layout.record);
  if (record === null) return [];
  const supervisor = [record.supervisor].filter((each) => each !== null).filter(isRunning);
  const allProcesses = [...record.processes.filter(isRunning), ...supervisor];
  if (allProcesses.length === 0) return [];

  await terminate(supervisor.length > 0 ? supervisor : allProcesses, allProcesses);
  // The supervisor has exited by now, so it cannot change the record any more.
  const finalRecord = readRecord(layout.record) ?? record;
  if (finalRecord.supervisor !== null) {
    removeTemporarySockets(finalRecord.socketDir);
    await writeRecord(layout.record, { ...finalRecord, supervisor: null, processes: [] });
  }
  return allProcesses;
}

async function terminate(
  signalled: readonly ProcessIdentity[],
  allProcesses: readonly ProcessIdentity[],
): Promise<void> {
  for (const process of signalled) {
    signalVerified(process, "SIGTERM");
    signalVerified(process, "SIGCONT");
  }
  if (await pollUntil(() => !allProcesses.some(isRunning), graceMs)) return;
  for (const process of allProcesses) signalVerified(process, "SIGKILL");
  await pollUntil(() => !allProcesses.some(isRunning), killedWithinMs);
}
