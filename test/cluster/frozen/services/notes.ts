/** A user's service. The frozen clusters have rows of it, so its name and its table cannot change. */
import { service, table, z } from "../../../../node/src/framework/service.ts";

const note = z.object({ text: z.string() });

export default service("notes", { notes: table(note) })
  .command("PUT /notes/:id", { body: note }, ({ notes, params, body }) => {
    notes.set(params.id, body);
    return { count: notes.size };
  })
  .query("GET /notes", ({ notes }) => Object.fromEntries(notes.entries()));
