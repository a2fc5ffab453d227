/** A user's service with a private table, whose code puts a row into every error that it can cause. */
import { hash } from "node:crypto";
import { setShowsErrors } from "../../../node/src/errors.ts";
import { service, table, z } from "../../../node/src/framework/service.ts";

// The simulated nodes that load this file withhold errors, as nodes on real hardware do.
setShowsErrors(false);

export const safe = service("safe", { items: table(z.string(), { private: true }) });

const item = z.strictObject({ id: z.string(), content: z.string() });
const fail = (content: unknown): never => {
  throw new Error(`cannot use ${JSON.stringify(content)}`);
};

const expire = safe.timer("expire", item, (c) => void c.items.delete(c.input.id));
const failingTimer = safe.timer("fail", item, (c) => fail(c.input));
const failingEffect = safe.effect("fail", item, async (input) => fail(input));

safe.command("POST /safe/items", { open: true, body: item }, (c) => {
  c.items.set(c.body.id, c.body.content);
  c.at(c.now + 86_400_000, expire, c.body);
  c.at(c.now, failingTimer, c.body);
  c.run(failingEffect, c.body);
  return c.body;
});
safe.command("POST /safe/failure", { open: true }, (c) => fail([...c.items.entries()]));
safe.query("GET /safe/failure", { open: true }, (c) => fail([...c.items.entries()]));
safe.query("GET /safe/digest", { open: true }, (c) => ({
  count: c.items.size,
  digest: hash("sha256", JSON.stringify([...c.items.entries()])),
}));
