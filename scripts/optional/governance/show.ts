/** Shows proposals, settings and accounts. It reads only the chain, not the cluster. */

import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { decodeData } from "../../../node/src/lib/abiDecoding.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import { legacyMembershipAbi } from "../../contracts/legacyMembershipAbi.ts";
import { formatValue } from "../../contracts/proposal.ts";
import { formatEther } from "../../deploy/transactions/report.ts";
import { columns } from "../../lib/columns.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { formatDuration } from "../../lib/duration.ts";
import {
  clusterGovernorAbi,
  clusterParamsAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../contracts/governance.abi.ts";
import { readGovernanceAddresses } from "../contracts/governance.ts";
import { jobBookAbi } from "../contracts/jobBook.abi.ts";
import type { JobsOptions } from "../jobs/open.ts";
import { mine, resolveGovernance } from "./act.ts";
import type { GovernanceQuery } from "./cli.ts";
import {
  type Call,
  findProposalByPrefix,
  listProposals,
  type Proposal,
  readPhase,
} from "./proposals.ts";
import {
  type Address,
  formatTokens,
  type GovernanceContext,
  readChainTime,
  readView,
} from "./readView.ts";

const views = {
  votes: AbiFunction.fromAbi(clusterGovernorAbi, "proposalVotes"),
  quorum: AbiFunction.fromAbi(clusterGovernorAbi, "quorum"),
  parameters: AbiFunction.fromAbi(clusterParamsAbi, "parameters"),
  supply: AbiFunction.fromAbi(clusterTokenAbi, "totalSupply"),
  balanceOf: AbiFunction.fromAbi(clusterTokenAbi, "balanceOf"),
  staked: AbiFunction.fromAbi(clusterStakingAbi, "totalStaked"),
  stakeOf: AbiFunction.fromAbi(clusterStakingAbi, "stakeOf"),
  rewardOf: AbiFunction.fromAbi(clusterStakingAbi, "rewardOf"),
  votesOf: AbiFunction.fromAbi(clusterStakingAbi, "getVotes"),
};
/** The functions that proposals usually call. Calls to them are shown decoded. */
const knownFunctions = [
  ...[...clusterParamsAbi, ...clusterStakingAbi, ...clusterGovernorAbi],
  ...[...membershipAbi, ...legacyMembershipAbi, ...jobBookAbi],
].filter((item) => item.type === "function");
/** How many digits of a proposal's id a list shows. This is nearly always enough to be unique. */
const idDigits = 12;

/** @throws UsageError, ChangeError; Error if the requested item does not exist */
export async function showGovernance(
  clusterOptions: JobsOptions,
  { query, governance }: { readonly query: GovernanceQuery; readonly governance?: string },
): Promise<Result> {
  const { rpc, address } = await resolveGovernance(clusterOptions, governance);
  if (clusterOptions.rpc === undefined) await mine(rpc);
  const context = { rpc, addresses: await readGovernanceAddresses(rpc, address) };
  if (query.kind === "list") return await showOverview(context);
  const { idOrAddress } = query;
  if (idOrAddress.startsWith("0x")) return await showAccount(idOrAddress as Address, context);
  return await showProposal(await findProposalByPrefix(idOrAddress, context), context);
}

async function showOverview(context: GovernanceContext): Promise<Result> {
  const { rpc, addresses } = context;
  const now = await readChainTime(rpc);
  const proposals = await Promise.all(
    (await listProposals(context)).map((proposal) => readProposalStatus(proposal, context)),
  );
  const rawParameters = await readView(rpc, addresses.clusterparams, views.parameters);
  const parameters = rawParameters.map(({ name, its: bounded }) => ({ name, ...bounded }));
  const supply = await readView(rpc, addresses.clustertoken, views.supply);
  const staked = await readView(rpc, addresses.staking, views.staked);
  const rows = proposals.map((proposal) => [
    `  ${proposal.id.slice(0, idDigits)}`,
    `${proposal.phase}${formatTime(proposal, now)}`,
    formatVotes(proposal),
    printable(proposal.description),
  ]);
  const parameterRows = parameters.map(({ name, value, least, most }) => [
    `  ${name}`,
    ...[`${value}`, `from ${least} to ${most}`],
  ]);
  const text = [
    rows.length === 0 ? "No proposals in the last month." : "Proposals of the last month:",
    ...columns(rows),
    "Parameters:",
    ...columns(parameterRows),
    `${formatTokens(staked)} of ${formatTokens(supply)} tokens are staked.`,
  ].join("\n");
  return { exitCode: exitCodes.success, document: { proposals, parameters, staked, supply }, text };
}

async function showProposal(proposal: Proposal, context: GovernanceContext): Promise<Result> {
  const status = await readProposalStatus(proposal, context);
  const calls = proposal.calls.map(formatCall);
  const text = [
    `Proposal ${status.id}, by ${status.proposer}: ${status.phase}${formatTime(status, await readChainTime(context.rpc))}`,
    // The description and each call take exactly one line, whatever they contain, so that a description cannot be
    // mistaken for a call.
    printable(status.description),
    ...calls.map((call) => `  ${printable(call)}`),
    formatVotes(status),
  ].join("\n");
  return { exitCode: exitCodes.success, document: status, text };
}

async function showAccount(
  account: Address,
  { rpc, addresses }: GovernanceContext,
): Promise<Result> {
  const balance = await readView(rpc, addresses.clustertoken, views.balanceOf, account);
  const { staked, cooling, readyAt } = await readView(
    rpc,
    addresses.staking,
    views.stakeOf,
    account,
  );
  const votes = await readView(rpc, addresses.staking, views.votesOf, account);
  const rewardWei = await readView(rpc, addresses.staking, views.rewardOf, account);
  const secondsLeft = Number(readyAt) - (await readChainTime(rpc));
  const when = secondsLeft > 0 ? `in ${formatDuration(secondsLeft)}` : "now";
  const rows = [
    ["tokens", formatTokens(balance)],
    ["staked", formatTokens(staked)],
    ["votes", formatTokens(votes)],
    ["reward to claim", formatEther(rewardWei)],
    ...(cooling === 0n ? [] : [["to be withdrawn", `${formatTokens(cooling)}, ${when}`]]),
  ];
  const document = { account, balance, staked, cooling, readyAt, votes, rewardWei };
  return { exitCode: exitCodes.success, document, text: columns(rows).join("\n") };
}

type ProposalStatus = Awaited<ReturnType<typeof readProposalStatus>>;

async function readProposalStatus({ id, ...rest }: Proposal, context: GovernanceContext) {
  const { rpc, addresses } = context;
  const phase = await readPhase(id, context);
  const [against, supporting, abstain] = await readView(rpc, addresses.governor, views.votes, id);
  // The quorum depends on the stakes at the start of the vote, so the contract cannot report it earlier.
  const hasVoteStarted = rest.startsAt < (await readChainTime(rpc));
  const quorum = hasVoteStarted
    ? await readView(rpc, addresses.governor, views.quorum, rest.startsAt)
    : null;
  const votes = { for: supporting, against, abstain };
  return { id: `${id}`, ...rest, phase, votes, quorum };
}

function formatTime({ phase, startsAt, endsAt }: ProposalStatus, now: number): string {
  if (phase === "not open yet") return `, begins in ${formatDuration(Math.max(1, startsAt - now))}`;
  return phase === "open" ? `, ends in ${formatDuration(Math.max(1, endsAt - now))}` : "";
}

function formatVotes({ votes, quorum }: ProposalStatus): string {
  const sides = Object.entries(votes).map(([side, count]) => `${side} ${formatTokens(count)}`);
  return `${sides.join(", ")}${quorum === null ? "" : `; the quorum is ${formatTokens(quorum)}`}`;
}

/** Formats a call, for example as "0x… setFee(100, 0x…)". A call to an unknown function is shown as raw calldata. */
function formatCall({ to, value, data }: Call): string {
  const abiFunction = knownFunctions.find(
    (item) => AbiFunction.getSelector(item) === data.slice(0, 10),
  );
  const valueSuffix = value === 0n ? "" : `, with ${formatEther(value)}`;
  if (abiFunction === undefined) return `${to} ${data}${valueSuffix}`;
  const values = abiFunction.inputs.length === 0 ? [] : decodeData(abiFunction, data);
  return `${to} ${abiFunction.name}(${[values].flat().map(formatValue).join(", ")})${valueSuffix}`;
}
