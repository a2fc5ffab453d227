/** The phases of proposals, with the names and rules of OpenZeppelin's `Governor`. */
import type { QueryContext } from "../../framework/service.ts";
import { readSupply, secondsNow } from "./stakes.ts";
import type { GovernanceTables, governanceTables, Proposal, Tally } from "./tables.ts";

export type Phase =
  | "pending"
  | "active"
  | "defeated"
  | "succeeded"
  | "queued"
  | "expired"
  | "executed"
  | "canceled";

export type PhaseContext = Pick<
  QueryContext<typeof governanceTables, unknown, unknown>,
  "balances" | "chainTime" | "expiry" | "now" | "operations" | "quorumPercent" | "tallies"
>;

export const noVotes: Tally = { against: "0", for: "0", abstain: "0", voters: 0 };

/** A proposal with its votes, and the `quorum` that votes for it and abstentions have to reach together. */
export function withPhase(c: PhaseContext, { operation, extendedTo, ...rest }: Proposal) {
  const done = operation === null ? undefined : c.operations.get(operation);
  const outcome = rest.outcome ?? done ?? null;
  const votes = c.tallies.get(rest.id) ?? noVotes;
  const endsAt = Math.max(rest.endsAt, extendedTo ?? 0);
  const proposal = { ...rest, endsAt, outcome, quorum: rest.quorum ?? currentQuorum(c), votes };
  const phase = computePhase(proposal, secondsNow(c));
  const isOver = secondsNow(c) > endsAt + (c.expiry.get() ?? Number.POSITIVE_INFINITY);
  const isExpired = isOver && (phase === "succeeded" || phase === "queued");
  return { ...proposal, phase: isExpired ? ("expired" as const) : phase };
}

type TalliedProposal = Omit<Proposal, "operation" | "extendedTo"> & { readonly votes: Tally };

function computePhase(proposal: TalliedProposal, nowSeconds: number): Phase {
  if (proposal.outcome !== null) return proposal.outcome;
  if (proposal.readyAt !== null) return "queued";
  if (nowSeconds <= proposal.startsAt) return "pending";
  if (nowSeconds <= proposal.endsAt) return "active";
  return hasPassed(proposal) ? "succeeded" : "defeated";
}

function hasPassed({ quorum, votes }: TalliedProposal): boolean {
  const [yes, no, abstain] = [votes.for, votes.against, votes.abstain].map(BigInt) as Three;
  return yes > no && yes + abstain >= BigInt(quorum ?? 0);
}
type Three = [bigint, bigint, bigint];

type ProposalView = TalliedProposal & { readonly phase: Phase };

/** For sorting: open proposals come first, so that newer ones cannot hide them. */
export function byUrgency(one: ProposalView, other: ProposalView): number {
  const open = Number(isOpen(other.phase)) - Number(isOpen(one.phase));
  const voted = isOpen(one.phase) ? Number(totalVoteWeight(other) - totalVoteWeight(one)) : 0;
  return open || voted || other.startsAt - one.startsAt;
}

const totalVoteWeight = ({ votes }: TalliedProposal): bigint =>
  BigInt(votes.for) + BigInt(votes.against) + BigInt(votes.abstain);

export function isOpen(phase: Phase): boolean {
  return ["pending", "active", "succeeded", "queued"].includes(phase);
}

/** Call it before the supply or the share changes, because a vote keeps the quorum that applied when it began. */
export function snapshotQuorums(c: GovernanceTables): void {
  const quorum = currentQuorum(c);
  if (quorum === null) return;
  for (const [id, proposal] of c.proposals.entries()) {
    const hasBegun = secondsNow(c) > proposal.startsAt;
    if (proposal.quorum === null && hasBegun) c.proposals.set(id, { ...proposal, quorum });
  }
}

/** null until the token's and the governor's events are known. */
function currentQuorum(c: Pick<PhaseContext, "balances" | "quorumPercent">): string | null {
  const [supply, percent] = [BigInt(readSupply(c)), c.quorumPercent.get()];
  return supply === 0n || percent === undefined ? null : String((supply * BigInt(percent)) / 100n);
}
