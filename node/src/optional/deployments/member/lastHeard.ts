/**
 * Measures, on this member's monotonic clock, how long ago it saw each other member's last heartbeat. Time counts only
 * while this member's own heartbeats are accepted, because the others cannot send any during an outage either.
 */
import { lostMs } from "../silence.ts";
import type { Heartbeat, Member } from "../tables.ts";

export type LastHeard = {
  /** @param disconnectedMs how long ago this member sent the last heartbeat that the cluster accepted */
  observe(otherMembers: readonly Member[], disconnectedMs: number): void;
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

/** Interval between heartbeats while there is anything to run. */
export const heartbeatIntervalMs = 3_000;
/** By this time the cluster has normally accepted the next heartbeat. */
const overdueMs = heartbeatIntervalMs + 1_000;
/** A silent member is reported again each time its silence has grown by this much. */
const reportStepMs = 5_000;

export function createLastHeard(nowMs: () => number = () => performance.now()): LastHeard {
  const lastHeartbeats = new Map<string, { readonly beat: string; readonly atMs: number }>();
  let observedMs = nowMs();
  let connectedMs = 0;
  return {
    observe(otherMembers, disconnectedMs) {
      const previousMs = observedMs;
      observedMs = nowMs();
      if (disconnectedMs < overdueMs) connectedMs += observedMs - previousMs;
      for (const { member, beat } of otherMembers) {
        if (lastHeartbeats.get(member)?.beat !== beat)
          lastHeartbeats.set(member, { beat, atMs: connectedMs });
      }
    },
    listReportable: (otherMembers) =>
      Object.fromEntries(
        otherMembers.flatMap(({ member, beat, silentMs }) => {
          const ms = connectedMs - (lastHeartbeats.get(member)?.atMs ?? connectedMs);
          const shouldReport = ms >= lostMs && ms >= silentMs + reportStepMs;
          return shouldReport ? [[member, { beat, ms }]] : [];
        }),
      ),
    reset: () => lastHeartbeats.clear(),
  };
}
