/** Checks the sender's own signature on votes about a leader or a member. Other votes are dropped. */

import type { Message, NoConfidence, Removal } from "../../consensus/message.ts";
import type { ContractView } from "../../consensus/state/contractView.ts";
import type { Boot } from "../../consensus/state/ids.ts";
import { memberOf } from "../../consensus/state/roster.ts";
import type { Count, RecoverVoter } from "../ports.ts";
import { statementOf } from "./statements.ts";

export type VoteCheckOptions = {
  readonly recoverVoter: RecoverVoter;
  readonly view: () => ContractView | null;
  readonly refreshView: () => void;
  readonly deliver: (from: Boot, message: Message) => void;
  readonly count: Count;
};

/**
 * Accepts only votes of the mandate that this node sees. Later ones will be repeated, and for earlier ones
 * the leader is no longer known.
 */
export function createVoteCheck({
  recoverVoter,
  view,
  refreshView,
  deliver,
  count,
}: VoteCheckOptions) {
  return async (from: Boot, vote: NoConfidence | Removal): Promise<void> => {
    const known = view();
    const about = vote.kind === "removal" ? vote.member : vote.successor;
    if (known !== null && known.mandate > vote.mandate) return;
    const isKnown = known?.mandate === vote.mandate && memberOf(known.roster, about) !== undefined;
    if (!isKnown) {
      refreshView();
      return;
    }
    const signer = await recoverVoter(statementOf(vote, known), vote.signature);
    if (signer === from.member) deliver(from, vote);
    else count("peer_rejected_total", { reason: "vote-signature" });
  };
}
