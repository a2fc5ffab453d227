/**
 * A sealed-bid auction. The highest bidder wins, and pays the second-highest bid.
 *
 * Everyone sees a lot's deadline, when bids arrive, and in the end the winner and the price. Nobody sees who else has
 * bid, or any other amount, not even root. No money moves: a real auction would also ask for a deposit, because
 * otherwise anyone can bid the maximum just to learn the best honest bid.
 *
 * The deadline is only as good as the leader's clock. Its host can make that clock run fast, which closes a lot early
 * and shuts out the last bidders, or slow, which lets late bids in. It cannot get a bid accepted once the result is
 * stored. But an operator who can roll back all members, or restore a backup, can go back to before the result and bid
 * again. If that matters, close lots by the chain's time, and read "What remains" in docs/security/private-state.md.
 */
import { service, table, z } from "dstack-cluster/service";
import { requireSignature, signatureFields } from "dstack-cluster/signed";

/** Hosts see the size of a request, and root sees the size of a row. So all amounts have the same length. */
const amount = z.string().regex(/^\d{15}$/, "expected 15 digits, with leading zeros");

const lot = z.object({
  endsMs: z.number(),
  bidCount: z.int(),
  /** The number of the last recovery before the lot was opened; absent if there was none. */
  recovery: z.int().optional(),
  /** Null until the lot is closed. Without any bid there is no winner, and with only one the price is 0. */
  result: z.object({ winner: z.string().nullable(), price: z.int() }).nullable(),
});

/** `close` reads all bids of a lot, and must finish within the time limit of a command. */
const bidCountMax = 1_000;

export const auction = service("auction", {
  /** Root can read this table, but cannot change it. */
  lots: table(lot),
  /** The id is LOT/ADDRESS. A bidder's only name is that address, so all names have the same length too. */
  bids: table(z.object({ amount, position: z.int() }), { private: true }),
});

const close = auction.timer("close", z.object({ name: z.string() }), ({ input, lots, bids }) => {
  const closing = lots.get(input.name);
  if (closing === undefined) return;
  const prefix = `${input.name}/`;
  const ranking = [...bids.entries(prefix)]
    .map(([id, bid]) => ({ id, amount: Number(bid.amount), position: bid.position }))
    .sort((a, b) => b.amount - a.amount || a.position - b.position);
  const [first, second] = ranking;
  const result = { winner: first?.id.slice(prefix.length) ?? null, price: second?.amount ?? 0 };
  lots.set(input.name, { ...closing, result });
  for (const { id } of ranking) bids.delete(id);
});

auction.command(
  "POST /lots/:name",
  { about: "opens a lot", body: z.strictObject({ seconds: z.int().min(1).max(31_536_000) }) },
  ({ params: { name }, body, lots, now, at, cluster, refuse }) => {
    // With a slash, one lot's bids could lie under the prefix of another.
    if (!/^[a-z0-9-]{1,64}$/.test(name)) {
      refuse(400, "lot.name", { detail: "expected up to 64 lower-case letters, digits and -" });
    }
    if (lots.has(name)) refuse(409, "lot.exists", { detail: "choose another name" });
    const opened = { endsMs: now + body.seconds * 1_000, bidCount: 0, result: null };
    lots.set(name, { ...opened, recovery: cluster.recovery?.number });
    at(opened.endsMs, close, { name });
    return opened;
  },
);

auction.command(
  "POST /lots/:name/bids",
  {
    about: "places a wallet's only bid; of two equal bids, the earlier one wins",
    open: true,
    body: z.strictObject({ amount, ...signatureFields }),
  },
  (context) => {
    const { params, body, lots, bids, now, cluster, refuse } = context;
    // Root can sign in as any user with a password, so only a signature proves who bids. It covers the lot's name too.
    // `authenticateCall` would record the address in the public table of nonces. A bid is final, so it needs no nonce.
    const bidder = requireSignature(context);
    const current = lots.get(params.name) ?? refuse(404, "lot.unknown");
    if (current.result !== null || now >= current.endsMs) refuse(409, "lot.closed");
    // The abandoned cluster may have published the result.
    if (current.recovery !== cluster.recovery?.number) refuse(409, "lot.rolledBack");
    const id = `${params.name}/${bidder}`;
    if (bids.has(id)) refuse(409, "bid.exists", { detail: "this wallet has already bid" });
    if (current.bidCount >= bidCountMax) refuse(409, "lot.full", { bidCountMax });
    const position = current.bidCount + 1;
    bids.set(id, { amount: body.amount, position });
    lots.set(params.name, { ...current, bidCount: position });
    return { position };
  },
);

auction.query(
  "GET /lots/:name",
  { about: "a lot, with its result once it is closed", open: true },
  ({ params, lots, refuse }) => lots.get(params.name) ?? refuse(404, "lot.unknown"),
);
