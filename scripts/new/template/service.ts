import { service, table, z } from "dstack-cluster/service";

const note = z.object({ text: z.string().max(500) });

export default service("my-service", { notes: table(note, { private: true }) })
  .watch("GET /notes", ({ notes, caller }) => notes.under(caller), { signedIn: true })
  .command("PUT /notes/:id", { body: note, signedIn: true }, ({ notes, caller, params, body }) => {
    notes.under(caller).set(params.id, body);
  });
