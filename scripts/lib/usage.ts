/** Reads the resources that a process uses from Linux's /proc. */
import { readFileSync } from "node:fs";

export type Usage = {
  /** Resident memory. */
  readonly rssMiB: number;
  /** Resident memory without mapped files, whose pages the kernel can evict. */
  readonly anonymousMiB: number;
  /** Processor time so far. */
  readonly cpuSeconds: number;
};

/** `sysconf(_SC_CLK_TCK)` is 100 on every Linux that Node.js runs on. */
const ticksPerSecond = 100;
const kibPerMib = 1_024;

/** `null` if the process does not run, or there is no /proc. */
export function readProcessUsage(member: { pid(): number | null }): Usage | null {
  const pid = member.pid();
  if (pid === null) return null;
  try {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    const rssKib = Number(/^VmRSS:\s+(\d+) kB$/m.exec(status)?.[1]);
    const anonymousKib = Number(/^RssAnon:\s+(\d+) kB$/m.exec(status)?.[1]);
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    // Read utime and stime. Fields are counted from the end of the program's name, which may contain spaces.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    const ticks = Number(fields[11]) + Number(fields[12]);
    return {
      rssMiB: rssKib / kibPerMib,
      anonymousMiB: anonymousKib / kibPerMib,
      cpuSeconds: ticks / ticksPerSecond,
    };
  } catch {
    return null;
  }
}
