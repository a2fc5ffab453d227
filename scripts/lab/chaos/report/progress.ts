/** A line that shows a run's progress, and is redrawn in place. */
import type { Progress } from "../run.ts";
import { describeTarget } from "../schedule/schedule.ts";

export type ProgressLine = {
  show(progress: Progress): void;
  clear(): void;
};

type Output = Pick<NodeJS.WriteStream, "write"> & { readonly isTTY?: boolean };

/** If the output is not a terminal, prints only one line per fault. */
export function createProgressLine(output: Output): ProgressLine {
  let [lastWrites, lastMs, perSecond] = [0, 0, 0];
  let reportedCount = 0;
  return {
    show(progress) {
      const { elapsedMs, counts, fault } = progress;
      if (elapsedMs - lastMs >= 1_000) {
        perSecond = Math.round(((counts.writes - lastWrites) * 1_000) / (elapsedMs - lastMs));
        [lastWrites, lastMs] = [counts.writes, elapsedMs];
      }
      if (output.isTTY === true) output.write(`\r\u001b[K${formatLine(progress, perSecond)}`);
      else if (fault !== null && fault.number > reportedCount) {
        reportedCount = fault.number;
        output.write(`${formatLine(progress, perSecond)}\n`);
      }
    },
    clear() {
      if (output.isTTY === true) output.write("\r\u001b[K");
    },
  };
}

function formatLine(
  { elapsedMs, counts, leader, term, fault }: Progress,
  perSecond: number,
): string {
  const timestamp = `[${(elapsedMs / 1_000).toFixed(0).padStart(4)} s]`;
  const countsText = `${counts.writes} writes (${perSecond}/s), ${counts.reads} reads, ${counts.errors} errors`;
  const leadership = leader === null ? "no leader" : `node${leader + 1} leads term ${term}`;
  const faultText =
    fault === null ? "no fault" : `${fault.number}. ${fault.fault.name}, ${describeTarget(fault)}`;
  return `${timestamp} ${countsText} | ${leadership} | ${faultText}`;
}
