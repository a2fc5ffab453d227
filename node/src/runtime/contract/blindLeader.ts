/**
 * A leader that cannot read the chain hands over to a member that has read it clearly later (protocol.md, 14.7). All
 * writes pass the leader, so the end of its grace period would stop every app.
 *
 * Leadership only moves towards later reads. So it stays where it is while no member can read the chain.
 */
import type { MemberId } from "../../consensus/state/ids.ts";
import type { Log } from "../ports.ts";
import { findGraceStartMs } from "./chainGrace.ts";
import type { ContractStatus } from "./contractStatus.ts";
import type { MemberReads } from "./memberReads.ts";

export type BlindLeaderOptions = Pick<ContractStatus, "chainView"> &
  Pick<MemberReads, "listPeerReads"> & {
    readonly canReadChain: () => boolean;
    readonly isGraceOver: () => boolean;
    /** Resolves with false if this member does not lead, or that one cannot. */
    readonly handOver: (successor: MemberId) => Promise<boolean>;
    readonly log: Pick<Log, "warn">;
    readonly nowMs: () => number;
  };

const laterMsMin = 300_000;
/** When shared providers return, another member may read them first. This is time for the leader's next attempt. */
const patienceMs = 45_000;
/** Time for an election, before the leader resigns again. */
const retryMs = 10_000;

/** @returns a function to call about once a second */
export function createBlindLeaderCheck(options: BlindLeaderOptions): () => Promise<void> {
  const { chainView, listPeerReads, canReadChain, handOver, log, nowMs } = options;
  /** This time also runs while the member follows, so that it resigns at once if it is elected. */
  let dueMs: number | null = null;

  return async () => {
    const own = chainView();
    const successors =
      own === null || canReadChain()
        ? []
        : listPeerReads().filter(({ readAtMs }) => readAtMs - findGraceStartMs(own) >= laterMsMin);
    const waitMs = options.isGraceOver() ? 0 : patienceMs;
    dueMs = successors.length === 0 ? null : (dueMs ?? nowMs() + waitMs);
    if (dueMs === null || nowMs() < dueMs) return;
    for (const { member } of successors.sort((a, b) => b.readAtMs - a.readAtMs)) {
      if (!(await handOver(member))) continue;
      dueMs = nowMs() + retryMs;
      return log.warn(
        { successor: member },
        "this leader cannot read the chain, and hands over to a member that has read it later",
      );
    }
  };
}
