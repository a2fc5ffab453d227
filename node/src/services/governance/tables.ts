/**
 * The governance data that members store, all from events of the cluster's contracts. Amounts are whole numbers as
 * text, in the token's smallest unit or in wei.
 */

import { type TimerContext, table, value, z } from "../../framework/service.ts";
import { suspectAfterKey } from "../../stateMachine/suspicionTimeout.ts";
import { onChain } from "../events/handlers.ts";

const amount = z.string();
const guarded = { guarded: true } as const;

const stake = z.object({
  /** The part that votes and earns. */
  staked: amount,
  /** The part that is being withdrawn. It can still be slashed. */
  cooling: amount,
  /** Its own votes, and those delegated to it. */
  votes: amount,
  /** Rewards that it was paid, in wei. */
  claimed: amount,
  /** The reward that its stake would have earned before it was staked, in the unit of `earnedPerUnit`. */
  notEarned: amount,
});
export type Stake = z.output<typeof stake>;

const stakeTotals = z.object({
  staked: amount,
  cooling: amount,
  slashed: amount,
  /** Rewards in wei that were shared among stakes, and those that were paid out. */
  paidIn: amount,
  claimed: amount,
  /** The total reward of a unit that was staked from the beginning, in 10^-36 wei. */
  earnedPerUnit: amount,
});
export type StakeTotals = z.output<typeof stakeTotals>;

/** How rewards are shared from a moment on. */
export const sharing = z.object({
  /** All that is shared in a second, in 10^-36 wei. */
  perSecond: amount,
  /** That moment, in seconds since the Unix epoch. */
  since: z.coerce.number(),
  /** For so many seconds. */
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
  /** The start of its text, without the `#proposer=` at the end, which `proposer` has. */
  description: z.string(),
  /** Whether the text or the calls were cut. */
  isCut: z.boolean(),
  /** The argument for `queue` and `execute`; null if members know only a part of the proposal. */
  descriptionHash: z.string().nullable(),
  /** The first calls, each with the start of its data. */
  calls: z.array(call),
  /** The timelock's id for it; null if members know only a part of the proposal. */
  operation: z.string().nullable().default(null),
  /** In seconds since the Unix epoch. Stakes count as they are when the vote starts. */
  startsAt: z.int(),
  endsAt: z.int(),
  /** The new end if the vote was extended: a late decision would leave nobody time to answer. Otherwise null. */
  extendedTo: z.int().nullable().default(null),
  /** The time from which it can be executed; null if it is not queued. */
  readyAt: z.int().nullable(),
  outcome: z.enum(["executed", "canceled"]).nullable(),
  /** The votes that it needs. It is stored once a vote that begins now may need another number. */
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
  ...guarded,
});

export const governanceTables = {
  ...onChain,
  parameterChanges,
  /** The one parameter that the protocol itself uses; unset until a vote sets it. */
  suspectAfterMs: value(z.int(), { key: suspectAfterKey, ...guarded }),
  /** The share of jobs' rewards that votes have set as a fee, from the job book's events; the newest last. */
  jobFees: table(z.int(), guarded),
  /** The zero address has the negated supply. */
  balances: table(amount, guarded),
  stakes: table(stake, guarded),
  stakeTotals: value(stakeTotals, guarded),
  /** Unset for contracts of earlier releases, which share rewards at once. */
  sharing: value(sharing, guarded),
  /** Keyed by day since the Unix epoch: the reward of one unit then, like `earnedPerUnit`. Only for recent days. */
  earnedByDay: table(amount, guarded),
  proposals: table(proposal, guarded),
  /** The quorum as a share of the supply. */
  quorumPercent: value(z.int(), guarded),
  /** Seconds after its vote in which a proposal can be executed; unset for contracts of earlier releases: no limit. */
  expiry: value(z.int(), guarded),
  /** Keyed by proposal: all of its calls, and more of its text. */
  proposed: table(proposed, guarded),
  /** The outcome of the timelock's operations. Anyone can execute them directly, without the governor. */
  operations: table(z.enum(["executed", "canceled"]), guarded),
  /** Keyed by proposal. A separate table, because each vote writes one, and rows of proposals can be large. */
  tallies: table(tally, guarded),
  /** Keyed by proposal, weight and voter, `…/…/0x…`, so that the lightest comes first. */
  votes: table(vote, guarded),
};
export type GovernanceTables = Omit<TimerContext<typeof governanceTables, unknown>, "input">;
