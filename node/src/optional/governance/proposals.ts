/**
 * Tracks proposals and their votes, from the events of `ClusterGovernor`. Anyone can vote, and anyone with a small
 * stake can propose. So the cost of storing proposals and votes must be bounded, however large and numerous they are.
 * Votes without weight are skipped.
 */
import { isDeepStrictEqual } from "node:util";
import * as AbiParameters from "ox/AbiParameters";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { z } from "../../framework/service.ts";
import type { ChainEvent } from "../../services/events/handlers.ts";
import { isOpen, noVotes, type PhaseContext, snapshotQuorums, withPhase } from "./phases.ts";
import { type GovernanceTables, type Proposal, type Proposed, sides } from "./tables.ts";

const number = z.coerce.number();
const text = z.coerce.string();
const createdArgs = z.object({
  proposer: z.string(),
  description: z.string(),
  targets: z.array(z.string()),
  values: z.array(text),
  calldatas: z.array(z.string()),
  voteStart: number,
  voteEnd: number,
});
const proposed = AbiParameters.from("address[], uint256[], bytes[], bytes32");
const operationParameters = AbiParameters.from("address[], uint256[], bytes[], bytes32, bytes32");
const voteCastArgs = z.object({
  voter: z.string(),
  support: z.int().min(0).max(2),
  weight: z.coerce.bigint(),
  reason: z.string(),
});
/** How many characters and calls members store of one proposal, and how many a list shows. */
const storedBounds = {
  description: 4_000,
  calls: Number.POSITIVE_INFINITY,
  data: Number.POSITIVE_INFINITY,
};
const listedBounds = { description: 500, calls: 10, data: 2_000 };
const reasonLengthMax = 1_000;
/** How many proposals are stored in full, within `storedBounds`. */
const proposalsMax = 100;
/**
 * Further open proposals, up to this total, are stored within `minimalBounds` together with their votes, so that spam
 * cannot hide a proposal.
 */
const openProposalsMax = 2_000;
const minimalBounds = { description: 100, calls: 0, data: 0 };
/** How many votes are stored per proposal, keeping the votes with the most weight. The tally counts all votes. */
const votesMax = 500;
const weightDigits = 78;

const queuedArgs = z.object({ etaSeconds: number });
const extendedArgs = z.object({ extendedDeadline: number });
const expirySet = z.object({ expiry: number });
const quorumUpdated = z.object({ oldQuorumNumerator: number, newQuorumNumerator: number });

export function onGovernor(context: GovernanceTables, event: ChainEvent): void {
  const { name, args, state } = event;
  const isReverted = state === "reverted";
  if (name === "QuorumNumeratorUpdated") {
    const { oldQuorumNumerator, newQuorumNumerator } = quorumUpdated.parse(args);
    snapshotQuorums(context);
    context.quorumPercent.set(isReverted ? oldQuorumNumerator : newQuorumNumerator);
    return;
  }
  if (name === "ExpirySet") {
    if (isReverted) context.expiry.delete();
    else context.expiry.set(expirySet.parse(args).expiry);
    return;
  }
  const { proposalId: id } = args ?? {};
  // The event is not about a proposal.
  if (typeof id !== "string") return;
  if (name === "ProposalCreated") {
    if (isReverted) deleteProposal(context, id);
    else storeProposal(context, id, event);
    return;
  }
  if (name === "VoteCast" || name === "VoteCastWithParams") {
    applyVote(context, id, event);
    return;
  }
  const existing = context.proposals.get(id);
  if (existing === undefined) return;
  if (name === "ProposalQueued") {
    const { etaSeconds } = queuedArgs.parse(args);
    context.proposals.set(id, { ...existing, readyAt: isReverted ? null : etaSeconds });
  } else if (name === "ProposalExtended") {
    const { extendedDeadline } = extendedArgs.parse(args);
    context.proposals.set(id, { ...existing, extendedTo: isReverted ? null : extendedDeadline });
  } else if (name === "ProposalExecuted" || name === "ProposalCanceled") {
    const outcome = name === "ProposalExecuted" ? "executed" : "canceled";
    context.proposals.set(id, { ...existing, outcome: isReverted ? null : outcome });
  }
}

export const timelockEvents = [
  "event CallExecuted(bytes32 indexed id, uint256 indexed index, address target, uint256 value, bytes data)",
  "event Cancelled(bytes32 indexed id)",
];

/** The timelock's events may come before or after the governor's. */
export function onTimelock(
  { operations }: GovernanceTables,
  { name, args, state }: ChainEvent,
): void {
  const { id } = args ?? {};
  if (typeof id !== "string" || (name !== "CallExecuted" && name !== "Cancelled")) return;
  if (state === "reverted") operations.delete(id);
  else operations.set(id, name === "CallExecuted" ? "executed" : "canceled");
}

/** The description suffix with which, by the governor's rule, only this account can submit the proposal. */
export const proposerSuffix = (proposer: string): string => `#proposer=${proposer.toLowerCase()}`;
const proposerSuffixPattern = /#proposer=0x[0-9a-f]{40}$/i;

