/** Votes on a proposal, and carries out one that has passed. */
import * as AbiFunction from "ox/AbiFunction";
import { clusterGovernorAbi } from "../../../node/src/chain/abi/governance.abi.ts";
import type { Step } from "../deploy/planTypes.ts";
import { type Address, ask, chainTime, type Governed, lengthText } from "./ask.ts";
import { phaseOf, proposalBy, startOf } from "./proposals.ts";
import { stepOf } from "./stakes.ts";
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
  hasVoted: AbiFunction.fromAbi(clusterGovernorAbi, "hasVoted"),
  votesAt: AbiFunction.fromAbi(clusterGovernorAbi, "getVotes"),
};

/** Seconds until the vote begins and ends, by the chain's time. */
export async function voteTimes(id: bigint, at: Governed) {
  const now = await chainTime(at.rpc);
  const endsAt = Number(await ask(at.rpc, at.parts.governor, functions.endsAt, id));
  return { beginsIn: (await startOf(id, at)) - now, endsIn: endsAt - now };
}

/** @throws Error if the vote would not count */
export async function voting(
  { id, side }: { readonly id: bigint; readonly side: Side },
  at: Governed,
  account: Address | null,
): Promise<Step> {
  const { rpc, parts } = at;
  const phase = await phaseOf(id, at);
  if (phase === "not open yet") {
    const { beginsIn } = await voteTimes(id, at);
    throw new Error(`the vote begins in ${lengthText(Math.max(1, beginsIn))}`);
  }
  if (phase !== "open") throw new Error(`the vote has ended: the proposal is ${phase}`);
  if (account !== null) {
    if (await ask(rpc, parts.governor, functions.hasVoted, id, account)) {
      throw new Error(`${account} has voted on it already`);
    }
    const start = await startOf(id, at);
    if ((await ask(rpc, parts.governor, functions.votesAt, account, start)) === 0n) {
      throw new Error(`${account} had no stake when the vote began: its vote would count nothing`);
    }
  }
  const data = AbiFunction.encodeData(functions.castVote, [id, sides.indexOf(side)]);
  return stepOf(`vote: ${side}`, parts.governor, data, gas.vote);
}

/** Queues the proposal after the vote, and executes it after the delay. @throws Error while it is time for neither */
export async function carrying(beginning: string, at: Governed): Promise<Step> {
  const { id, calls, descriptionHash } = await proposalBy(beginning, at);
  const { governor } = at.parts;
  const phase = await phaseOf(id, at);
  if (phase !== "carried" && phase !== "queued") {
    const { endsIn } = await voteTimes(id, at);
    const more = endsIn > 0 ? `, and its vote ends in ${lengthText(endsIn)}` : "";
    throw new Error(`the proposal is ${phase}${more}: expected one that a vote has carried`);
  }
  const left = await readyIn(id, at);
  if (left > 0) throw new Error(`it is queued, and can be done in ${lengthText(left)}`);
  const args = [
    calls.map(({ to }) => to),
    calls.map(({ value }) => value),
    calls.map(({ data }) => data),
    descriptionHash,
  ] as const;
  const [what, count] =
    phase === "carried"
      ? (["queue it, to be done after the delay", functions.queue] as const)
      : (["have it done", functions.execute] as const);
  const cost = gas.carry + callGas * BigInt(calls.length);
  return stepOf(what, governor, AbiFunction.encodeData(count, args), cost);
}

/** Seconds until a queued proposal can be executed. */
export async function readyIn(id: bigint, { rpc, parts }: Governed): Promise<number> {
  return Number(await ask(rpc, parts.governor, functions.readyAt, id)) - (await chainTime(rpc));
}
