/** Checks that writes continued during the faults, and that the cluster recovered after each fault. */
import { isWrite } from "../history.ts";
import type { FaultRecord } from "../nemesis.ts";
import type { ProcessorSpan } from "../observe/processor.ts";
import type { Evidence } from "./evidence.ts";
import { type Findings, mergeFindings, onlyViolations } from "./findings.ts";

/**
 * The longest gap between writes that is not a violation. It allows for calls that were in flight, and for a machine
 * that is shared with other work.
 */
const pauseNsMax = 5e9;

export function faultsThatAllowWrites(
  faultRecords: readonly FaultRecord[],
): readonly FaultRecord[] {
  return faultRecords.filter(({ writesGoOn, skipped }) => writesGoOn && skipped === null);
}

/**
 * Checks the gaps between acknowledged writes. Faults are short, so a gap that begins during a fault counts in full,
 * even if it lasts longer than the fault.
 */
export function checkWriteAvailability({ operations, strikes, processor }: Evidence): Findings {
  const acknowledged = operations
    .filter((operation) => operation.outcome === "ok" && isWrite(operation))
    .sort((a, b) => a.completedNs - b.completedNs);
  const lastCompletedNs = operations.reduce(
    (latestNs, { completedNs }) => Math.max(latestNs, completedNs),
    0,
  );
  return mergeFindings(
    faultsThatAllowWrites(strikes).map(({ number, name, startedNs, healNs, affected }) => {
      const times = acknowledged
        .filter(
          ({ node, completedNs }) =>
            !affected.some((each) => each === node) && completedNs > startedNs,
        )
        .map(({ completedNs }) => completedNs);
      const endNs = Math.max(healNs, lastCompletedNs);
      const pauses = [startedNs, ...times.filter((atNs) => atNs < healNs)].map((fromNs, index) => {
        return { fromNs, toNs: times[index] ?? endNs };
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
  const lastFault = strikes.at(-1);
  // A cluster cannot be expected to be healthy before its faults are healed.
  if (typeof lastFault?.unhealed === "string") {
    return {
      violations: [],
      unknown: [`${lastFault.name} could not be healed: ${lastFault.unhealed}`],
    };
  }
  const fromNs = lastFault?.healedNs ?? 0;
  return classifyDelay(stuck, processor, { fromNs, toNs: Number.POSITIVE_INFINITY });
}

type TimeSpan = { readonly fromNs: number; readonly toNs: number };

/**
 * If this process spent more than this share of the time waiting for a CPU, a delay is inconclusive. Measured on two
 * cores: with 20 busy processes the share is 0.3, which the nodes tolerate.
 */
const waitShareMax = 0.5;

/** Classifies a late or missing result: as a violation, or as inconclusive if the machine was overloaded. */
function classifyDelay(
  text: string,
  spans: readonly ProcessorSpan[],
  { fromNs, toNs }: TimeSpan,
): Findings {
  const overlappingSpans = spans.filter((span) => span.toNs > fromNs && span.fromNs < toNs);
  const total = overlappingSpans.reduce((sum, span) => sum + span.toNs - span.fromNs, 0);
  const waited = overlappingSpans.reduce((sum, { waitedNs }) => sum + waitedNs, 0);
  if (waited <= waitShareMax * total) return { violations: [text], unknown: [] };
  const share = Math.round((100 * waited) / total);
  const why = `inconclusive, because the machine was overloaded: chaos itself spent ${share} % of that time waiting for a CPU`;
  return { violations: [], unknown: [`${text}; ${why}`] };
}
