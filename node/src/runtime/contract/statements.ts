/** Statements that members sign, and that others submit to the contract, in the contract's format. */

import type { NoConfidence, Removal } from "../../consensus/message.ts";
import type { ContractView } from "../../consensus/state/contractView.ts";
import type { MemberId } from "../../consensus/state/ids.ts";
import { findMember } from "../../consensus/state/roster.ts";
import type { VoteStatement } from "../ports.ts";

type Unsigned = Omit<NoConfidence, "signature"> | Omit<Removal, "signature">;

/** @throws Error when `view` does not list the successor, or has no leader */
export function toVoteStatement(vote: Unsigned, view: ContractView): VoteStatement {
  const { mandate, deadline } = vote;
  if (vote.kind === "removal") return { kind: vote.kind, mandate, member: vote.member, deadline };
  if (view.leader === null) throw new Error(`mandate ${view.mandate} has no leader to depose`);
  const successorSlot = requireSlot(view, vote.successor);
  return { kind: vote.kind, mandate, leader: view.leader, successorSlot, deadline };
}

export function requireSlot({ mandate, roster }: ContractView, member: MemberId): number {
  const rosterMember = findMember(roster, member);
  if (rosterMember === undefined)
    throw new Error(`member ${member} is not on the roster of mandate ${mandate}`);
  return rosterMember.slot;
}
