/** Anchored bids, a timer by the chain's time, a payment, and a result that a contract can read. */
import { service, table, z } from "../../../node/src/framework/service.ts";
import { createWallet } from "../../../node/src/tee/own/wallet.ts";

const lot = z.object({ endsMs: z.int(), seller: z.string() });
const open = true;

const house = service("lots", {
  lots: table(lot),
  bids: table(z.int(), { private: true }),
  prices: table(z.string(), { provable: true }),
  finished: table(z.boolean()),
});

const pay = house.effect(
  "pay",
  z.object({ id: z.string(), to: z.string(), value: z.string() }),
  async ({ to, value }, { transact }) => value === "0" || (await transact({ to, value })).succeeded,
  (c) => c.finished.set(c.input.id, c.result),
);

const close = house.timer("close", z.string(), (c) => {
  const price = Math.max(0, ...[...c.bids.under(c.input).entries()].map(([, amount]) => amount));
  c.prices.set(c.input, `0x${price.toString(16).padStart(64, "0")}`);
  c.run(pay, { id: c.input, to: c.lots.get(c.input)?.seller ?? "", value: String(price) });
});

export const lots = house
  .command("PUT /lots/:id", { open, body: lot }, (c) => {
    c.lots.set(c.params.id, c.body);
    c.at(c.body.endsMs, close, c.params.id, { clock: "chain" });
  })
  .command("POST /lots/:id/bids", { open, body: z.int(), anchored: 0 }, (c) => {
    if (c.chainNow() >= (c.lots.get(c.params.id)?.endsMs ?? 0)) c.refuse(409, "lot.closed");
    c.bids.under(c.params.id).set(String(c.index), c.body);
    return c.bids.under(c.params.id).size;
  })
  .command("POST /draws/:id", { open, anchored: 0 }, (c) => {
    c.run(pay, { id: c.params.id, to: "", value: "0" });
  })
  .query("GET /lots/:id", { open }, (c) => ({
    isClosed: c.prices.has(c.params.id),
    isFinished: c.finished.has(c.params.id),
  }))
  .proof("GET /lots/:id/proof", "prices")
  .raw("GET /lots-wallet", { open }, async (_, at) =>
    Response.json(createWallet(Buffer.from(await at.secret("wallet"), "hex")).address),
  );
