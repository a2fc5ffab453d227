/** Whether clients were served through the faults, and again after each. */
import { isWrite } from "../history.ts";
import type { FaultRecord } from "../nemesis.ts";
import type { ProcessorSpan } from "../observe/processor.ts";
import type { Evidence } from "./evidence.ts";
import { type Findings, mergeFindings, onlyViolations } from "./findings.ts";

/** The longest pause that is not a violation: some calls were in flight, and machines are shared. */
const pauseNsMax = 5e9;

export function faultsThatAllowWrites(strikes: readonly FaultRecord[]): readonly FaultRecord[] {
  return strikes.filter(({ writesGoOn, skipped }) => writesGoOn && skipped === null);
}

/** Faults are short, so a pause that begins during one counts in full. */
export function checkWriteAvailability({ operations, strikes, processor }: Evidence): Findings {
  const acknowledged = operations
    .filter((operation) => operation.outcome === "ok" && isWrite(operation))
    .sort((a, b) => a.completedNs - b.completedNs);
  const lastCompletedNs = operations.reduce(
    (last, { completedNs }) => Math.max(last, completedNs),
    0,
  );
  return mergeFindings(
    faultsThatAllowWrites(strikes).map(({ number, name, startedNs, healNs, affected }) => {
      const times = acknowledged
        .filter(({ node, completedNs }) => !affected.includes(node) && completedNs > startedNs)
        .map(({ completedNs }) => completedNs);
      const endNs = Math.max(healNs, lastCompletedNs);
      const pauses = [startedNs, ...times.filter((atNs) => atNs < healNs)].map((fromNs, at) => {
        return { fromNs, toNs: times[at] ?? endNs };
      });
      const tooLong = pauses.filter(({ fromNs, toNs }) => toNs - fromNs > pauseNsMax);
      return mergeFindings(
        tooLong.map((pause) => {
          const seconds = ((pause.toNs - pause.fromNs) / 1e9).toFixed(1);
          return classifyDelay(
            `fault ${number}, ${name}: no write for ${seconds} s`,
            processor,
            pause,
          );
        }),
      );
    }),
  );
}

export function checkRecovery({ stuck, strikes, processor }: Evidence): Findings {
  if (stuck === null) return onlyViolations([]);
  const last = strikes.at(-1);
  // A cluster cannot be expected to be healthy before its faults are healed.
  if (typeof last?.unhealed === "string") {
    return { violations: [], unknown: [`${last.name} could not be healed: ${last.unhealed}`] };
  }
  const fromNs = last?.healedNs ?? 0;
  return classifyDelay(stuck, processor, { fromNs, toNs: Number.POSITIVE_INFINITY });
}

type TimeSpan = { readonly fromNs: number; readonly toNs: number };

/**
 * Above this share of time spent waiting for a processor, lateness proves nothing.
 * Measured on two cores: nodes tolerate 0.3, with 20 busy processes.
 */
const waitShareMax = 0.5;

/** Something was late, or missing: a violation, unless the machine had no time for it. */
function classifyDelay(
  text: string,
  spans: readonly ProcessorSpan[],
  { fromNs, toNs }: TimeSpan,
): Findings {
  const within = spans.filter((span) => span.toNs > fromNs && span.fromNs < toNs);
  const total = within.reduce((sum, span) => sum + span.toNs - span.fromNs, 0);
  const waited = within.reduce((sum, { waitedNs }) => sum + waitedNs, 0);
  if (waited <= waitShareMax * total) return { violations: [text], unknown: [] };
  const share = Math.round((100 * waited) / total);
  const why = `the machine was too busy to tell: meanwhile chaos itself waited ${share} % of the time for a processor`;
  return { violations: [], unknown: [`${text}; ${why}`] };
}
