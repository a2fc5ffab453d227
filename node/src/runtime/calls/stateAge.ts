/**
 * Measures how stale this member's state may be. Every write that was acknowledged longer ago than this age has been
 * applied here.
 *
 * Heartbeats cannot prove that. They may be repeated or delayed, their sender may have lost its quorum, and their
 * receiver may be far behind. A linearizable read does prove it: once the read succeeds, the state includes everything
 * that was committed when the read began. So the age counts from the start of the last linearizable read, and the
 * member performs such a read itself when no client does.
 */

import { termToConfirm } from "../../consensus/replication/reads.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import type { Member, StateAge } from "../memberTypes.ts";
import type { ReadIndex } from "./calls.ts";
import { hasConfirmedLeader, leads, reachableLeader } from "./currentLeader.ts";

export type StateAgeOptions = {
  readonly replica: () => Replica;
  readonly nowMs: () => number;
  /** Resolves once everything that was committed at the time of the call is applied here. */
  readonly catchUp: () => Promise<void>;
};

export function trackStateAge({ replica, nowMs, catchUp }: StateAgeOptions): StateAge {
  // A boot that has caught up has applied an entry that was committed after its start.
  let confirmedMs = nowMs();
  let probedMs = Number.NEGATIVE_INFINITY;
  /** Whether a client has asked for the age since the last probe. If so, the member probes more often. */
  let isRequested = false;

  function confirm(sinceMs: number): void {
    confirmedMs = Math.max(confirmedMs, sinceMs);
  }

  const peekAgeMs = () => Math.round(nowMs() - confirmedMs);

  return {
    ageMs() {
      isRequested = true;
      return peekAgeMs();
    },
    peekAgeMs,
    confirm,
    sweep() {
      const [current, sinceMs] = [replica(), nowMs()];
      const { heartbeatMs, suspectAfterMs } = current.setup;
      const everyMs = isRequested ? heartbeatMs : suspectAfterMs;
      if (sinceMs - Math.max(confirmedMs, probedMs) < everyMs) return;
      if (current.status !== "normal" || !hasConfirmedLeader(current)) return;
      probedMs = sinceMs;
      isRequested = false;
      // After a failure the age keeps growing, which is all that clients need to know.
      catchUp().then(
        () => confirm(sinceMs),
        () => undefined,
      );
    },
  };
}

type ProbeDependencies = Pick<Member, "runner" | "calls" | "peers">;

/** A member's own linearizable read. It does not wait for a leader, and rejects if the read fails. */
export async function probeLeader(member: ProbeDependencies, msMax: number): Promise<void> {
  const { index } = await fetchReadIndex(member, msMax);
  await member.calls.waitUntilApplied(index);
}

async function fetchReadIndex(
  { runner, calls, peers }: ProbeDependencies,
  msMax: number,
): Promise<ReadIndex> {
  if (leads(runner.replica())) return calls.read(runner.read);
  const leader = reachableLeader(runner.replica());
  if (leader === null) throw new Error("no leader can be reached");
  const confirmedTerm = termToConfirm(runner.replica(), leader);
  const response = await peers()?.request(leader, { kind: "read-index", confirmedTerm }, msMax);
  if (response?.kind !== "read-index") throw new Error("no leader has confirmed the read");
  return response;
}
