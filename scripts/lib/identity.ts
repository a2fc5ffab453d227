/**
 * Identifies a process that may outlive its parent, by pid and start time. The system reuses pids, and another program
 * must not be killed by mistake.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";

export type ProcessIdentity = {
  readonly pid: number;
  /** The start time, used only for comparison: clock ticks since boot on Linux, and the output of `ps` elsewhere. */
  readonly bornAt: string;
};

/** @returns `null` if no such process runs, or it is a zombie */
export function identifyProcess(pid: number): ProcessIdentity | null {
  const bornAt = existsSync("/proc/self/stat")
    ? readStartTimeOnLinux(pid)
    : readStartTimeWithPs(pid);
  return bornAt === null ? null : { pid, bornAt };
}

export function isRunning(process: ProcessIdentity): boolean {
  return identifyProcess(process.pid)?.bornAt === process.bornAt;
}

/** Sends a signal to this exact process, and never to another process that has reused its pid. */
export function signalVerified(identity: ProcessIdentity, signal: NodeJS.Signals): void {
  if (!isRunning(identity)) return;
  try {
    process.kill(identity.pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

function readStartTimeOnLinux(pid: number): string | null {
  const stat = readOrNull(`/proc/${pid}/stat`);
  if (stat === null) return null;
  // The second field is the program's name, which may contain spaces and brackets. So fields are counted from the end
  // of that name.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [state, bornAt] = [fields[0], fields[19]];
  return bornAt === undefined || state === "Z" || state === "X" ? null : bornAt;
}

function readStartTimeWithPs(pid: number): string | null {
  try {
    const output = execFileSync("ps", ["-o", "state=,lstart=", "-p", String(pid)], {
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    }).trim();
    return output === "" || output.startsWith("Z") ? null : output.replace(/^\S+\s+/, "");
  } catch {
    return null;
  }
}

function readOrNull(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return null;
  }
}
