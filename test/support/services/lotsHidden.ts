/** A version of `lots.ts` whose table has become private. */
import { service, table, z } from "../../../node/src/framework/service.ts";

export const lots = service("lots", {
  lots: table(z.object({ price: z.int() }), { private: true }),
})
  .command("PUT /lots/:id", (c) => c.lots.set(c.params.id, { price: 1 }))
  .watch("GET /lots", (c) => c.lots);
