/** Keeps the metrics of the owners' shares up to date, and logs when an owner nears its share. */
import { isNearlyFull, isWatched, type ShareReport } from "../../stateMachine/owners/report.ts";
import type { Count, Log } from "../ports.ts";

export type ShareMonitorOptions = {
  readonly reportShares: () => readonly ShareReport[];
  readonly nowMs: () => number;
  readonly count: Count;
  readonly log: Pick<Log, "warn">;
};

const checkEveryMs = 2_000;
/** A client that may write under `dstack-cluster/` can make up any number of services. */
const ownersMax = 500;

export function createShareMonitor({ reportShares, nowMs, count, log }: ShareMonitorOptions) {
  const exported = new Set<string>();
  const warned = new Set<string>();
  let previous: readonly ShareReport[] = [];
  let nextCheckMs = 0;

  function add(reports: readonly ShareReport[], sign: 1 | -1): void {
    for (const { owner, usedBytes, shareBytes } of reports) {
      count("store_share_bytes", { owner }, sign * usedBytes);
      count("store_share_quota_bytes", { owner }, sign * shareBytes);
    }
  }

  function warnOnce(report: ShareReport): void {
    const { owner, usedBytes, shareBytes } = report;
    if (usedBytes <= shareBytes / 2) warned.delete(owner);
    if (!isNearlyFull(report) || warned.has(owner)) return;
    warned.add(owner);
    const sentence =
      "an owner has nearly used up its share of the store: see `dstack-cluster shares`";
    log.warn({ owner, usedBytes, shareBytes }, sentence);
  }

  return {
    sweep(): void {
      if (nowMs() < nextCheckMs) return;
      nextCheckMs = nowMs() + checkEveryMs;
      const reports = reportShares().filter(isWatched);
      // The anonymous share has metrics of its own.
      for (const { owner } of reports)
        if (exported.size < ownersMax && owner !== "anonymous") exported.add(owner);
      for (const owner of warned)
        if (!reports.some((each) => each.owner === owner)) warned.delete(owner);
      add(previous, -1);
      previous = reports.filter(({ owner }) => exported.has(owner));
      add(previous, 1);
      [...previous, ...reports.filter(({ owner }) => owner === "anonymous")].forEach(warnOnce);
    },
  };
}
