/** Has a route of each kind. Only the guess is open by its own declaration. */
import { service, table, z } from "../../../node/src/framework/service.ts";

export const kiosk = service("kiosk", { items: table(z.string()) })
  .watch("GET /items", ({ items }) => items)
  .query("GET /items/all", () => ({ secret: true }))
  .query("GET /items/:id", ({ params }) => params)
  .command("PUT /items/:id", ({ items, params, caller }) => {
    items.set(params.id, "x".repeat(131_072));
    return { caller };
  })
  .command("POST /guess", { open: true }, () => ({ isRight: false }));
