/**
 * Measures how long this process waited for a processor.
 *
 * If it waited most of the time, so did the nodes beside it. Then their being late proves nothing against them.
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
const everyMs = 1_000;

/** @returns a watch without spans if the system does not tell */
export function watchProcessor(nowNs: () => number): ProcessorWatch {
  const spans: ProcessorSpan[] = [];
  let last = { atNs: nowNs(), waitedNs: waitedSoFar() };
  const timer = setInterval(() => {
    const now = { atNs: nowNs(), waitedNs: waitedSoFar() };
    if (now.waitedNs !== null && last.waitedNs !== null) {
      spans.push({
        fromNs: last.atNs,
        toNs: now.atNs,
        waitedNs: now.waitedNs - last.waitedNs,
      });
    }
    last = now;
  }, everyMs);
  return { spans, stop: () => clearInterval(timer) };
}

function waitedSoFar(): number | null {
  try {
    return Number(readFileSync(file, "utf8").split(" ")[1]);
  } catch {
    return null;
  }
}
