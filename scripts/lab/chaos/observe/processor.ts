/**
 * Measures how long this process waited for a processor.
 *
 * If it waited most of the time, so did the nodes beside it. A delay is then not their fault.
 */
import { readFileSync } from "node:fs";

export type ProcessorSpan = {
  readonly fromNs: number;
  readonly toNs: number;
  /** Time in the span in which the process was ready, but had no processor. */
  readonly waitedNs: number;
};

export type ProcessorWatch = {
  readonly spans: readonly ProcessorSpan[];
  stop(): void;
};

/** Linux only (proc(5), /proc/pid/schedstat): time run, time waited, time slices. */
const file = "/proc/self/schedstat";
const sampleIntervalMs = 1_000;

/** @returns a watch without spans if the system does not report it */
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
    return Number(readFileSync(file, "utf8").split(" ")[1]);
  } catch {
    return null;
  }
}
