/** Compares a PIN before it writes, to test that no private call is lost once it may have run. Hosts can roll it back. */
import { service, table, z } from "../../../node/src/framework/service.ts";

const entry = z.object({ pin: z.string(), secret: z.string() });

export const pinVault = service("pin-vault", {
  secrets: table(entry, { private: true }),
  misses: table(z.int(), { private: true }),
  settings: table(z.string()),
});

const replace = pinVault.timer("replace", entry.extend({ name: z.string() }), (c) => {
  c.secrets.set(c.input.name, c.input);
});

pinVault
  .command("PUT /pins/:name", { open: true, body: entry }, (c) => {
    const { name } = c.params;
    if (c.secrets.has(name)) c.at(c.now + 86_400_000, replace, { name, ...c.body });
    else c.secrets.set(name, c.body);
  })
  .command("POST /pins/:name/open", { open: true, body: z.object({ pin: z.string() }) }, (c) => {
    const stored = c.secrets.get(c.params.name) ?? c.refuse(404, "pin.unknown");
    const missCount = c.misses.get(c.params.name) ?? 0;
    if (missCount >= 3) c.refuse(403, "pin.locked");
    if (c.body.pin === stored.pin) return { secret: stored.secret };
    c.misses.set(c.params.name, missCount + 1);
    return { triesLeft: 2 - missCount };
  })
  .query("GET /missed-pins", (c) => c.misses.size)
  .command("DELETE /pins/:name", (c) => c.secrets.delete(c.params.name));
