/** Puts a contract's recoveries into words. */
import { formatDuration } from "../../lib/duration.ts";
import { formatTime } from "../timelock/describePending.ts";
import type { Declaration, Recoveries, Rollback } from "./recoveryTypes.ts";

/** @returns a paragraph and an empty line, or nothing if there is nothing to report */
export function formatRecoveries(recoveries: Recoveries): readonly string[] {
  const lines = [
    ...recoveries.declared.flatMap((each) => [
      `Recovery ${each.number} was declared at ${formatTime(each.timeMs)}, in block ${each.block}.`,
      describeRollback(each),
    ]),
    ...recoveries.scheduled.flatMap((each) => [
      `Recovery ${each.number} waits in the timelock as operation ${each.operation}.`,
      `  Its delay ends at ${formatTime(each.readyAtMs)}, and it expires at ${formatTime(each.expiryMs)}.`,
      describeRollback(each),
    ]),
  ];
  return lines.length === 0 ? [] : [...lines, ""];
}

export function describeBackup({ backupTimeMs, revision }: Declaration): string {
  return `the backup of ${formatTime(backupTimeMs)} (revision ${revision})`;
}

function describeRollback(rollback: Rollback): string {
  const lost = rollback.lostKeys === 0 ? "" : ` Keys without a value: ${rollback.lostKeys}.`;
  return `  It goes back to ${describeBackup(rollback)}, ${describeDistance(rollback)}.${lost}`;
}

function describeDistance({ behindAnchor }: Rollback): string {
  if (behindAnchor === null) return "and there is no anchor to compare that with";
  const { anchorIndex, entries, durationMs } = behindAnchor;
  const anchor = `the last anchor, entry ${anchorIndex}${entries === null ? " of another log" : ""}`;
  if (entries === 0) return `which includes ${anchor}`;
  const distances = [
    ...(entries === null ? [] : [`${entries} ${entries === 1 ? "entry" : "entries"}`]),
    ...(durationMs === null ? [] : [formatDuration(durationMs / 1_000)]),
  ];
  return `${distances.join(" and ") || "an unknown distance"} behind ${anchor}`;
}
