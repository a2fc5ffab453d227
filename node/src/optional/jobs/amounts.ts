/**
 * Totals of all rewards. Anyone can create any number of tokens, so each token has its own row, and an event updates
 * only one row.
 */
import { type QueryContext, type TimerContext, table, value, z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { isFinal } from "./lifecycle.ts";
import { type HistoryEntry, type Job, jobsKey } from "./schema.ts";

/**
 * The total rewards that are escrowed for undecided jobs, paid to workers, and refunded to creators, in the token's
 * smallest unit.
 */
const row = z.object({ escrowed: z.string(), paid: z.string(), refunded: z.string() });
type Row = z.output<typeof row>;

/** The zero address stands for the chain's native coin. */
const nativeCoin = `0x${"0".repeat(40)}`;
const shownTokensMax = 100;

export const amounts = {
  /** Keyed by token. */
  amounts: table(row, jobsKey("amounts")),
  /**
   * The first tokens that jobs used, which are the ones shown in statistics. No number of later tokens can displace
   * them.
   */
  shownTokens: value(z.array(z.string()).max(shownTokensMax), jobsKey("shownTokens")),
};
type AmountTables = typeof amounts;

export function updateAmounts(
  { amounts, shownTokens }: Pick<TimerContext<AmountTables, unknown>, keyof AmountTables>,
  entry: HistoryEntry,
  job: Job,
): void {
  const transfer = findTransfer(entry, job);
  if (job.reward === "0" || transfer === null) return;
  const token = job.token ?? nativeCoin;
  const previousSums = amounts.get(token);
  const shown = shownTokens.get() ?? [nativeCoin];
  if (previousSums === undefined && !shown.includes(token) && shown.length < shownTokensMax)
    shownTokens.set([...shown, token]);
  const updatedSums = { ...(previousSums ?? { escrowed: "0", paid: "0", refunded: "0" }) };
  const add = (to: keyof Row, amount: bigint) => {
    updatedSums[to] = String(BigInt(updatedSums[to]) + amount);
  };
  if (transfer.from !== null) add(transfer.from, -BigInt(job.reward));
  const refundedHalf = job.isHalved && transfer.to === "refunded" ? BigInt(job.reward) / 2n : null;
  if (refundedHalf !== null) {
    add("refunded", refundedHalf);
    add("paid", BigInt(job.reward) - refundedHalf);
  } else if (transfer.to !== null) {
    add(transfer.to, BigInt(job.reward));
  }
  amounts.set(token, updatedSums);
}

type Transfer = { readonly from: "escrowed" | null; readonly to: keyof Row | null };

function findTransfer({ event, to }: HistoryEntry, { chain }: Job): Transfer | null {
  if (event === "funded") return { from: null, to: "escrowed" };
  if (!isFinal({ status: to })) return null;
  // After a revert, the contract never had the money. The reward of a voided job is decided elsewhere.
  if (event === "reverted" || event === "voided" || chain?.isTakenBack)
    return { from: "escrowed", to: null };
  return { from: "escrowed", to: to === "confirmed" ? "paid" : "refunded" };
}

/** The sums by outcome and token, for the chain's native coin and the other tokens in `shownTokens`. */
export function readAmounts(
  tables: Pick<QueryContext<AmountTables, unknown, unknown>, keyof AmountTables> & Jobs,
) {
  const revertedFunding = sumRevertedFunding(tables);
  const rows = (tables.shownTokens.get() ?? [nativeCoin]).flatMap((token) => {
    const sums = tables.amounts.get(token);
    if (sums === undefined) return [];
    const escrowed = String(BigInt(sums.escrowed) - (revertedFunding.get(token) ?? 0n));
    return [{ token, amount: { ...sums, escrowed } }];
  });
  const sumsByToken = (column: keyof Row) =>
    Object.fromEntries(rows.map(({ token, amount }) => [token, amount[column]]));
  return {
    escrowed: sumsByToken("escrowed"),
    paid: sumsByToken("paid"),
    refunded: sumsByToken("refunded"),
  };
}

type Jobs = { readonly jobs: Rows<Job>; readonly lookup: Rows<string> };

/**
 * By token: the rewards of undecided jobs whose funding the chain reverted. The stored sums include them until the
 * job ends.
 */
function sumRevertedFunding({ jobs, lookup }: Jobs): ReadonlyMap<string, bigint> {
  const sums = new Map<string, bigint>();
  for (const [, id] of lookup.entries("takenBack/")) {
    const job = jobs.get(id);
    // An index that an earlier release stored may have outdated entries.
    if (job?.chain?.isTakenBack !== true || isFinal(job)) continue;
    const token = job.token ?? nativeCoin;
    sums.set(token, (sums.get(token) ?? 0n) + BigInt(job.reward));
  }
  return sums;
}