function storeProposal(
  context: GovernanceTables,
  id: string,
  { args, contract }: ChainEvent,
): void {
  const event = createdArgs.parse(args);
  const { proposer, targets, values, calldatas } = event;
  const calls = targets.map((to, index) => ({
    to,
    value: values[index] ?? "0",
    data: calldatas[index] ?? "0x",
  }));
  const hashes = computeHashes(id, event, contract);
  const isCut = hashes.descriptionHash === null;
  const fullProposal = {
    description: event.description.replace(proposerSuffixPattern, ""),
    isCut,
    calls,
  };
  context.proposed.set(id, truncateProposal(fullProposal, storedBounds));
  context.proposals.set(id, {
    id,
    proposer,
    ...truncateProposal(fullProposal, listedBounds),
    ...hashes,
    startsAt: event.voteStart,
    endsAt: event.voteEnd,
    extendedTo: null,
    readyAt: null,
    outcome: null,
    quorum: null,
  });
  context.tallies.set(id, noVotes);
  evictProposals(context);
}

function evictProposals(context: GovernanceTables): void {
  const allProposals = [...context.proposals.entries()].map(([, item]) => item);
  if (allProposals.length <= proposalsMax) return;
  const evictionCandidate = selectProposalToEvict(context, allProposals);
  if (
    allProposals.length > openProposalsMax ||
    !isOpen(withPhase(context, evictionCandidate).phase)
  ) {
    deleteProposal(context, evictionCandidate.id);
    return;
  }
  const fullyStored = allProposals.filter(({ id }) => context.proposed.has(id));
  if (fullyStored.length <= proposalsMax) return;
  const item = selectProposalToEvict(context, fullyStored);
  context.proposed.delete(item.id);
  context.proposals.set(item.id, { ...item, ...truncateProposal(item, minimalBounds) });
}

function deleteProposal(
  { proposals, proposed, tallies, votes }: GovernanceTables,
  id: string,
): void {
  for (const rows of [proposals, proposed, tallies]) rows.delete(id);
  for (const [key] of votes.entries(`${id}/`)) votes.delete(key);
}

/**
 * Selects the proposal to drop: the oldest finished proposal. If none is finished, somebody may be spamming, so it
 * selects the newest proposal of the proposer with the least current voting power. Ties go to the proposer with the
 * most proposals. One stake can propose from many addresses, but its voting power belongs to only one address at a
 * time.
 */
function selectProposalToEvict(
  context: PhaseContext & Pick<GovernanceTables, "stakes">,
  allProposals: readonly Proposal[],
): Proposal {
  const newestFirst = allProposals.toSorted((item, other) => other.startsAt - item.startsAt);
  const finishedProposals = newestFirst.filter((item) => !isOpen(withPhase(context, item).phase));
  const byProposer = [...Map.groupBy(newestFirst, ({ proposer }) => proposer)].map(
    ([proposer, proposals]) => ({
      proposals,
      votes: BigInt(context.stakes.get(proposer)?.votes ?? 0),
    }),
  );
  const [weakestProposer] = byProposer.sort(
    (item, other) =>
      Number(item.votes - other.votes) || other.proposals.length - item.proposals.length,
  );
  return finishedProposals.at(-1) ?? (weakestProposer?.proposals[0] as Proposal);
}

type Bounds = typeof storedBounds;

function truncateProposal({ description, calls, isCut }: Proposed, limit: Bounds): Proposed {
  const truncated = {
    description: truncate(description, limit.description),
    calls: calls
      .slice(0, limit.calls)
      .map((item) => ({ ...item, data: item.data.slice(0, limit.data) })),
  };
  return { ...truncated, isCut: isCut || !isDeepStrictEqual(truncated, { description, calls }) };
}

type ProposalContent = Pick<
  z.output<typeof createdArgs>,
  "description" | "targets" | "values" | "calldatas"
>;

/**
 * Computes the description hash and the timelock's operation id. Both are null if the content was truncated, which is
 * detected because a proposal's id is the hash of its content.
 */
function computeHashes(id: string, { description, ...content }: ProposalContent, governor: string) {
  const hash = Hash.keccak256(Hex.fromString(description));
  const calls = [content.targets, content.values.map(BigInt), content.calldatas] as const;
  const encoded = AbiParameters.encode(proposed, [...calls, hash] as never);
  if (BigInt(Hash.keccak256(encoded)) !== BigInt(id)) {
    return { descriptionHash: null, operation: null };
  }
  // The salt of `GovernorTimelockControl`, without a predecessor.
  const salt = Hex.fromNumber((BigInt(governor) << 96n) ^ BigInt(hash), { size: 32 });
  const zeroHash = Hex.fromNumber(0, { size: 32 });
  const operation = AbiParameters.encode(operationParameters, [...calls, zeroHash, salt] as never);
  return { descriptionHash: hash, operation: Hash.keccak256(operation) };
}

/** Truncates without leaving half of a surrogate pair, which could not be stored. */
const truncate = (text: string, limit: number) => text.slice(0, limit).toWellFormed();

function applyVote(context: GovernanceTables, id: string, { args, state }: ChainEvent): void {
  const { voter, support, weight, reason } = voteCastArgs.parse(args);
  if (weight === 0n) return;
  const tally = context.tallies.get(id);
  if (tally === undefined) return;
  const side = sides[support] ?? "abstain";
  const key = `${id}/${String(weight).padStart(weightDigits, "0")}/${voter}`;
  const [sign, voters] = state === "reverted" ? [-1n, tally.voters - 1] : [1n, tally.voters + 1];
  context.tallies.set(id, {
    ...tally,
    voters,
    [side]: String(BigInt(tally[side]) + sign * weight),
  });
  if (state === "reverted") {
    context.votes.delete(key);
    return;
  }
  context.votes.set(key, {
    side,
    weight: String(weight),
    reason: truncate(reason, reasonLengthMax),
  });
  if (voters <= votesMax) return;
  const [[lightest] = [key]] = context.votes.entries(`${id}/`);
  context.votes.delete(lightest);
}
