/**
 * Measures how long this process waited for a CPU.
 *
 * If it waited most of the time, the nodes on the same machine did too, and a delay is not their fault.
 */
import { readFileSync } from "node:fs";

export type ProcessorSpan = {
  readonly fromNs: number;
  readonly toNs: number;
  /** The time within the span during which the process was runnable, but not running. */
  readonly waitedNs: number;
};

export type ProcessorWatch = {
  readonly spans: readonly ProcessorSpan[];
  stop(): void;
};

/**
 * Linux only (proc(5), /proc/pid/schedstat). Its fields are the CPU time, the time spent waiting on a run queue, and
 * the number of time slices.
 */
const schedstatPath = "/proc/self/schedstat";
const sampleIntervalMs = 1_000;

/** @returns a watch whose `spans` stay empty if the system does not report CPU wait time */
export function watchProcessor(nowNs: () => number): ProcessorWatch {
  const spans: ProcessorSpan[] = [];
  let last = { atNs: nowNs(), waitedNs: readWaitedNs() };
  const timer = setInterval(() => {
    const now = { atNs: nowNs(), waitedNs: readWaitedNs() };
    if (now.waitedNs !== null && last.waitedNs !== null) {
      spans.push({
        fromNs: last.atNs,
        toNs: now.atNs,
        waitedNs: now.waitedNs - last.waitedNs,
      });
    }
    last = now;
  }, sampleIntervalMs);
  return { spans, stop: () => clearInterval(timer) };
}

function readWaitedNs(): number | null {
  try {
    return Number(readFileSync(schedstatPath, "utf8").split(" ")[1]);
  } catch {
    return null;
  }
}
