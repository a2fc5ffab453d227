/** Checks the signature of a vote on arrival, like the node's runtime (runtime/channels.ts). */
import { findElection } from "../../../node/src/consensus/leadership/recording.ts";
import type { NoConfidence } from "../../../node/src/consensus/message.ts";
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import { signVote } from "../contract/mandates.ts";

/**
 * A vote does not name the leader, but its signature covers it. So the vote of a member that sees another leader in the
 * same mandate is dropped. The core itself ignores votes for other mandates.
 */
export function isAboutAnotherLeader(
  replica: Replica,
  voter: MemberId,
  vote: NoConfidence,
): boolean {
  const known = findElection(replica, vote) ?? replica.view;
  if (known?.mandate !== vote.mandate) return false;
  return vote.signature !== signVote(voter, { ...vote, leader: known.leader });
}
