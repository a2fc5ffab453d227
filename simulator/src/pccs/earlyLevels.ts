/**
 * The levels that `update=early` returns. Intel publishes a numbered set every few months, and makes it the standard a
 * year later, so several are pending. A level carries the date of the last set that accepts it.
 *
 * The values are made up. Their form is that of Intel's set 22, of October 2026, when set 20 was the standard.
 */
import type { CollateralFault } from "../faults.ts";
import { pceSvn } from "../pki/device.ts";
import type { IntelLevels } from "./intelLevels.ts";

/** The dates of the three pending sets, oldest first. */
export function listPendingDates(now: Date): readonly [string, string, string] {
  function monthsAgo(months: number): string {
    const date = new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - months, 11));
    return date.toISOString().slice(0, 10);
  }
  return [monthsAgo(11), monthsAgo(8), monthsAgo(5)];
}

/** The simulated devices stay at the standard's best levels, unless a fault says otherwise. */
export function toEarlyLevels(
  standard: IntelLevels,
  now: Date,
  faults: readonly CollateralFault[],
): IntelLevels {
  const [first, second, newest] = listPendingDates(now);
  const shownDates = faults.includes("early-undated") ? [newest, first] : [newest, second, first];
  // No device has this module, which has needed an update in each set.
  const otherModule = shownDates.map((date, age) => ({
    svn: 9 - age,
    date,
    status: age === 0 ? "UpToDate" : "OutOfDate",
  }));
  const platform = standard.platform.flatMap((level) => {
    if (level.status !== "UpToDate") return level;
    const renewed = { ...level, date: newest };
    if (faults.includes("early-revoked")) return { ...renewed, status: "Revoked" };
    if (!faults.includes("early-out-of-date")) return renewed;
    // The second set has raised the level, and the newest one has advanced its date.
    const lacking = { date: first, status: "OutOfDate", advisoryIds: ["SIMULATED-SA-00002"] };
    return [
      { ...renewed, pce: pceSvn + 1 },
      { ...level, ...lacking },
    ];
  });
  return {
    ...standard,
    evaluationDataNumber: standard.evaluationDataNumber + 3,
    modules: { ...standard.modules, TDX_09: otherModule },
    platform,
  };
}
