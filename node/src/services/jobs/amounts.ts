/** Sums of all rewards. Anyone can create any number of tokens, so each has a row, and an event changes one. */
import { type QueryContext, type TimerContext, table, value, z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { isFinal } from "./lifecycle.ts";
import { guardedKey, type HistoryEntry, type Job } from "./schema.ts";

/** Rewards of undecided jobs, those paid to workers, and those returned to creators; in the smallest unit. */
const row = z.object({ escrowed: z.string(), paid: z.string(), refunded: z.string() });
type Row = z.output<typeof row>;

/** Stands for the chain's own coin. */
const coin = `0x${"0".repeat(40)}`;
const shownMax = 100;

export const amounts = {
  /** Keyed by token. */
  amounts: table(row, guardedKey("amounts")),
  /** The first tokens that jobs used. Later ones, however many, cannot hide them. */
  shownTokens: value(z.array(z.string()).max(shownMax), guardedKey("shownTokens")),
};
type AmountTables = typeof amounts;

export function updateAmounts(
  { amounts, shownTokens }: Pick<TimerContext<AmountTables, unknown>, keyof AmountTables>,
  entry: HistoryEntry,
  job: Job,
): void {
  const transfer = findTransfer(entry, job);
  if (job.reward === "0" || transfer === null) return;
  const token = job.token ?? coin;
  const before = amounts.get(token);
  const shown = shownTokens.get() ?? [coin];
  if (before === undefined && !shown.includes(token) && shown.length < shownMax)
    shownTokens.set([...shown, token]);
  const after = { ...(before ?? { escrowed: "0", paid: "0", refunded: "0" }) };
  const add = (to: keyof Row, amount: bigint) => {
    after[to] = String(BigInt(after[to]) + amount);
  };
  if (transfer.from !== null) add(transfer.from, -BigInt(job.reward));
  const returned = job.isHalved && transfer.to === "refunded" ? BigInt(job.reward) / 2n : null;
  if (returned !== null) {
    add("refunded", returned);
    add("paid", BigInt(job.reward) - returned);
  } else if (transfer.to !== null) {
    add(transfer.to, BigInt(job.reward));
  }
  amounts.set(token, after);
}

type Transfer = { readonly from: "escrowed" | null; readonly to: keyof Row | null };

function findTransfer({ event, to }: HistoryEntry, { chain }: Job): Transfer | null {
  if (event === "funded") return { from: null, to: "escrowed" };
  if (!isFinal({ status: to })) return null;
  // After a revert, the contract never had the money.
  if (event === "reverted" || chain?.isTakenBack) return { from: "escrowed", to: null };
  return { from: "escrowed", to: to === "confirmed" ? "paid" : "refunded" };
}

/** The sums by outcome and token: for the chain's own coin, and the first other tokens. */
export function readAmounts(
  c: Pick<QueryContext<AmountTables, unknown, unknown>, keyof AmountTables> & Jobs,
) {
  const missing = sumRevertedFunding(c);
  const rows = (c.shownTokens.get() ?? [coin]).flatMap((token) => {
    const sums = c.amounts.get(token);
    if (sums === undefined) return [];
    const escrowed = String(BigInt(sums.escrowed) - (missing.get(token) ?? 0n));
    return [{ token, amount: { ...sums, escrowed } }];
  });
  const each = (column: keyof Row) =>
    Object.fromEntries(rows.map(({ token, amount }) => [token, amount[column]]));
  return { escrowed: each("escrowed"), paid: each("paid"), refunded: each("refunded") };
}

type Jobs = { readonly jobs: Rows<Job>; readonly lookup: Rows<string> };

/**
 * By token: the rewards of undecided jobs whose funding the chain reverted. The stored sums include them until the
 * job ends, as members of earlier releases expect.
 */
function sumRevertedFunding({ jobs, lookup }: Jobs): ReadonlyMap<string, bigint> {
  const sums = new Map<string, bigint>();
  for (const [, id] of lookup.entries("takenBack/")) {
    const job = jobs.get(id);
    // A leader of an earlier release does not update this index.
    if (job?.chain?.isTakenBack !== true || isFinal(job)) continue;
    const token = job.token ?? coin;
    sums.set(token, (sums.get(token) ?? 0n) + BigInt(job.reward));
  }
  return sums;
}
