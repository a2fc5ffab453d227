/** Measures, on this member's monotonic clock, how long ago it saw each other member's last heartbeat. */
import { lostMs } from "../silence.ts";
import type { Heartbeat, Member } from "../tables.ts";

export type LastHeard = {
  observe(otherMembers: readonly Member[]): void;
  /**
   * Returns the members that have been silent long enough to report, and for `reportStepMs` longer than the cluster has
   * recorded.
   */
  listReportable(otherMembers: readonly Member[]): Heartbeat["silent"];
  /**
   * Call this while this member is itself cut off, or while the cluster has no workloads and so sends no heartbeats.
   */
  reset(): void;
};

/** A silent member is reported again each time its silence has grown by this much. */
const reportStepMs = 5_000;

export function createLastHeard(nowMs: () => number = () => performance.now()): LastHeard {
  const lastHeartbeats = new Map<string, { readonly beat: string; readonly atMs: number }>();
  return {
    observe(otherMembers) {
      for (const { member, beat } of otherMembers) {
        if (lastHeartbeats.get(member)?.beat !== beat)
          lastHeartbeats.set(member, { beat, atMs: nowMs() });
      }
    },
    listReportable: (otherMembers) =>
      Object.fromEntries(
        otherMembers.flatMap(({ member, beat, silentMs }) => {
          const ms = nowMs() - (lastHeartbeats.get(member)?.atMs ?? nowMs());
          const shouldReport = ms >= lostMs && ms >= silentMs + reportStepMs;
          return shouldReport ? [[member, { beat, ms }]] : [];
        }),
      ),
    reset: () => lastHeartbeats.clear(),
  };
}
