/** Has a table with default options, an unguarded one, one that anyone can prove, and one among the clients' keys. */
import { service, table, z } from "../../../node/src/framework/service.ts";

export const club = service("club", {
  members: table(z.int()),
  notes: table(z.int(), { guarded: false }),
  scores: table(z.int(), { provable: true }),
  debts: table(z.int(), { key: "shop/debts" }),
})
  .command("PUT /club/debts/:id", ({ debts, params }) => debts.set(params.id, 1))
  .command("PUT /club/members/:id", ({ members, params }) => members.set(params.id, 1))
  .proof("GET /club/scores/:id/proof", "scores")
  .query("GET /club/size", ({ members }) => members.size)
  .command("PUT /club/scores/:id", { open: true }, ({ scores, params }) =>
    scores.set(params.id, 1),
  );
