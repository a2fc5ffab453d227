/** The design's example: a service that uses every feature. */
import { service, table, z } from "../../../node/src/framework/service.ts";

export type Bank = (input: { readonly to: string; readonly amount: number }, id: string) => void;

export function createAuction(bank: Bank) {
  const auction = service("auction", {
    lots: table(z.object({ closes: z.number(), best: z.number(), by: z.string() })),
  });
  const pay = auction.effect(
    "pay",
    z.object({ to: z.string(), amount: z.number() }),
    async (due, { id }) => bank(due, id),
  );
  const close = auction.timer("close", z.object({ id: z.string() }), (c) => {
    const lot = c.lots.get(c.input.id);
    if (lot !== undefined && lot.by !== "") c.run(pay, { to: lot.by, amount: lot.best });
  });
  return auction
    .command(
      "PUT /lots/:id",
      { body: z.object({ ms: z.int().min(1) }) },
      ({ lots, params, body, now, at, refuse }) => {
        if (lots.has(params.id)) refuse(409, "lot.known");
        lots.set(params.id, { closes: now + body.ms, best: 0, by: "" });
        at(now + body.ms, close, { id: params.id });
      },
    )
    .command(
      "POST /lots/:id/bids",
      { body: z.object({ by: z.string(), amount: z.number() }) },
      (c) => {
        const lot = c.lots.get(c.params.id) ?? c.refuse(404, "lot.unknown");
        if (c.now >= lot.closes || c.body.amount <= lot.best) {
          c.refuse(409, "bid.tooLow", { best: lot.best });
        }
        c.lots.set(c.params.id, { ...lot, best: c.body.amount, by: c.body.by });
        return { best: c.body.amount };
      },
    )
    .query("GET /lots/:id", (c) => c.lots.get(c.params.id) ?? c.refuse(404, "lot.unknown"))
    .watch("GET /lots", (c) => c.lots);
}
