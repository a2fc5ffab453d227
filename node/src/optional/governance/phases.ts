/** The phases of proposals, with the names and rules of OpenZeppelin's `Governor`. */
import type { QueryContext } from "../../framework/service.ts";
import { readSupply, secondsNow } from "./stakes.ts";
import type { GovernanceTables, governanceTables, Proposal, Tally } from "./tables.ts";

export type Phase =
  "pending" | "active" | "defeated" | "succeeded" | "queued" | "expired" | "executed" | "canceled";

export type PhaseContext = Pick<
  QueryContext<typeof governanceTables, unknown, unknown>,
  "balances" | "chainTime" | "expiry" | "now" | "operations" | "quorumPercent" | "tallies"
>;

export const noVotes: Tally = { against: "0", for: "0", abstain: "0", voters: 0 };

/**
 * Returns a proposal with its phase, its votes, and the `quorum` that votes in favor and abstentions must reach
 * together.
 */
export function withPhase(context: PhaseContext, { operation, extendedTo, ...rest }: Proposal) {
  const operationOutcome = operation === null ? undefined : context.operations.get(operation);
  const outcome = rest.outcome ?? operationOutcome ?? null;
  const votes = context.tallies.get(rest.id) ?? noVotes;
  const endsAt = Math.max(rest.endsAt, extendedTo ?? 0);
  const proposal = {
    ...rest,
    endsAt,
    outcome,
    quorum: rest.quorum ?? currentQuorum(context),
    votes,
  };
  const phase = computePhase(proposal, secondsNow(context));
  const isPastExpiry =
    secondsNow(context) > endsAt + (context.expiry.get() ?? Number.POSITIVE_INFINITY);
  const isExpired = isPastExpiry && (phase === "succeeded" || phase === "queued");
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
  const [yes, no, abstain] = [votes.for, votes.against, votes.abstain].map(BigInt) as VoteWeights;
  return yes > no && yes + abstain >= BigInt(quorum ?? 0);
}
type VoteWeights = [bigint, bigint, bigint];

type ProposalView = TalliedProposal & { readonly phase: Phase };

/** For sorting: open proposals come first, so that newer ones cannot hide them. */
export function byUrgency(left: ProposalView, right: ProposalView): number {
  const openOrder = Number(isOpen(right.phase)) - Number(isOpen(left.phase));
  const voteOrder = isOpen(left.phase) ? Number(totalVoteWeight(right) - totalVoteWeight(left)) : 0;
  return openOrder || voteOrder || right.startsAt - left.startsAt;
}

const totalVoteWeight = ({ votes }: TalliedProposal): bigint =>
  BigInt(votes.for) + BigInt(votes.against) + BigInt(votes.abstain);

export function isOpen(phase: Phase): boolean {
  return ["pending", "active", "succeeded", "queued"].includes(phase);
}

/**
 * Call this before the supply or the quorum percentage changes, because a vote keeps the quorum that applied when it
 * started.
 */
export function snapshotQuorums(context: GovernanceTables): void {
  const quorum = currentQuorum(context);
  if (quorum === null) return;
  for (const [id, proposal] of context.proposals.entries()) {
    const hasVoteStarted = secondsNow(context) > proposal.startsAt;
    if (proposal.quorum === null && hasVoteStarted)
      context.proposals.set(id, { ...proposal, quorum });
  }
}

/** null until the token's and the governor's events are known. */
function currentQuorum(context: Pick<PhaseContext, "balances" | "quorumPercent">): string | null {
  const [supply, percent] = [BigInt(readSupply(context)), context.quorumPercent.get()];
  return supply === 0n || percent === undefined ? null : String((supply * BigInt(percent)) / 100n);
}
