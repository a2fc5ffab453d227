/** The first version of a service. Its rows have `price`, and some of its routes always throw. */
import { service, table, z } from "../../../node/src/framework/service.ts";

function fail(): never {
  throw new Error("a mistake about row 4711");
}

export const lots = service("lots", { lots: table(z.object({ price: z.int() })) })
  .command("PUT /lots/:id", (c) => c.lots.set(c.params.id, { price: 1 }))
  .query("GET /lots/:id", (c) => c.lots.get(c.params.id) ?? c.refuse(404, "lot.unknown"))
  .watch("GET /lots", (c) => c.lots)
  .command("POST /mistakes/command", { open: true }, fail)
  .command("POST /mistakes/precheck", { precheck: fail }, () => undefined)
  .raw("GET /mistakes/raw", { open: true }, fail);
