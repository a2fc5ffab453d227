/**
 * Proposals and their votes, from the events of `ClusterGovernor`. Anyone can vote, and anyone with a small stake can
 * propose. So both must cost little here, however long and many they are, and votes without weight are skipped.
 */
import { isDeepStrictEqual } from "node:util";
import * as AbiParameters from "ox/AbiParameters";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { z } from "../../framework/service.ts";
import type { ChainEvent } from "../events/handlers.ts";
import { isOpen, noVotes, type PhaseContext, snapshotQuorums, withPhase } from "./phases.ts";
import { type GovernanceTables, type Proposal, type Proposed, sides } from "./tables.ts";

const number = z.coerce.number();
const text = z.coerce.string();
const created = z.object({
  proposer: z.string(),
  description: z.string(),
  targets: z.array(z.string()),
  values: z.array(text),
  calldatas: z.array(z.string()),
  voteStart: number,
  voteEnd: number,
});
const proposed = AbiParameters.from("address[], uint256[], bytes[], bytes32");
const scheduled = AbiParameters.from("address[], uint256[], bytes[], bytes32, bytes32");
const cast = z.object({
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
/** For so many proposals, members store all of this. */
const proposalsMax = 100;
/** For other open proposals they store this, and the votes, so that no flood hides one. */
const openMax = 2_000;
const minimalBounds = { description: 100, calls: 0, data: 0 };
/** The heaviest votes that are stored for one proposal. All votes are counted. */
const votesMax = 500;
const weightDigits = 78;

const queued = z.object({ etaSeconds: number });
const extended = z.object({ extendedDeadline: number });
const expirySet = z.object({ expiry: number });
const quorumUpdated = z.object({ oldQuorumNumerator: number, newQuorumNumerator: number });

export function onGovernor(c: GovernanceTables, event: ChainEvent): void {
  const { name, args, state } = event;
  const isUndone = state === "reverted";
  if (name === "QuorumNumeratorUpdated") {
    const { oldQuorumNumerator, newQuorumNumerator } = quorumUpdated.parse(args);
    snapshotQuorums(c);
    c.quorumPercent.set(isUndone ? oldQuorumNumerator : newQuorumNumerator);
    return;
  }
  if (name === "ExpirySet") {
    if (isUndone) c.expiry.delete();
    else c.expiry.set(expirySet.parse(args).expiry);
    return;
  }
  const { proposalId: id } = args ?? {};
  // The event is not about a proposal.
  if (typeof id !== "string") return;
  if (name === "ProposalCreated") {
    if (isUndone) deleteProposal(c, id);
    else storeProposal(c, id, event);
    return;
  }
  if (name === "VoteCast" || name === "VoteCastWithParams") {
    applyVote(c, id, event);
    return;
  }
  const known = c.proposals.get(id);
  if (known === undefined) return;
  if (name === "ProposalQueued") {
    const { etaSeconds } = queued.parse(args);
    c.proposals.set(id, { ...known, readyAt: isUndone ? null : etaSeconds });
  } else if (name === "ProposalExtended") {
    const { extendedDeadline } = extended.parse(args);
    c.proposals.set(id, { ...known, extendedTo: isUndone ? null : extendedDeadline });
  } else if (name === "ProposalExecuted" || name === "ProposalCanceled") {
    const outcome = name === "ProposalExecuted" ? "executed" : "canceled";
    c.proposals.set(id, { ...known, outcome: isUndone ? null : outcome });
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

/** The end of a description that only this account can propose, by the governor's rule. */
export const proposerMark = (proposer: string): string => `#proposer=${proposer.toLowerCase()}`;
const mark = /#proposer=0x[0-9a-f]{40}$/i;

function storeProposal(c: GovernanceTables, id: string, { args, contract }: ChainEvent): void {
  const event = created.parse(args);
  const { proposer, targets, values, calldatas } = event;
  const calls = targets.map((to, at) => ({
    to,
    value: values[at] ?? "0",
    data: calldatas[at] ?? "0x",
  }));
  const hashes = computeHashes(id, event, contract);
  const isCut = hashes.descriptionHash === null;
  const whole = { description: event.description.replace(mark, ""), isCut, calls };
  c.proposed.set(id, truncateProposal(whole, storedBounds));
  c.proposals.set(id, {
    id,
    proposer,
    ...truncateProposal(whole, listedBounds),
    ...hashes,
    startsAt: event.voteStart,
    endsAt: event.voteEnd,
    extendedTo: null,
    readyAt: null,
    outcome: null,
    quorum: null,
  });
  c.tallies.set(id, noVotes);
  makeRoom(c);
}

function makeRoom(c: GovernanceTables): void {
  const all = [...c.proposals.entries()].map(([, one]) => one);
  if (all.length <= proposalsMax) return;
  const least = selectProposalToEvict(c, all);
  if (all.length > openMax || !isOpen(withPhase(c, least).phase)) {
    deleteProposal(c, least.id);
    return;
  }
  const whole = all.filter(({ id }) => c.proposed.has(id));
  if (whole.length <= proposalsMax) return;
  const one = selectProposalToEvict(c, whole);
  c.proposed.delete(one.id);
  c.proposals.set(one.id, { ...one, ...truncateProposal(one, minimalBounds) });
}

function deleteProposal(
  { proposals, proposed, tallies, votes }: GovernanceTables,
  id: string,
): void {
  for (const rows of [proposals, proposed, tallies]) rows.delete(id);
  for (const [key] of votes.entries(`${id}/`)) votes.delete(key);
}

/**
 * Selects the proposal to drop: the oldest that is over. If none is, somebody may be flooding: then the newest proposal
 * of the proposer with the fewest votes now, and among those of the one with the most proposals. One stake can propose
 * under many names, but its votes are only in one place at a time.
 */
function selectProposalToEvict(
  c: PhaseContext & Pick<GovernanceTables, "stakes">,
  all: readonly Proposal[],
): Proposal {
  const newestFirst = all.toSorted((one, other) => other.startsAt - one.startsAt);
  const over = newestFirst.filter((one) => !isOpen(withPhase(c, one).phase));
  const byProposer = [...Map.groupBy(newestFirst, ({ proposer }) => proposer)].map(
    ([proposer, proposals]) => ({
      theirs: proposals,
      votes: BigInt(c.stakes.get(proposer)?.votes ?? 0),
    }),
  );
  const [least] = byProposer.sort(
    (one, other) => Number(one.votes - other.votes) || other.theirs.length - one.theirs.length,
  );
  return over.at(-1) ?? (least?.theirs[0] as Proposal);
}

type Bounds = typeof storedBounds;

function truncateProposal({ description, calls, isCut }: Proposed, limit: Bounds): Proposed {
  const start = {
    description: truncate(description, limit.description),
    calls: calls
      .slice(0, limit.calls)
      .map((one) => ({ ...one, data: one.data.slice(0, limit.data) })),
  };
  return { ...start, isCut: isCut || !isDeepStrictEqual(start, { description, calls }) };
}

type ProposalContent = Pick<
  z.output<typeof created>,
  "description" | "targets" | "values" | "calldatas"
>;

/** A proposal's id is the hash of its content. Both are null if the stored content is incomplete. */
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
  const operation = AbiParameters.encode(scheduled, [...calls, zeroHash, salt] as never);
  return { descriptionHash: hash, operation: Hash.keccak256(operation) };
}

/** Without half a character at its end, which could not be stored. */
const truncate = (text: string, limit: number) => text.slice(0, limit).toWellFormed();

function applyVote(c: GovernanceTables, id: string, { args, state }: ChainEvent): void {
  const { voter, support, weight, reason } = cast.parse(args);
  if (weight === 0n) return;
  const tally = c.tallies.get(id);
  if (tally === undefined) return;
  const side = sides[support] ?? "abstain";
  const key = `${id}/${String(weight).padStart(weightDigits, "0")}/${voter}`;
  const [sign, voters] = state === "reverted" ? [-1n, tally.voters - 1] : [1n, tally.voters + 1];
  c.tallies.set(id, { ...tally, voters, [side]: String(BigInt(tally[side]) + sign * weight) });
  if (state === "reverted") {
    c.votes.delete(key);
    return;
  }
  c.votes.set(key, { side, weight: String(weight), reason: truncate(reason, reasonLengthMax) });
  if (voters <= votesMax) return;
  const [[lightest] = [key]] = c.votes.entries(`${id}/`);
  c.votes.delete(lightest);
}
