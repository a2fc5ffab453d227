/** Changes an account's stake. Everything that the contract would refuse is reported before anything is paid for. */
import * as AbiFunction from "ox/AbiFunction";
import { clusterStakingAbi, clusterTokenAbi } from "../../../node/src/chain/abi/governance.abi.ts";
import { UsageError } from "../../lib/command.ts";
import { complain } from "../../lib/terminal.ts";
import type { Step } from "../deploy/planTypes.ts";
import { etherText } from "../deploy/report.ts";
import {
  type Address,
  ask,
  chainTime,
  type Governed,
  isOfEarlierRelease,
  lengthText,
  tokensText,
} from "./ask.ts";
import type { Staking } from "./tasks.ts";

/** Gas limits of whole transactions. */
const gas = {
  approve: 60_000n,
  stake: 260_000n,
  unstake: 270_000n,
  withdraw: 100_000n,
  claim: 130_000n,
};

const functions = {
  balanceOf: AbiFunction.fromAbi(clusterTokenAbi, "balanceOf"),
  approve: AbiFunction.fromAbi(clusterTokenAbi, "approve"),
  stake: AbiFunction.fromAbi(clusterStakingAbi, "stake"),
  unstake: AbiFunction.fromAbi(clusterStakingAbi, "unstake"),
  withdraw: AbiFunction.fromAbi(clusterStakingAbi, "withdraw"),
  claim: AbiFunction.fromAbi(clusterStakingAbi, "claim"),
  stakeOf: AbiFunction.fromAbi(clusterStakingAbi, "stakeOf"),
  coolDown: AbiFunction.fromAbi(clusterStakingAbi, "COOL_DOWN_SECONDS"),
  rewardOf: AbiFunction.fromAbi(clusterStakingAbi, "rewardOf"),
};

/** @param account the signer; null: nobody signs here, and nothing is known of the stake */
export async function stakeSteps(
  act: Staking,
  at: Governed,
  account: Address | null,
): Promise<readonly Step[]> {
  const { clustertoken: token, staking } = at.parts;
  if (act.kind === "claim") return [await claiming(at, act.account ?? account)];
  if (account !== null) await requireAble(act, at, account);
  if (act.kind === "withdraw") {
    const data = AbiFunction.encodeData(functions.withdraw);
    return [stepOf("withdraw what has cooled down", staking, data, gas.withdraw)];
  }
  const { amount } = act;
  if (act.kind === "unstake") {
    const data = AbiFunction.encodeData(functions.unstake, [amount]);
    const what = `end the stake of ${tokensText(amount)} tokens, to be withdrawn after the cool-down`;
    return [stepOf(what, staking, data, gas.unstake)];
  }
  const allowed = AbiFunction.encodeData(functions.approve, [staking, amount]);
  const staked = AbiFunction.encodeData(functions.stake, [amount]);
  return [
    stepOf("let the stakes' contract take the tokens", token, allowed, gas.approve),
    stepOf("stake them", staking, staked, gas.stake),
  ];
}

async function claiming({ rpc, parts }: Governed, account: Address | null): Promise<Step> {
  if (account === null) throw new UsageError("nobody signs here: expected whose reward to claim");
  const reward = await ask(rpc, parts.staking, functions.rewardOf, account);
  if (reward === 0n) throw new Error(`${account} has no reward to claim`);
  const what = `pay ${account} its reward, ${etherText(reward)}`;
  return stepOf(what, parts.staking, AbiFunction.encodeData(functions.claim, [account]), gas.claim);
}

async function requireAble(
  act: Exclude<Staking, { kind: "claim" }>,
  at: Governed,
  account: Address,
): Promise<void> {
  const { rpc, parts } = at;
  const leftUntil = async (time: bigint) => Number(time) - (await chainTime(rpc));
  if (act.kind === "stake") {
    const balance = await ask(rpc, parts.clustertoken, functions.balanceOf, account);
    if (balance >= act.amount) return;
    throw new Error(`${account} has ${tokensText(balance)} tokens to stake: expected no more`);
  }
  const { staked, cooling, readyAt } = await ask(rpc, parts.staking, functions.stakeOf, account);
  if (act.kind === "unstake") {
    if (staked < act.amount) {
      throw new Error(`${account} has staked ${tokensText(staked)} tokens: expected no more`);
    }
    const left = await leftUntil(readyAt);
    if (cooling > 0n && (left > 0 || (await isOfEarlierRelease(at)))) {
      await warnOfRestart({ cooling, left }, at);
    }
    return;
  }
  if (cooling === 0n)
    throw new Error(`${account} has nothing to withdraw: \`unstake\` comes first`);
  const left = await leftUntil(readyAt);
  if (left <= 0) return;
  throw new Error(`${tokensText(cooling)} tokens can be withdrawn in ${lengthText(left)}`);
}

/** The contract has one waiting time for everything that an account takes out. */
async function warnOfRestart(
  { cooling, left }: { readonly cooling: bigint; readonly left: number },
  { rpc, parts }: Governed,
): Promise<void> {
  const all = lengthText(Number(await ask(rpc, parts.staking, functions.coolDown)));
  const when = left > 0 ? `in ${lengthText(left)}` : "now, by `withdraw`";
  complain(
    `warning: ${tokensText(cooling)} tokens that cool down already could be withdrawn ${when}: ` +
      `this has them wait ${all} anew`,
  );
}

export function stepOf(what: string, to: Address, data: Address, cost: bigint): Step {
  return { what, by: "anyone", to, data, value: 0n, gas: cost };
}
