/** Anchored commands under each kind of route. The name is as long as a name can be. */
import { service, table, z } from "../../../node/src/framework/service.ts";

const anchored = { open: true, anchored: 0 };

export const notary = service("notary".padEnd(63, "y"), { deeds: table(z.int()) })
  .command("POST /deeds", anchored, (c) => c.deeds.set(`${c.index}`, 1))
  .command("PUT /deeds/:id", anchored, (c) => c.deeds.set(c.params.id, 1))
  .command("PUT /lenient/:id", { open: true, anchored: 1 }, (c) => c.deeds.set(c.params.id, 1))
  .command("DELETE /deeds/:id", { anchored: 0 }, (c) => c.deeds.delete(c.params.id))
  .query("GET /deeds", { open: true }, (c) => c.deeds.size)
  .raw("POST /through-member", { open: true }, (_request, at) =>
    at.serve(new Request(`${at.endpoint}/deeds`, { method: "POST" })),
  );
