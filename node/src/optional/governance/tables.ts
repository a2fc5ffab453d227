/**
 * The governance data that members store, all from events of the cluster's contracts. Amounts are whole numbers as
 * text, in the token's smallest unit or in wei.
 */

import { type TimerContext, table, value, z } from "../../framework/service.ts";
import { onChain } from "../../services/events/handlers.ts";
import { suspectAfterKey } from "../../stateMachine/suspicionTimeout.ts";

const amount = z.string();
/** All of these tables follow the chain. */
const automatic = { automatic: true } as const;

const stake = z.object({
  /** The staked amount, which has voting power and earns rewards. */
  staked: amount,
  /** The amount in its cooldown period before withdrawal. It can still be slashed. */
  cooling: amount,
  /** The account's own votes, plus the votes delegated to it. */
  votes: amount,
  /** The rewards paid to the account, in wei. */
  claimed: amount,
  /** The reward debt: what the stake would have earned before it was staked, in the unit of `earnedPerUnit`. */
  notEarned: amount,
});
export type Stake = z.output<typeof stake>;

const stakeTotals = z.object({
  staked: amount,
  cooling: amount,
  slashed: amount,
  /** The total rewards in wei that were paid in for distribution (`paidIn`), and that were paid out (`claimed`). */
  paidIn: amount,
  claimed: amount,
  /** The total reward of a unit that was staked from the beginning, in 10^-36 wei. */
  earnedPerUnit: amount,
});
export type StakeTotals = z.output<typeof stakeTotals>;

/** The rate and period of the current reward distribution. */
export const sharing = z.object({
  /** The total reward distributed per second, in 10^-36 wei. */
  perSecond: amount,
  /** The start of the period, in seconds since the Unix epoch. */
  since: z.coerce.number(),
  /** The length of the period, in seconds. */
  time: z.coerce.number(),
});
export type Sharing = z.output<typeof sharing>;

export const sides = ["against", "for", "abstain"] as const;
export type Side = (typeof sides)[number];

const call = z.object({ to: z.string(), value: amount, data: z.string() });

/** The data that a list shows of a proposal. It is small, however long the proposal is. */
const proposal = z.object({
  /** The governor's id for it, in decimal digits. */
  id: z.string(),
  proposer: z.string(),
  /** The start of the description, without the `#proposer=` suffix, which repeats `proposer`. */
  description: z.string(),
  /** Whether the description or the calls were truncated. */
  isCut: z.boolean(),
  /** The argument for `queue` and `execute`; null if members know only a part of the proposal. */
  descriptionHash: z.string().nullable(),
  /** The first calls, each with the start of its data. */
  calls: z.array(call),
  /** The timelock's id for it; null if members know only a part of the proposal. */
  operation: z.string().nullable().default(null),
  /** In seconds since the Unix epoch. Voting power is measured at the start of the vote. */
  startsAt: z.int(),
  endsAt: z.int(),
  /**
   * The new deadline if the vote was extended, otherwise null. A vote is extended if a late decision would leave nobody
   * time to respond.
   */
  extendedTo: z.int().nullable().default(null),
  /** The time from which it can be executed; null if it is not queued. */
  readyAt: z.int().nullable(),
  outcome: z.enum(["executed", "canceled"]).nullable(),
  /**
   * The number of votes that the proposal needs. It is null until the supply or the quorum percentage changes after the
   * vote has started.
   */
  quorum: amount.nullable().default(null),
});
export type Proposal = z.output<typeof proposal>;

const proposed = proposal.pick({ description: true, isCut: true, calls: true });
export type Proposed = z.output<typeof proposed>;

const tally = z.object({
  against: amount,
  for: amount,
  abstain: amount,
  /** How many accounts have voted. */
  voters: z.int().default(0),
});
export type Tally = z.output<typeof tally>;

const vote = z.object({ side: z.enum(sides), weight: amount, reason: z.string() });

/** Keyed by version, the newest last. Also for other services: see `parameters.ts`. */
export const parameterChanges = table(z.object({ name: z.string(), value: z.int() }), {
  key: "dstack-cluster/governance/parameters",
  ...automatic,
});

export const governanceTables = {
  ...onChain,
  parameterChanges,
  /** The one parameter that the protocol itself uses; unset until a vote sets it. */
  suspectAfterMs: value(z.int(), { key: suspectAfterKey, ...automatic }),
  /** The fees on job rewards that votes have set, from the job book's events, newest last. */
  jobFees: table(z.int(), automatic),
  /** The balance of the zero address is the negated total supply. */
  balances: table(amount, automatic),
  stakes: table(stake, automatic),
  stakeTotals: value(stakeTotals, automatic),
  /** Unset for contracts of earlier releases, which distribute rewards immediately. */
  sharing: value(sharing, automatic),
  /**
   * The reward per staked unit on each recent day, in the unit of `earnedPerUnit`. Keyed by days since the Unix epoch.
   */
  earnedByDay: table(amount, automatic),
  proposals: table(proposal, automatic),
  /** The quorum as a share of the supply. */
  quorumPercent: value(z.int(), automatic),
  /**
   * For how many seconds after its vote a proposal can be executed. Unset for contracts of earlier releases, which have
   * no limit.
   */
  expiry: value(z.int(), automatic),
  /** Keyed by proposal: all of its calls, and more of its text. */
  proposed: table(proposed, automatic),
  /** The outcome of the timelock's operations. Anyone can execute them directly, without the governor. */
  operations: table(z.enum(["executed", "canceled"]), automatic),
  /** Keyed by proposal. A separate table, because each vote writes one, and rows of proposals can be large. */
  tallies: table(tally, automatic),
  /** Keyed by proposal, weight and voter (`…/…/0x…`), so that the vote with the least weight sorts first. */
  votes: table(vote, automatic),
};
export type GovernanceTables = Omit<TimerContext<typeof governanceTables, unknown>, "input">;
