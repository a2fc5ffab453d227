/** Sums of all rewards. Anyone can create any number of tokens, so each has a row, and an event changes one. */
import { type QueryContext, type TimerContext, table, value, z } from "../../framework/service.ts";
import { isFinal } from "./lifecycle.ts";
import { type Happening, type Job, kept } from "./schema.ts";

/** Rewards of undecided jobs, those paid to workers, and those returned to creators; in the smallest unit. */
const row = z.object({ escrowed: z.string(), paid: z.string(), refunded: z.string() });
type Row = z.output<typeof row>;

/** Stands for the chain's own coin. */
const coin = `0x${"0".repeat(40)}`;
const shownMax = 100;

export const amounts = {
  /** Keyed by token. */
  amounts: table(row, kept("amounts")),
  /** The first tokens that jobs used. Later ones, however many, cannot hide them. */
  shownTokens: value(z.array(z.string()).max(shownMax), kept("shownTokens")),
};
type Kept = typeof amounts;

export function addUp(
  { amounts, shownTokens }: Pick<TimerContext<Kept, unknown>, keyof Kept>,
  happening: Happening,
  job: Job,
): void {
  const moved = movedBy(happening, job);
  if (job.reward === "0" || moved === null) return;
  const token = job.token ?? coin;
  const before = amounts.get(token);
  const shown = shownTokens.get() ?? [coin];
  if (before === undefined && !shown.includes(token) && shown.length < shownMax)
    shownTokens.set([...shown, token]);
  const after = { ...(before ?? { escrowed: "0", paid: "0", refunded: "0" }) };
  const add = (to: keyof Row, amount: bigint) => {
    after[to] = String(BigInt(after[to]) + amount);
  };
  if (moved.from !== null) add(moved.from, -BigInt(job.reward));
  const returned = job.isHalved && moved.to === "refunded" ? BigInt(job.reward) / 2n : null;
  if (returned !== null) {
    add("refunded", returned);
    add("paid", BigInt(job.reward) - returned);
  } else if (moved.to !== null) {
    add(moved.to, BigInt(job.reward));
  }
  amounts.set(token, after);
}

type Moved = { readonly from: "escrowed" | null; readonly to: keyof Row | null };

function movedBy({ event, to }: Happening, { chain }: Job): Moved | null {
  if (event === "funded") return { from: null, to: "escrowed" };
  if (!isFinal({ status: to })) return null;
  // After a revert, the contract never had the money.
  if (event === "reverted" || chain?.isTakenBack) return { from: "escrowed", to: null };
  return { from: "escrowed", to: to === "confirmed" ? "paid" : "refunded" };
}

/** The sums by outcome and token: for the chain's own coin, and the first other tokens. */
export function amountsOf({
  amounts,
  shownTokens,
}: Pick<QueryContext<Kept, unknown, unknown>, keyof Kept>) {
  const rows = (shownTokens.get() ?? [coin]).flatMap((token) => {
    const amount = amounts.get(token);
    return amount === undefined ? [] : [{ token, amount }];
  });
  const each = (column: keyof Row) =>
    Object.fromEntries(rows.map(({ token, amount }) => [token, amount[column]]));
  return { escrowed: each("escrowed"), paid: each("paid"), refunded: each("refunded") };
}
