/** Reads proposals from the governor's events, without a cluster. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { z } from "zod";
import { failover } from "../../../node/src/chain/endpoints/failover.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { proposerSuffix } from "../../../node/src/optional/governance/proposals.ts";
import { createLogDecoder, eventsByTopic } from "../../../node/src/services/events/abi.ts";
import { createLogCache, fetchHeader, readLogs } from "../../../node/src/services/events/logs.ts";
import type { Log } from "../../../node/src/services/events/seals.ts";
import type { ReadPosition } from "../../../node/src/services/events/tables.ts";
import { clusterGovernorAbi } from "../contracts/governance.abi.ts";
import { type Phase, phases } from "./phases.ts";
import { type Address, type GovernanceContext, readChainTime, readView } from "./readView.ts";

/** A call that is made if the proposal passes. */
export type Call = { readonly to: Address; readonly value: bigint; readonly data: Address };
export type Proposal = {
  readonly id: bigint;
  readonly proposer: string;
  /** The description without the suffix that names the proposer. */
  readonly description: string;
  readonly descriptionHash: Address;
  readonly calls: readonly Call[];
  /** In seconds since the Unix epoch. */
  readonly startsAt: number;
  readonly endsAt: number;
};

/**
 * How far back proposals are searched. A lookup by id counts from the start of the vote, and a listing counts from now.
 */
const searchSeconds = 30 * 86_400;

const views = {
  state: AbiFunction.fromAbi(clusterGovernorAbi, "state"),
  startsAt: AbiFunction.fromAbi(clusterGovernorAbi, "proposalSnapshot"),
};
const events = eventsByTopic(
  clusterGovernorAbi.filter((item) => item.type === "event" && item.name === "ProposalCreated"),
);
const hex = z.templateLiteral(["0x", z.string()]);
const proposalCreatedSchema = z.object({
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
  { rpc, addresses }: GovernanceContext,
): Promise<number> {
  return Number(await readView(rpc, addresses.governor, views.startsAt, id));
}

export async function readPhase(id: bigint, { rpc, addresses }: GovernanceContext): Promise<Phase> {
  return phases[await readView(rpc, addresses.governor, views.state, id)] as Phase;
}

/**
 * @param prefix an id, or a unique prefix of it
 * @throws Error
 */
export async function resolveProposalId(
  prefix: string,
  context: GovernanceContext,
): Promise<bigint> {
  const fullId = BigInt(prefix);
  return (await readVoteStart(fullId, context)) > 0
    ? fullId
    : (await findProposalByPrefix(prefix, context)).id;
}

/**
 * @param prefix an id, or a unique prefix of it
 * @throws Error unless exactly one proposal matches
 */
export async function findProposalByPrefix(
  prefix: string,
  context: GovernanceContext,
): Promise<Proposal> {
  const startsAt = await readVoteStart(BigInt(prefix), context);
  const proposals = await listProposals(context, startsAt);
  const matches = proposals.filter(({ id }) => `${id}`.startsWith(prefix));
  const [firstMatch] = matches;
  if (firstMatch !== undefined && matches.length === 1) return firstMatch;
  if (firstMatch === undefined) {
    throw new Error(
      `there is no proposal ${prefix}: \`governance list\` shows the proposals of the last month`,
    );
  }
  throw new Error(
    `${prefix}: ${matches.length} proposals have this prefix: expected more of the id`,
  );
}

/**
 * Lists proposals, newest first.
 *
 * @param until the time at which the vote on the oldest wanted proposal began; 0 means now
 */
export async function listProposals(
  { rpc, addresses }: GovernanceContext,
  until = 0,
): Promise<readonly Proposal[]> {
  const from = (until || (await readChainTime(rpc))) - searchSeconds;
  const decodeLog = createLogDecoder(events);
  const logs = await fetchLogs(rpc, addresses.governor, from);
  return logs.map((log) => parseProposal(decodeLog(log).args)).reverse();
}

function parseProposal(args: unknown): Proposal {
  const { proposalId: id, targets, values, calldatas, ...rest } = proposalCreatedSchema.parse(args);
  const calls = targets.map((to, index) => ({
    to,
    value: values[index] ?? 0n,
    data: calldatas[index] ?? "0x",
  }));
  const { voteStart: startsAt, voteEnd: endsAt } = rest;
  const proposer = rest.proposer.toLowerCase();
  const descriptionHash = Hash.keccak256(Hex.fromString(rest.description));
  const description = rest.description.replace(proposerSuffix(proposer), "");
  return { id, proposer, description, descriptionHash, calls, startsAt, endsAt };
}

async function fetchLogs(rpc: Endpoint, address: Address, since: number): Promise<readonly Log[]> {
  const { call } = failover([rpc]);
  const newest = (await fetchHeader(call, "latest"))?.block ?? 0;
  const firstBlock = await findBlockSince(rpc, since, newest);
  const readRange = { to: newest, settled: newest, requiredBlock: 0 };
  const logCache = createLogCache();
  const allLogs: Log[] = [];
  let cursor: ReadPosition = { block: firstBlock - 1, hash: "", timestamp: 0 };
  while (cursor.block < newest || cursor.upTo !== undefined) {
    const sourceQuery = { source: "governor", address, events, cursor };
    const { logs, end, upTo } = await readLogs(call, sourceQuery, readRange, logCache);
    allLogs.push(...logs);
    cursor = { block: end, hash: logs.at(-1)?.blockHash ?? "", timestamp: 0, upTo };
  }
  return allLogs;
}

/**
 * Finds the first block at or after a time, by binary search. Endpoints refuse a log search over the whole chain, but
 * return any block's timestamp.
 */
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
