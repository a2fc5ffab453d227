/**
 * Balances, stakes and rewards, from the events of `ClusterToken` and `ClusterStaking`. If the chain reverts events,
 * their opposites are applied, the newest first.
 */
import { z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import type { ChainEvent } from "../events/handlers.ts";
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
const moved = z.object({ account: z.string(), amount });
const slashed = z.object({ account: z.string(), staked: amount, cooling: amount });
const paidIn = z.object({ amount });
const changed = sharing.extend({ earnedPerUnit: amount });
const counted = z.object({ delegate: z.string(), previousVotes: amount, newVotes: amount });

export function onToken({ balances }: GovernanceTables, { name, args, state }: ChainEvent): void {
  if (name !== "Transfer") return;
  const { from, to, value } = transfer.parse(args);
  const signed = state === "reverted" ? -value : value;
  for (const [account, change] of [
    [from, -signed],
    [to, signed],
  ] as const) {
    const balance = sum(balances.get(account), change);
    // Anyone can transfer an amount of 0 between any two accounts.
    if (balance === "0") balances.delete(account);
    else balances.set(account, balance);
  }
}

export function readSupply({ balances }: { readonly balances: Rows<string> }): string {
  return sum("0", -BigInt(balances.get(zeroAddress) ?? 0));
}

export function onStaking(c: GovernanceTables, event: ChainEvent): void {
  const { name, args, state } = event;
  const sign = state === "reverted" ? -1n : 1n;
  if (name === "Staked") {
    const { account, amount } = moved.parse(args);
    adjustStake(c, account, { staked: sign * amount });
  } else if (name === "Unstaked") {
    const { account, amount } = moved.parse(args);
    adjustStake(c, account, { staked: -sign * amount, cooling: sign * amount });
  } else if (name === "Withdrawn") {
    const { account, amount } = moved.parse(args);
    adjustStake(c, account, { cooling: -sign * amount });
  } else if (name === "Slashed") {
    const { account, staked, cooling } = slashed.parse(args);
    adjustStake(c, account, { staked: -sign * staked, cooling: -sign * cooling });
    addToTotals(c, { slashed: sign * (staked + cooling) });
  } else if (name === "RewardsPaidIn") {
    const { amount } = paidIn.parse(args);
    addToTotals(c, { paidIn: sign * amount });
    // Contracts of earlier releases share it at once.
    if (c.sharing.get() === undefined) {
      earn(c, (sign * amount * rewardPrecision) / BigInt(readStakeTotals(c).staked));
    }
  } else if (name === "SharingChanged") {
    const { earnedPerUnit, ...rest } = changed.parse(args);
    c.sharing.set(state === "reverted" ? sharingBefore(c, event) : rest);
    earn(c, sign * earnedPerUnit);
  } else if (name === "RewardClaimed") {
    const { account, amount } = moved.parse(args);
    const stake = c.stakes.get(account) ?? emptyStake;
    c.stakes.set(account, { ...stake, claimed: sum(stake.claimed, sign * amount) });
    addToTotals(c, { claimed: sign * amount });
  } else if (name === "DelegateVotesChanged") {
    const { delegate, previousVotes, newVotes } = counted.parse(args);
    const votes = String(state === "reverted" ? previousVotes : newVotes);
    c.stakes.set(delegate, { ...(c.stakes.get(delegate) ?? emptyStake), votes });
  }
}

const notShared: Sharing = { perSecond: "0", since: 0, time: 0 };

/** As the chain has it once all that it reverted is undone. */
function sharingBefore({ chainEvents }: GovernanceTables, { source, nth }: ChainEvent): Sharing {
  for (const [, event] of chainEvents.entries(`${source}/`)) {
    const isSharingChange = event.name === "SharingChanged" && event.state === "confirmed";
    if (isSharingChange && event.nth < nth) return sharing.parse(event.args);
  }
  return notShared;
}

/** @param perUnit what each unit has earned since the last time */
function earn(c: GovernanceTables, perUnit: bigint): void {
  addToTotals(c, { earnedPerUnit: perUnit });
  const today = toDayKey(c.now);
  c.earnedByDay.set(today, sum(c.earnedByDay.get(today), perUnit));
  for (const [day] of c.earnedByDay.entries()) if (isPast(day, c.now)) c.earnedByDay.delete(day);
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

/** The total reward of a unit that was staked from the beginning, as the contract reckons it now. */
export function earnedNow(c: Earning): string {
  const { earnedPerUnit, staked } = readStakeTotals(c);
  const { perSecond, since, time } = c.sharing.get() ?? notShared;
  if (staked === "0") return earnedPerUnit;
  const passed = Math.min(time, Math.max(0, Math.floor(secondsNow(c)) - since));
  return sum(earnedPerUnit, (BigInt(perSecond) * BigInt(passed)) / BigInt(staked));
}

/** The contracts use their chain's time. Members learn that only with events. */
export function secondsNow({ chainTime, now }: Pick<Earning, "chainTime" | "now">): number {
  return Math.max(now / 1_000, chainTime.get()?.timestamp ?? 0);
}

const dayMs = 86_400_000;
const daysKept = 30;
const toDayKey = (now: number) => String(Math.floor(now / dayMs));
const isPast = (day: string, now: number) => Number(day) <= Number(toDayKey(now)) - daysKept;

type Earned = Earning & { readonly earnedByDay: Rows<string> };

/** The reward of one unit in the last 30 days, including today, in the unit of `earnedPerUnit`. */
export function earnedInLast30Days(c: Earned): string {
  const days = [...c.earnedByDay.entries()].filter(([day]) => !isPast(day, c.now));
  const sinceChange = BigInt(earnedNow(c)) - BigInt(readStakeTotals(c).earnedPerUnit);
  return days.reduce((all, [, earned]) => sum(all, BigInt(earned)), String(sinceChange));
}

/** In wei, for a token with 18 decimals. */
export const perToken = (perUnit: string): string => String(BigInt(perUnit) / 10n ** 18n);

/** Adds `claimable`: the reward in wei that can be paid now. */
export function toStakeView(c: Earning, stake: Stake = emptyStake) {
  const { notEarned, ...rest } = stake;
  const earned = BigInt(rest.staked) * BigInt(earnedNow(c)) - BigInt(notEarned);
  return { ...rest, claimable: String(earned / rewardPrecision - BigInt(rest.claimed)) };
}

function adjustStake(
  c: GovernanceTables,
  account: string,
  { staked = 0n, cooling = 0n }: { readonly staked?: bigint; readonly cooling?: bigint },
): void {
  const stake = c.stakes.get(account) ?? emptyStake;
  c.stakes.set(account, {
    ...stake,
    staked: sum(stake.staked, staked),
    cooling: sum(stake.cooling, cooling),
    notEarned: sum(stake.notEarned, staked * BigInt(readStakeTotals(c).earnedPerUnit)),
  });
  addToTotals(c, { staked, cooling });
}

function addToTotals(
  c: GovernanceTables,
  changes: { readonly [Name in keyof StakeTotals]?: bigint },
): void {
  const before = readStakeTotals(c);
  const after = Object.entries(changes).map(([name, change]) => {
    return [name, sum(before[name as keyof StakeTotals], change)];
  });
  c.stakeTotals.set({ ...before, ...Object.fromEntries(after) });
}

function sum(before: string | undefined, change: bigint): string {
  return String(BigInt(before ?? 0) + change);
}
