/** A PIN guards a secret. Three wrong guesses lock it for good, whatever root and all hosts do together. */
import { randomUUID } from "node:crypto";
import { service, table, z } from "dstack-cluster/service";

const pin = z.string().regex(/^\d{4}$/);
const vault = z.object({ pin, secret: z.string().max(200) });
const guess = z.object({ pin });

export default service("vault", {
  vaults: table(vault.extend({ triesLeft: z.int() }), { private: true }),
  guesses: table(guess.extend({ name: z.string() }), { private: true }),
})
  .command("PUT /vaults/:name", { body: vault, open: true, anchored: 0 }, (c) => {
    if (c.vaults.has(c.params.name)) c.refuse(409, "vault.exists");
    c.vaults.set(c.params.name, { ...c.body, triesLeft: 3 });
  })
  // First count the guess, without looking at it. The ticket is returned once no host can undo that.
  .command("POST /vaults/:name/guesses", { body: guess, open: true, anchored: 0 }, (c) => {
    const { name } = c.params;
    const row = c.vaults.get(name) ?? c.refuse(404, "vault.unknown");
    if (row.triesLeft === 0) c.refuse(423, "vault.locked");
    const ticket = randomUUID();
    c.vaults.set(name, { ...row, triesLeft: row.triesLeft - 1 });
    c.guesses.set(ticket, { name, pin: c.body.pin });
    return { ticket, triesLeft: row.triesLeft - 1 };
  })
  // Then decide. A ticket stands for one guess, so undoing this step only repeats the same answer.
  .command("POST /tickets", { body: z.object({ ticket: z.uuid() }), open: true }, (c) => {
    const { name, pin } = c.guesses.get(c.body.ticket) ?? c.refuse(404, "ticket.unknown");
    c.guesses.delete(c.body.ticket);
    const row = c.vaults.get(name);
    if (row?.pin !== pin) return { secret: null };
    // The right PIN gets back only its own try, so no ticket makes up for a wrong guess.
    c.vaults.set(name, { ...row, triesLeft: row.triesLeft + 1 });
    return { secret: row.secret };
  });
