/** Keeps a secret in a private row, a timer and a response, and erases it on request. */
import { service, table, z } from "../../../node/src/framework/service.ts";

const open = true;
const note = z.strictObject({ text: z.string() });

export const shredder = service("shredder", {
  notes: table(note.extend({ timer: z.string() }), { private: true }),
});

const remind = shredder.timer("remind", note, () => undefined);

shredder
  .command("POST /notes/:id", { open, body: note }, (c) => {
    c.notes.set(c.params.id, { ...c.body, timer: c.at(c.now + 86_400_000, remind, c.body) });
    return c.body;
  })
  .command("POST /notes/:id/shred", { open }, (c) => {
    const found = c.notes.get(c.params.id);
    c.cancel(found?.timer ?? "");
    c.notes.delete(c.params.id);
    c.eraseHistory();
    return { text: found?.text ?? null };
  });
