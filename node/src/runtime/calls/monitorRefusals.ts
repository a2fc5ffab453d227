import { type LoadLimit, loadLimits, refusals } from "../../lib/loadLimits.ts";
import { trackRepeatedFailures } from "../lib/repeatedFailures.ts";
import type { Log } from "../ports.ts";

export type RecentRefusals = {
  readonly cause: string;
  readonly remedy: string;
  readonly agoMs: number;
};

const reportedMs = 600_000;

/** Logs refusals until `signal` aborts. @returns a function that lists the limits which have refused lately */
export function monitorRefusals(
  log: Pick<Log, "warn">,
  signal: AbortSignal,
  nowMs = () => performance.now(),
): () => readonly RecentRefusals[] {
  const lastMs = new Map<LoadLimit, number>();
  const failures = trackRepeatedFailures(nowMs);
  function onRefusal(message: unknown): void {
    const limit = message as LoadLimit;
    const { cause, remedy } = loadLimits[limit];
    lastMs.set(limit, nowMs());
    if (failures.chooseLevel(limit) === "warn")
      log.warn({ limit }, `a client was refused, because ${cause}; if that continues, ${remedy}`);
  }
  refusals.subscribe(onRefusal);
  signal.addEventListener("abort", () => refusals.unsubscribe(onRefusal));
  return () =>
    [...lastMs]
      .map(([limit, atMs]) => ({ ...loadLimits[limit], agoMs: Math.round(nowMs() - atMs) }))
      .filter(({ agoMs }) => agoMs < reportedMs);
}
