/** Changes an account's stake. Everything that the contract would refuse is reported before anything is paid for. */

import * as AbiFunction from "ox/AbiFunction";
import type { Step } from "../../deploy/plan/planTypes.ts";
import { formatEther } from "../../deploy/transactions/report.ts";
import { UsageError } from "../../lib/command.ts";
import { formatDuration } from "../../lib/duration.ts";
import { printError } from "../../lib/terminal.ts";
import { clusterStakingAbi, clusterTokenAbi } from "../contracts/governance.abi.ts";
import {
  type Address,
  formatTokens,
  type GovernanceContext,
  isLegacyGovernance,
  readChainTime,
  readView,
} from "./readView.ts";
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

/** @param account the signer's address, or null if there is no signer, in which case the stake is not checked */
export async function planStakeSteps(
  action: Staking,
  context: GovernanceContext,
  account: Address | null,
): Promise<readonly Step[]> {
  const { clustertoken: token, staking } = context.addresses;
  if (action.kind === "claim") return [await planClaim(context, action.account ?? account)];
  if (account !== null) await checkStakeAction(action, context, account);
  if (action.kind === "withdraw") {
    const data = AbiFunction.encodeData(functions.withdraw);
    return [
      createStep("withdraw the tokens whose cool-down has ended", staking, data, gas.withdraw),
    ];
  }
  const { amount } = action;
  if (action.kind === "unstake") {
    const data = AbiFunction.encodeData(functions.unstake, [amount]);
    const what = `unstake ${formatTokens(amount)} tokens, to be withdrawn after the cool-down`;
    return [createStep(what, staking, data, gas.unstake)];
  }
  const approveData = AbiFunction.encodeData(functions.approve, [staking, amount]);
  const stakeData = AbiFunction.encodeData(functions.stake, [amount]);
  return [
    createStep("approve the tokens for the staking contract", token, approveData, gas.approve),
    createStep("stake them", staking, stakeData, gas.stake),
  ];
}

async function planClaim(
  { rpc, addresses }: GovernanceContext,
  account: Address | null,
): Promise<Step> {
  if (account === null)
    throw new UsageError("no signer is given: expected the account whose reward to claim");
  const reward = await readView(rpc, addresses.staking, functions.rewardOf, account);
  if (reward === 0n) throw new Error(`${account} has no reward to claim`);
  const what = `pay ${account} its reward, ${formatEther(reward)}`;
  return createStep(
    what,
    addresses.staking,
    AbiFunction.encodeData(functions.claim, [account]),
    gas.claim,
  );
}

async function checkStakeAction(
  action: Exclude<Staking, { kind: "claim" }>,
  context: GovernanceContext,
  account: Address,
): Promise<void> {
  const { rpc, addresses } = context;
  const secondsUntil = async (time: bigint) => Number(time) - (await readChainTime(rpc));
  if (action.kind === "stake") {
    const balance = await readView(rpc, addresses.clustertoken, functions.balanceOf, account);
    if (balance >= action.amount) return;
    throw new Error(`${account} has ${formatTokens(balance)} tokens to stake: expected no more`);
  }
  const { staked, cooling, readyAt } = await readView(
    rpc,
    addresses.staking,
    functions.stakeOf,
    account,
  );
  if (action.kind === "unstake") {
    if (staked < action.amount) {
      throw new Error(`${account} has staked ${formatTokens(staked)} tokens: expected no more`);
    }
    const secondsLeft = await secondsUntil(readyAt);
    if (cooling > 0n && (secondsLeft > 0 || (await isLegacyGovernance(context)))) {
      await warnOfRestart({ cooling, secondsLeft }, context);
    }
    return;
  }
  if (cooling === 0n)
    throw new Error(`${account} has nothing to withdraw: \`unstake\` comes first`);
  const secondsLeft = await secondsUntil(readyAt);
  if (secondsLeft <= 0) return;
  throw new Error(
    `${formatTokens(cooling)} tokens can be withdrawn in ${formatDuration(secondsLeft)}`,
  );
}

/** The contract has a single cool-down timer per account, so unstaking more tokens restarts it for all of them. */
async function warnOfRestart(
  { cooling, secondsLeft }: { readonly cooling: bigint; readonly secondsLeft: number },
  { rpc, addresses }: GovernanceContext,
): Promise<void> {
  const coolDownText = formatDuration(
    Number(await readView(rpc, addresses.staking, functions.coolDown)),
  );
  const when = secondsLeft > 0 ? `in ${formatDuration(secondsLeft)}` : "now, by `withdraw`";
  printError(
    `warning: ${formatTokens(cooling)} tokens are already cooling down, and could be withdrawn ${when}: ` +
      `this restarts their cool-down of ${coolDownText}`,
  );
}

export function createStep(what: string, to: Address, data: Address, gasLimit: bigint): Step {
  return { what, by: "anyone", to, data, value: 0n, gas: gasLimit };
}
