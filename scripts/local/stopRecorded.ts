/** Ends a cluster that another process started, using its record. */
import { isRunning, type ProcessIdentity, signalVerified } from "../lib/identity.ts";
import type { RecordedProcess } from "../lib/supervisor.ts";
import { pollUntil } from "../lib/wait.ts";
import { type Layout, removeTemporarySockets } from "../target/layout.ts";
import { readRecord, writeRecord } from "../target/record.ts";

/** A starter ends its processes within 5 s. Processes without a starter get the same time. */
const graceMs = 5_000;
const killedWithinMs = 2_000;

/**
 * Asks the starter to stop everything. If it was killed, asks the processes that it left behind.
 * Only processes recorded there, with the same start time, are signalled.
 *
 * @returns the processes that were ended
 * @throws StartError if the record is damaged
 */
export async function stopRecorded(layout: Layout): Promise<readonly RecordedProcess[]> {
  const record = readRecord(layout.record);
  if (record === null) return [];
  const starter = [record.supervisor].filter((each) => each !== null).filter(isRunning);
  const all = [...record.processes.filter(isRunning), ...starter];
  if (all.length === 0) return [];

  await terminate(starter.length > 0 ? starter : all, all);
  // A starter that is gone by now has made its last change to the record, or never will.
  const last = readRecord(layout.record) ?? record;
  if (last.supervisor !== null) {
    removeTemporarySockets(last.socketDir);
    await writeRecord(layout.record, { ...last, supervisor: null, processes: [] });
  }
  return all;
}

async function terminate(
  signalled: readonly ProcessIdentity[],
  all: readonly ProcessIdentity[],
): Promise<void> {
  for (const process of signalled) {
    signalVerified(process, "SIGTERM");
    signalVerified(process, "SIGCONT");
  }
  if (await pollUntil(() => !all.some(isRunning), graceMs)) return;
  for (const process of all) signalVerified(process, "SIGKILL");
  await pollUntil(() => !all.some(isRunning), killedWithinMs);
}
