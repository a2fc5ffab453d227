/** Shows proposals, settings and accounts as the chain has them: no cluster is asked. */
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
import { etherText } from "../../operations/deploy/report.ts";
import { mine, placeOf } from "../../operations/governance/act.ts";
import {
  type Address,
  ask,
  chainTime,
  type Governed,
  lengthText,
  tokensText,
} from "../../operations/governance/ask.ts";
import {
  type Call,
  type Proposal,
  phaseOf,
  proposalBy,
  proposalsOf,
} from "../../operations/governance/proposals.ts";
import type { Place } from "../../operations/jobs/open.ts";
import type { Look } from "./cli.ts";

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
export async function look(
  where: Place,
  { look, governance }: { readonly look: Look; readonly governance?: string },
): Promise<Result> {
  const { rpc, address } = await placeOf(where, governance);
  if (where.rpc === undefined) await mine(rpc);
  const at = { rpc, parts: await readGovernanceAddresses(rpc, address) };
  if (look.kind === "list") return await list(at);
  const { what } = look;
  if (what.startsWith("0x")) return await showAccount(what as Address, at);
  return await showProposal(await proposalBy(what, at), at);
}

async function list(at: Governed): Promise<Result> {
  const { rpc, parts } = at;
  const now = await chainTime(rpc);
  const proposals = await Promise.all((await proposalsOf(at)).map((one) => standingOf(one, at)));
  const named = await ask(rpc, parts.clusterparams, views.parameters);
  const parameters = named.map(({ name, its: bounded }) => ({ name, ...bounded }));
  const supply = await ask(rpc, parts.clustertoken, views.supply);
  const staked = await ask(rpc, parts.staking, views.staked);
  const rows = proposals.map((proposal) => [
    `  ${proposal.id.slice(0, idDigits)}`,
    `${proposal.phase}${timeText(proposal, now)}`,
    votesText(proposal),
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
    `Staked are ${tokensText(staked)} of ${tokensText(supply)} tokens.`,
  ].join("\n");
  return { exitCode: exitCodes.done, document: { proposals, parameters, staked, supply }, text };
}

async function showProposal(proposal: Proposal, at: Governed): Promise<Result> {
  const standing = await standingOf(proposal, at);
  const calls = proposal.calls.map(callText);
  const text = [
    `Proposal ${standing.id}, by ${standing.proposer}: ${standing.phase}${timeText(standing, await chainTime(at.rpc))}`,
    // Each takes one line, whatever was written, so that no text can pass for a call.
    printable(standing.description),
    ...calls.map((call) => `  ${printable(call)}`),
    votesText(standing),
  ].join("\n");
  return { exitCode: exitCodes.done, document: standing, text };
}

async function showAccount(account: Address, { rpc, parts }: Governed): Promise<Result> {
  const balance = await ask(rpc, parts.clustertoken, views.balanceOf, account);
  const { staked, cooling, readyAt } = await ask(rpc, parts.staking, views.stakeOf, account);
  const votes = await ask(rpc, parts.staking, views.votesOf, account);
  const rewardWei = await ask(rpc, parts.staking, views.rewardOf, account);
  const left = Number(readyAt) - (await chainTime(rpc));
  const when = left > 0 ? `in ${lengthText(left)}` : "now";
  const rows = [
    ["tokens", tokensText(balance)],
    ["staked", tokensText(staked)],
    ["votes", tokensText(votes)],
    ["reward to claim", etherText(rewardWei)],
    ...(cooling === 0n ? [] : [["to be withdrawn", `${tokensText(cooling)}, ${when}`]]),
  ];
  const document = { account, balance, staked, cooling, readyAt, votes, rewardWei };
  return { exitCode: exitCodes.done, document, text: columns(rows).join("\n") };
}

type Standing = Awaited<ReturnType<typeof standingOf>>;

async function standingOf({ id, ...rest }: Proposal, at: Governed) {
  const { rpc, parts } = at;
  const phase = await phaseOf(id, at);
  const [against, supporting, abstain] = await ask(rpc, parts.governor, views.votes, id);
  // The quorum depends on the stakes when the vote began. Until then the contract has no answer.
  const hasBegun = rest.startsAt < (await chainTime(rpc));
  const quorum = hasBegun ? await ask(rpc, parts.governor, views.quorum, rest.startsAt) : null;
  const votes = { for: supporting, against, abstain };
  return { id: `${id}`, ...rest, phase, votes, quorum };
}

function timeText({ phase, startsAt, endsAt }: Standing, now: number): string {
  if (phase === "not open yet") return `, begins in ${lengthText(Math.max(1, startsAt - now))}`;
  return phase === "open" ? `, ends in ${lengthText(Math.max(1, endsAt - now))}` : "";
}

function votesText({ votes, quorum }: Standing): string {
  const sides = Object.entries(votes).map(([side, count]) => `${side} ${tokensText(count)}`);
  return `${sides.join(", ")}${quorum === null ? "" : `; the quorum is ${tokensText(quorum)}`}`;
}

/** Such as "0x… setFee(100, 0x…)". An unknown call is shown as it is. */
function callText({ to, value, data }: Call): string {
  const known = callable.find((item) => AbiFunction.getSelector(item) === data.slice(0, 10));
  const paid = value === 0n ? "" : `, with ${etherText(value)}`;
  if (known === undefined) return `${to} ${data}${paid}`;
  const values = known.inputs.length === 0 ? [] : AbiFunction.decodeData(known, data);
  return `${to} ${known.name}(${[values].flat().map(String).join(", ")})${paid}`;
}
