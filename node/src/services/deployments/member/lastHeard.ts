/** Measures by this member's monotonic clock how long others have been silent, since it saw their last heartbeat. */
import { lostMs } from "../silence.ts";
import type { Heartbeat, Member } from "../tables.ts";

export type LastHeard = {
  observe(others: readonly Member[]): void;
  /** Members whose silence is long enough to report, or has grown by enough. */
  listReportable(others: readonly Member[]): Heartbeat["silent"];
  /** Call it if this member was cut off itself, or nobody had anything to report. */
  reset(): void;
};

/** A silence is reported again after it has grown by this much. */
const stepMs = 5_000;

export function createLastHeard(nowMs: () => number = () => performance.now()): LastHeard {
  const since = new Map<string, { readonly beat: string; readonly atMs: number }>();
  return {
    observe(others) {
      for (const { member, beat } of others) {
        if (since.get(member)?.beat !== beat) since.set(member, { beat, atMs: nowMs() });
      }
    },
    listReportable: (others) =>
      Object.fromEntries(
        others.flatMap(({ member, beat, silentMs }) => {
          const ms = nowMs() - (since.get(member)?.atMs ?? nowMs());
          const shouldReport = ms >= lostMs && ms >= silentMs + stepMs;
          return shouldReport ? [[member, { beat, ms }]] : [];
        }),
      ),
    reset: () => since.clear(),
  };
}
