/** Shows proposals, settings and accounts. It reads only the chain, not the cluster. */
import * as AbiFunction from "ox/AbiFunction";
import {
  clusterGovernorAbi,
  clusterParamsAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../../../node/src/chain/abi/governance.abi.ts";
import { jobBookAbi } from "../../../node/src/chain/abi/jobBook.abi.ts";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import { readGovernanceAddresses } from "../../contracts/governance.ts";
import { legacyMembershipAbi } from "../../contracts/legacyMembershipAbi.ts";
import { columns } from "../../lib/columns.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { formatEther } from "../../operations/deploy/report.ts";
import { mine, resolveGovernance } from "../../operations/governance/act.ts";
import {
  type Call,
  findProposalByPrefix,
  listProposals,
  type Proposal,
  readPhase,
} from "../../operations/governance/proposals.ts";
import {
  type Address,
  formatDuration,
  formatTokens,
  type GovernanceContext,
  readChainTime,
  readView,
} from "../../operations/governance/readView.ts";
import type { JobsOptions } from "../../operations/jobs/open.ts";
import type { GovernanceQuery } from "./cli.ts";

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
/** The functions that proposals mostly call. */
const callable = [
  ...[...clusterParamsAbi, ...clusterStakingAbi, ...clusterGovernorAbi],
  ...[...membershipAbi, ...legacyMembershipAbi, ...jobBookAbi],
].filter((item) => item.type === "function");
/** Digits of an id in a list: nearly always enough to be unique. */
const idDigits = 12;

/** @throws UsageError, ChangeError; Error if there is no such thing */
export async function showGovernance(
  where: JobsOptions,
  { look, governance }: { readonly look: GovernanceQuery; readonly governance?: string },
): Promise<Result> {
  const { rpc, address } = await resolveGovernance(where, governance);
  if (where.rpc === undefined) await mine(rpc);
  const at = { rpc, parts: await readGovernanceAddresses(rpc, address) };
  if (look.kind === "list") return await showOverview(at);
  const { what } = look;
  if (what.startsWith("0x")) return await showAccount(what as Address, at);
  return await showProposal(await findProposalByPrefix(what, at), at);
}

async function showOverview(at: GovernanceContext): Promise<Result> {
  const { rpc, parts } = at;
  const now = await readChainTime(rpc);
  const proposals = await Promise.all(
    (await listProposals(at)).map((one) => readProposalStatus(one, at)),
  );
  const named = await readView(rpc, parts.clusterparams, views.parameters);
  const parameters = named.map(({ name, its: bounded }) => ({ name, ...bounded }));
  const supply = await readView(rpc, parts.clustertoken, views.supply);
  const staked = await readView(rpc, parts.staking, views.staked);
  const rows = proposals.map((proposal) => [
    `  ${proposal.id.slice(0, idDigits)}`,
    `${proposal.phase}${formatTime(proposal, now)}`,
    formatVotes(proposal),
    printable(proposal.description),
  ]);
  const numbers = parameters.map(({ name, value, least, most }) => [
    `  ${name}`,
    ...[`${value}`, `from ${least} to ${most}`],
  ]);
  const text = [
    rows.length === 0 ? "Nothing was proposed within a month." : "Proposals of the last month:",
    ...columns(rows),
    "Parameters:",
    ...columns(numbers),
    `${formatTokens(staked)} of ${formatTokens(supply)} tokens are staked.`,
  ].join("\n");
  return { exitCode: exitCodes.done, document: { proposals, parameters, staked, supply }, text };
}

async function showProposal(proposal: Proposal, at: GovernanceContext): Promise<Result> {
  const status = await readProposalStatus(proposal, at);
  const calls = proposal.calls.map(formatCall);
  const text = [
    `Proposal ${status.id}, by ${status.proposer}: ${status.phase}${formatTime(status, await readChainTime(at.rpc))}`,
    // Each takes one line, whatever was written, so that no text can pass for a call.
    printable(status.description),
    ...calls.map((call) => `  ${printable(call)}`),
    formatVotes(status),
  ].join("\n");
  return { exitCode: exitCodes.done, document: status, text };
}

async function showAccount(account: Address, { rpc, parts }: GovernanceContext): Promise<Result> {
  const balance = await readView(rpc, parts.clustertoken, views.balanceOf, account);
  const { staked, cooling, readyAt } = await readView(rpc, parts.staking, views.stakeOf, account);
  const votes = await readView(rpc, parts.staking, views.votesOf, account);
  const rewardWei = await readView(rpc, parts.staking, views.rewardOf, account);
  const left = Number(readyAt) - (await readChainTime(rpc));
  const when = left > 0 ? `in ${formatDuration(left)}` : "now";
  const rows = [
    ["tokens", formatTokens(balance)],
    ["staked", formatTokens(staked)],
    ["votes", formatTokens(votes)],
    ["reward to claim", formatEther(rewardWei)],
    ...(cooling === 0n ? [] : [["to be withdrawn", `${formatTokens(cooling)}, ${when}`]]),
  ];
  const document = { account, balance, staked, cooling, readyAt, votes, rewardWei };
  return { exitCode: exitCodes.done, document, text: columns(rows).join("\n") };
}

type ProposalStatus = Awaited<ReturnType<typeof readProposalStatus>>;

async function readProposalStatus({ id, ...rest }: Proposal, at: GovernanceContext) {
  const { rpc, parts } = at;
  const phase = await readPhase(id, at);
  const [against, supporting, abstain] = await readView(rpc, parts.governor, views.votes, id);
  // The quorum depends on the stakes when the vote began. Until then the contract has no answer.
  const hasBegun = rest.startsAt < (await readChainTime(rpc));
  const quorum = hasBegun ? await readView(rpc, parts.governor, views.quorum, rest.startsAt) : null;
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

/** Such as "0x… setFee(100, 0x…)". An unknown call is shown as it is. */
function formatCall({ to, value, data }: Call): string {
  const known = callable.find((item) => AbiFunction.getSelector(item) === data.slice(0, 10));
  const paid = value === 0n ? "" : `, with ${formatEther(value)}`;
  if (known === undefined) return `${to} ${data}${paid}`;
  const values = known.inputs.length === 0 ? [] : AbiFunction.decodeData(known, data);
  return `${to} ${known.name}(${[values].flat().map(String).join(", ")})${paid}`;
}
