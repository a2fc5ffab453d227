/**
 * Decides when a member has been without a leader for so long that its clients should try another member.
 *
 * etcd waits for three election timeouts. Here an election also needs a block of the chain, which may take much longer.
 * No other member has a leader during that wait either, so a longer limit applies to it.
 */
import type { Replica } from "../../consensus/state/replica.ts";
import { hasConfirmedLeader } from "./currentLeader.ts";

export type LeaderLoss = {
  /** Call this several times a second. */
  sweep(): void;
  isLost(): boolean;
};

const suspicionTimesMax = 3;
/** The limit, in multiples of `suspectAfterMs`, while a quorum has voted for a new leader and waits for the chain. */
const suspicionTimesForChainMax = 30;

export function trackLeaderLoss(replica: () => Replica): LeaderLoss {
  let sweptAwakeMs = replica().awakeMs;
  /** The fraction of the limit that has passed without a leader. */
  let usedShare = 0;
  return {
    sweep() {
      const current = replica();
      const { awakeMs, suspicion, setup } = current;
      const timesMax = suspicion.quorumMs === null ? suspicionTimesMax : suspicionTimesForChainMax;
      const share = (awakeMs - sweptAwakeMs) / (timesMax * setup.suspectAfterMs);
      usedShare = hasConfirmedLeader(current) ? 0 : usedShare + share;
      sweptAwakeMs = awakeMs;
    },
    isLost: () => usedShare >= 1 && !hasConfirmedLeader(replica()),
  };
}
