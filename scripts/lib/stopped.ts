/** Whether a process has stopped after SIGSTOP. On a busy machine, this may take seconds after the signal. */
import { readdirSync, readFileSync } from "node:fs";
import { pollUntil } from "./wait.ts";

const stopTimeoutMs = 5_000;

/**
 * Whether every thread of the process has stopped. A thread may keep running for a moment after the signal.
 *
 * @see proc(5), /proc/pid/task/tid/stat: state T
 * @returns null if the system does not report the state, or there is no such process
 */
export function isStopped(pid: number): boolean | null {
  const tasks = `/proc/${pid}/task`;
  try {
    return readdirSync(tasks).every((task) => hasStopped(`${tasks}/${task}/stat`));
  } catch {
    return null;
  }
}

function hasStopped(statFile: string): boolean {
  try {
    const stat = readFileSync(statFile, "utf8");
    return stat[stat.lastIndexOf(")") + 2] === "T";
  } catch {
    // The thread has ended meanwhile.
    return true;
  }
}

/**
 * Resolves once the process has stopped, if the system reports that.
 * @throws Error if it keeps running for 5 s
 */
export async function waitUntilStopped(pid: number): Promise<void> {
  if (await pollUntil(() => isStopped(pid) !== false, stopTimeoutMs)) return;
  throw new Error(`process ${pid} is still running ${stopTimeoutMs} ms after SIGSTOP`);
}
