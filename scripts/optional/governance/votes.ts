/** Votes on a proposal, and executes one that has passed. */

import * as AbiFunction from "ox/AbiFunction";
import type { Step } from "../../deploy/plan/planTypes.ts";
import { formatDuration } from "../../lib/duration.ts";
import { nullIfLacking } from "../../lib/viem.ts";
import { clusterGovernorAbi } from "../contracts/governance.abi.ts";
import { findProposalByPrefix, readPhase, readVoteStart } from "./proposals.ts";
import { type Address, type GovernanceContext, readChainTime, readView } from "./readView.ts";
import { createStep } from "./stakes.ts";
import { type Side, sides } from "./tasks.ts";

/** Gas limits of whole transactions. */
const gas = { vote: 170_000n, carry: 200_000n };
/** Additional gas for each call of a proposal. */
const callGas = 150_000n;

const functions = {
  castVote: AbiFunction.fromAbi(clusterGovernorAbi, "castVote"),
  queue: AbiFunction.fromAbi(clusterGovernorAbi, "queue"),
  execute: AbiFunction.fromAbi(clusterGovernorAbi, "execute"),
  endsAt: AbiFunction.fromAbi(clusterGovernorAbi, "proposalDeadline"),
  readyAt: AbiFunction.fromAbi(clusterGovernorAbi, "proposalEta"),
  expiry: AbiFunction.fromAbi(clusterGovernorAbi, "EXPIRY"),
  delay: AbiFunction.from("function getMinDelay() view returns (uint256)"),
  hasVoted: AbiFunction.fromAbi(clusterGovernorAbi, "hasVoted"),
  votesAt: AbiFunction.fromAbi(clusterGovernorAbi, "getVotes"),
};

/** Seconds until the vote begins and ends, by the chain's time. */
export async function readVoteTimes(id: bigint, context: GovernanceContext) {
  const now = await readChainTime(context.rpc);
  const endsAt = Number(
    await readView(context.rpc, context.addresses.governor, functions.endsAt, id),
  );
  return { beginsIn: (await readVoteStart(id, context)) - now, endsIn: endsAt - now };
}

/** @throws Error if the vote would not count */
export async function planVote(
  { id, side }: { readonly id: bigint; readonly side: Side },
  context: GovernanceContext,
  account: Address | null,
): Promise<Step> {
  const { rpc, addresses } = context;
  const phase = await readPhase(id, context);
  if (phase === "not open yet") {
    const { beginsIn } = await readVoteTimes(id, context);
    throw new Error(`the vote begins in ${formatDuration(Math.max(1, beginsIn))}`);
  }
  if (phase !== "open") throw new Error(`the vote has ended: the proposal is ${phase}`);
  if (account !== null) {
    if (await readView(rpc, addresses.governor, functions.hasVoted, id, account)) {
      throw new Error(`${account} has voted on it already`);
    }
    const start = await readVoteStart(id, context);
    if ((await readView(rpc, addresses.governor, functions.votesAt, account, start)) === 0n) {
      throw new Error(`${account} had no stake when the vote began: its vote would have no weight`);
    }
  }
  const data = AbiFunction.encodeData(functions.castVote, [id, sides.indexOf(side)]);
  return createStep(`vote: ${side}`, addresses.governor, data, gas.vote);
}

/**
 * Queues the proposal after the vote, and executes it after the delay.
 * @throws Error if it can be neither queued nor executed now
 */
export async function planExecution(prefix: string, context: GovernanceContext): Promise<Step> {
  const { id, calls, descriptionHash } = await findProposalByPrefix(prefix, context);
  const { governor } = context.addresses;
  const phase = await readPhase(id, context);
  if (phase !== "carried" && phase !== "queued") {
    const { endsIn } = await readVoteTimes(id, context);
    const voteEndNote = endsIn > 0 ? `, and its vote ends in ${formatDuration(endsIn)}` : "";
    throw new Error(`the proposal is ${phase}${voteEndNote}: expected one that has passed`);
  }
  const secondsUntilReady = await readSecondsUntilReady(id, context);
  if (secondsUntilReady > 0)
    throw new Error(`it is queued, and can be executed in ${formatDuration(secondsUntilReady)}`);
  if (phase === "carried") await requireTimeToExecute(id, context);
  const args = [
    calls.map(({ to }) => to),
    calls.map(({ value }) => value),
    calls.map(({ data }) => data),
    descriptionHash,
  ] as const;
  const [what, governorFunction] =
    phase === "carried"
      ? (["queue it, to be executed after the delay", functions.queue] as const)
      : (["execute it", functions.execute] as const);
  const gasLimit = gas.carry + callGas * BigInt(calls.length);
  return createStep(what, governor, AbiFunction.encodeData(governorFunction, args), gasLimit);
}

/** The governor of 0.2.0 queues a proposal even if it will expire before it can be executed. */
async function requireTimeToExecute(id: bigint, context: GovernanceContext): Promise<void> {
  const { rpc, addresses } = context;
  const expiry = await readView(rpc, addresses.governor, functions.expiry).catch(nullIfLacking);
  if (expiry === null) return;
  const expiresIn = (await readVoteTimes(id, context)).endsIn + Number(expiry);
  const delay = Number(await readView(rpc, addresses.timelock, functions.delay));
  if (delay <= expiresIn) return;
  throw new Error(
    `the proposal expires in ${formatDuration(expiresIn)}, before the delay of ${formatDuration(delay)} ` +
      "would end: propose it again, with another --why",
  );
}

/** Seconds until a queued proposal can be executed. */
export async function readSecondsUntilReady(
  id: bigint,
  { rpc, addresses }: GovernanceContext,
): Promise<number> {
  return (
    Number(await readView(rpc, addresses.governor, functions.readyAt, id)) -
    (await readChainTime(rpc))
  );
}
