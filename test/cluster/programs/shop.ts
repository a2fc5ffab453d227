/** A user's service in two versions. The second adds a field that the first cannot read. */
import { service, table, z } from "../../../node/src/framework/service.ts";

const first = z.strictObject({ price: z.int() });
const second = first.extend({ colour: z.string().optional() });
const { SHOP_VERSION } = process.env;

export const shop = service("shop", {
  items: table(SHOP_VERSION === "1" ? first : second),
}).command("PUT /items/:name", { body: second }, ({ items, params, body }) =>
  items.set(params.name, body),
);
