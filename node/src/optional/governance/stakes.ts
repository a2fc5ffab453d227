/**
 * Tracks balances, stakes and rewards, from the events of `ClusterToken` and `ClusterStaking`. If the chain reverts
 * events, their inverses are applied, newest first.
 */
import { z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import type { ChainEvent } from "../../services/events/handlers.ts";
import {
  type GovernanceTables,
  type Sharing,
  type Stake,
  type StakeTotals,
  sharing,
} from "./tables.ts";

export const zeroAddress = `0x${"0".repeat(40)}`;
/** Rewards are counted in this fraction of a wei. */
const rewardPrecision = 10n ** 36n;
const emptyStake: Stake = { staked: "0", cooling: "0", votes: "0", claimed: "0", notEarned: "0" };
const emptyTotals: StakeTotals = {
  staked: "0",
  cooling: "0",
  slashed: "0",
  paidIn: "0",
  claimed: "0",
  earnedPerUnit: "0",
};

const amount = z.coerce.bigint();
const transfer = z.object({ from: z.string(), to: z.string(), value: amount });
const accountAmountArgs = z.object({ account: z.string(), amount });
const slashed = z.object({ account: z.string(), staked: amount, cooling: amount });
const paidIn = z.object({ amount });
const sharingChangedArgs = sharing.extend({ earnedPerUnit: amount });
const votesChangedArgs = z.object({
  delegate: z.string(),
  previousVotes: amount,
  newVotes: amount,
});

export function onTokenEvent(
  { balances }: GovernanceTables,
  { name, args, state }: ChainEvent,
): void {
  if (name !== "Transfer") return;
  const { from, to, value } = transfer.parse(args);
  const signedValue = state === "reverted" ? -value : value;
  for (const [account, change] of [
    [from, -signedValue],
    [to, signedValue],
  ] as const) {
    const balance = sum(balances.get(account), change);
    // Do not store zero balances, because anyone can transfer an amount of 0 between any two accounts.
    if (balance === "0") balances.delete(account);
    else balances.set(account, balance);
  }
}

export function readSupply({ balances }: { readonly balances: Rows<string> }): string {
  return sum("0", -BigInt(balances.get(zeroAddress) ?? 0));
}

export function onStakingEvent(context: GovernanceTables, event: ChainEvent): void {
  const { name, args, state } = event;
  const sign = state === "reverted" ? -1n : 1n;
  if (name === "Staked") {
    const { account, amount } = accountAmountArgs.parse(args);
    adjustStake(context, account, { staked: sign * amount });
  } else if (name === "Unstaked") {
    const { account, amount } = accountAmountArgs.parse(args);
    adjustStake(context, account, { staked: -sign * amount, cooling: sign * amount });
  } else if (name === "Withdrawn") {
    const { account, amount } = accountAmountArgs.parse(args);
    adjustStake(context, account, { cooling: -sign * amount });
  } else if (name === "Slashed") {
    const { account, staked, cooling } = slashed.parse(args);
    adjustStake(context, account, { staked: -sign * staked, cooling: -sign * cooling });
    addToTotals(context, { slashed: sign * (staked + cooling) });
  } else if (name === "RewardsPaidIn") {
    const { amount } = paidIn.parse(args);
    addToTotals(context, { paidIn: sign * amount });
    // Contracts of earlier releases distribute the reward immediately.
    if (context.sharing.get() === undefined) {
      accrueRewards(
        context,
        (sign * amount * rewardPrecision) / BigInt(readStakeTotals(context).staked),
      );
    }
  } else if (name === "SharingChanged") {
    const { earnedPerUnit, ...rest } = sharingChangedArgs.parse(args);
    context.sharing.set(state === "reverted" ? findPreviousDistribution(context, event) : rest);
    accrueRewards(context, sign * earnedPerUnit);
  } else if (name === "RewardClaimed") {
    const { account, amount } = accountAmountArgs.parse(args);
    const stake = context.stakes.get(account) ?? emptyStake;
    context.stakes.set(account, { ...stake, claimed: sum(stake.claimed, sign * amount) });
    addToTotals(context, { claimed: sign * amount });
  } else if (name === "DelegateVotesChanged") {
    const { delegate, previousVotes, newVotes } = votesChangedArgs.parse(args);
    const votes = String(state === "reverted" ? previousVotes : newVotes);
    context.stakes.set(delegate, { ...(context.stakes.get(delegate) ?? emptyStake), votes });
  }
}

const noDistribution: Sharing = { perSecond: "0", since: 0, time: 0 };

/** Returns the reward distribution that applies once all reverted events are undone. */
function findPreviousDistribution(
  { chainEvents }: GovernanceTables,
  { source, nth }: ChainEvent,
): Sharing {
  for (const [, event] of chainEvents.entries(`${source}/`)) {
    const isSharingChange = event.name === "SharingChanged" && event.state === "confirmed";
    if (isSharingChange && event.nth < nth) return sharing.parse(event.args);
  }
  return noDistribution;
}

/** @param perUnit the reward that each staked unit has earned since the last update */
function accrueRewards(context: GovernanceTables, perUnit: bigint): void {
  addToTotals(context, { earnedPerUnit: perUnit });
  const today = toDayKey(context.now);
  context.earnedByDay.set(today, sum(context.earnedByDay.get(today), perUnit));
  for (const [day] of context.earnedByDay.entries())
    if (isOutsideRetention(day, context.now)) context.earnedByDay.delete(day);
}

type Staking = { readonly stakeTotals: { get(): StakeTotals | undefined } };
type Earning = Staking & {
  readonly sharing: { get(): Sharing | undefined };
  readonly chainTime: { get(): { readonly timestamp: number } | undefined };
  readonly now: number;
};

export function readStakeTotals({ stakeTotals }: Staking): StakeTotals {
  return stakeTotals.get() ?? emptyTotals;
}

/** The total reward of a unit that was staked from the beginning, as the contract would calculate it now. */
export function earnedNow(context: Earning): string {
  const { earnedPerUnit, staked } = readStakeTotals(context);
  const { perSecond, since, time } = context.sharing.get() ?? noDistribution;
  if (staked === "0") return earnedPerUnit;
  const elapsedSeconds = Math.min(time, Math.max(0, Math.floor(secondsNow(context)) - since));
  return sum(earnedPerUnit, (BigInt(perSecond) * BigInt(elapsedSeconds)) / BigInt(staked));
}

/**
 * Estimates the chain's current time, which the contracts use. Members learn the chain's time only from events, so this
 * takes the later of that time and the cluster time.
 */
export function secondsNow({ chainTime, now }: Pick<Earning, "chainTime" | "now">): number {
  return Math.max(now / 1_000, chainTime.get()?.timestamp ?? 0);
}

const dayMs = 86_400_000;
const daysKept = 30;
const toDayKey = (now: number) => String(Math.floor(now / dayMs));
const isOutsideRetention = (day: string, now: number) =>
  Number(day) <= Number(toDayKey(now)) - daysKept;

type Earned = Earning & { readonly earnedByDay: Rows<string> };

/** The reward of one unit in the last 30 days, including today, in the unit of `earnedPerUnit`. */
export function earnedInLast30Days(context: Earned): string {
  const days = [...context.earnedByDay.entries()].filter(
    ([day]) => !isOutsideRetention(day, context.now),
  );
  const sinceChange = BigInt(earnedNow(context)) - BigInt(readStakeTotals(context).earnedPerUnit);
  return days.reduce((total, [, earned]) => sum(total, BigInt(earned)), String(sinceChange));
}

/** Converts a reward per unit to wei per whole token, for a token with 18 decimals. */
export const perToken = (perUnit: string): string => String(BigInt(perUnit) / 10n ** 18n);

/** Adds `claimable`: the reward in wei that can be paid now. */
export function toStakeView(context: Earning, stake: Stake = emptyStake) {
  const { notEarned, ...rest } = stake;
  const earned = BigInt(rest.staked) * BigInt(earnedNow(context)) - BigInt(notEarned);
  return { ...rest, claimable: String(earned / rewardPrecision - BigInt(rest.claimed)) };
}

function adjustStake(
  context: GovernanceTables,
  account: string,
  { staked = 0n, cooling = 0n }: { readonly staked?: bigint; readonly cooling?: bigint },
): void {
  const stake = context.stakes.get(account) ?? emptyStake;
  context.stakes.set(account, {
    ...stake,
    staked: sum(stake.staked, staked),
    cooling: sum(stake.cooling, cooling),
    notEarned: sum(stake.notEarned, staked * BigInt(readStakeTotals(context).earnedPerUnit)),
  });
  addToTotals(context, { staked, cooling });
}

function addToTotals(
  context: GovernanceTables,
  changes: { readonly [Name in keyof StakeTotals]?: bigint },
): void {
  const before = readStakeTotals(context);
  const after = Object.entries(changes).map(([name, change]) => {
    return [name, sum(before[name as keyof StakeTotals], change)];
  });
  context.stakeTotals.set({ ...before, ...Object.fromEntries(after) });
}

function sum(before: string | undefined, change: bigint): string {
  return String(BigInt(before ?? 0) + change);
}
