/** Reads proposals from the governor's events, without a cluster. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { z } from "zod";
import { clusterGovernorAbi } from "../../../node/src/chain/abi/governance.abi.ts";
import { failover } from "../../../node/src/chain/endpoints/failover.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createLogDecoder, eventsByTopic } from "../../../node/src/services/events/abi.ts";
import { createLogCache, fetchHeader, readLogs } from "../../../node/src/services/events/logs.ts";
import type { Log } from "../../../node/src/services/events/seals.ts";
import type { ReadPosition } from "../../../node/src/services/events/tables.ts";
import { proposerMark } from "../../../node/src/services/governance/proposals.ts";
import { type Phase, phases } from "./phases.ts";
import { type Address, type GovernanceContext, readChainTime, readView } from "./readView.ts";

/** A call that is made if the proposal passes. */
export type Call = { readonly to: Address; readonly value: bigint; readonly data: Address };
export type Proposal = {
  readonly id: bigint;
  readonly proposer: string;
  /** Without the part that names the proposer. */
  readonly description: string;
  readonly descriptionHash: Address;
  readonly calls: readonly Call[];
  /** In seconds since the Unix epoch. */
  readonly startsAt: number;
  readonly endsAt: number;
};

/** How far back proposals are searched: from the start of a vote, or for a list, from now. */
const searchSeconds = 30 * 86_400;

const views = {
  state: AbiFunction.fromAbi(clusterGovernorAbi, "state"),
  startsAt: AbiFunction.fromAbi(clusterGovernorAbi, "proposalSnapshot"),
};
const events = eventsByTopic(
  clusterGovernorAbi.filter((item) => item.type === "event" && item.name === "ProposalCreated"),
);
const hex = z.templateLiteral(["0x", z.string()]);
const created = z.object({
  proposalId: z.coerce.bigint(),
  proposer: z.string(),
  description: z.string(),
  targets: z.array(hex),
  values: z.array(z.coerce.bigint()),
  calldatas: z.array(hex),
  voteStart: z.coerce.number(),
  voteEnd: z.coerce.number(),
});

/** @returns seconds since the Unix epoch; 0: there is no such proposal */
export async function readVoteStart(
  id: bigint,
  { rpc, parts }: GovernanceContext,
): Promise<number> {
  return Number(await readView(rpc, parts.governor, views.startsAt, id));
}

export async function readPhase(id: bigint, { rpc, parts }: GovernanceContext): Promise<Phase> {
  return phases[await readView(rpc, parts.governor, views.state, id)] as Phase;
}

/**
 * @param prefix an id, or a unique prefix of it
 * @throws Error
 */
export async function resolveProposalId(prefix: string, at: GovernanceContext): Promise<bigint> {
  const whole = BigInt(prefix);
  return (await readVoteStart(whole, at)) > 0 ? whole : (await findProposalByPrefix(prefix, at)).id;
}

/**
 * @param prefix an id, or a unique prefix of it
 * @throws Error unless exactly one proposal matches
 */
export async function findProposalByPrefix(
  prefix: string,
  at: GovernanceContext,
): Promise<Proposal> {
  const startsAt = await readVoteStart(BigInt(prefix), at);
  const all = await listProposals(at, startsAt);
  const found = all.filter(({ id }) => `${id}`.startsWith(prefix));
  const [only] = found;
  if (only !== undefined && found.length === 1) return only;
  if (only === undefined) {
    throw new Error(`there is no proposal ${prefix}: \`governance list\` shows those of a month`);
  }
  throw new Error(`${prefix}: ${found.length} proposals have this prefix: expected more of the id`);
}

/**
 * Newest first.
 *
 * @param until when the vote on the oldest wanted proposal began; 0: now
 */
export async function listProposals(
  { rpc, parts }: GovernanceContext,
  until = 0,
): Promise<readonly Proposal[]> {
  const from = (until || (await readChainTime(rpc))) - searchSeconds;
  const read = createLogDecoder(events);
  const logs = await fetchLogs(rpc, parts.governor, from);
  return logs.map((log) => parseProposal(read(log).args)).reverse();
}

function parseProposal(args: unknown): Proposal {
  const { proposalId: id, targets, values, calldatas, ...rest } = created.parse(args);
  const calls = targets.map((to, at) => ({
    to,
    value: values[at] ?? 0n,
    data: calldatas[at] ?? "0x",
  }));
  const { voteStart: startsAt, voteEnd: endsAt } = rest;
  const proposer = rest.proposer.toLowerCase();
  const descriptionHash = Hash.keccak256(Hex.fromString(rest.description));
  const description = rest.description.replace(proposerMark(proposer), "");
  return { id, proposer, description, descriptionHash, calls, startsAt, endsAt };
}

async function fetchLogs(rpc: Endpoint, address: Address, since: number): Promise<readonly Log[]> {
  const { call } = failover([rpc]);
  const newest = (await fetchHeader(call, "latest"))?.block ?? 0;
  const first = await findBlockSince(rpc, since, newest);
  const reading = { to: newest, settled: newest, wanted: 0 };
  const memory = createLogCache();
  const found: Log[] = [];
  let cursor: ReadPosition = { block: first - 1, hash: "", timestamp: 0 };
  while (cursor.block < newest || cursor.upTo !== undefined) {
    const wanted = { source: "governor", address, events, cursor };
    const { logs, end, upTo } = await readLogs(call, wanted, reading, memory);
    found.push(...logs);
    cursor = { block: end, hash: logs.at(-1)?.blockHash ?? "", timestamp: 0, upTo };
  }
  return found;
}

/** Searches by time: endpoints refuse to search a whole chain, but show any block's time. */
async function findBlockSince(rpc: Endpoint, seconds: number, newest: number): Promise<number> {
  let [from, to] = [0, newest];
  while (from < to) {
    const middle = Math.floor((from + to) / 2);
    const timestamp = (await fetchHeader(rpc.call, middle))?.timestamp ?? 0;
    if (timestamp < seconds) from = middle + 1;
    else to = middle;
  }
  return from;
}
