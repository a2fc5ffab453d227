/** Has a route of each kind. Only the guess is open to strangers by its own declaration. */
import { service, table, z } from "../../../node/src/framework/service.ts";

export const kiosk = service("kiosk", { items: table(z.string()) })
  .query("GET /", () => "welcome")
  .watch("GET /items", ({ items }) => items)
  .query("GET /items/all", () => ({ secret: true }))
  .query("GET /items/:id", ({ params }) => params)
  .command("PUT /items/:id", ({ items, params, caller }) => {
    items.set(params.id, "x".repeat(131_072));
    return { caller };
  })
  .query("GET /me", { signedIn: true }, ({ caller }) => caller)
  .command("POST /jam", () => {
    throw new Error("paper jam");
  })
  .command("POST /guess", { open: true }, () => ({ isRight: false }));
