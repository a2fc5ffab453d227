/** Has a private table, and pays from its wallet. */
import { service, table, z } from "../../../node/src/framework/service.ts";

const payment = z.object({ to: z.string(), value: z.string() });
const named = z.object({ name: z.string() });

export const treasury = service("treasury", { entries: table(z.string(), { private: true }) });

const pay = treasury.effect(
  "pay",
  payment,
  async (outgoing, { transact }) => (await transact(outgoing)).hash,
  ({ entries, result }) => entries.set("payment", result),
);
const open = treasury.effect(
  "open",
  z.null(),
  (_, { wallet }) => wallet(),
  ({ entries, result }) => entries.set("wallet", result),
);

treasury
  .command("POST /treasury/open", { open: true, body: z.object({}) }, ({ run }) => ({
    id: run(open, null),
  }))
  .command("POST /treasury/pay", { open: true, body: payment }, ({ body, run }) => ({
    id: run(pay, body),
  }))
  .command(
    "POST /treasury/write",
    { open: true, body: named.extend({ value: z.string() }) },
    ({ body, entries }) => {
      entries.set(body.name, body.value);
      return body;
    },
  )
  .command("POST /treasury/read", { open: true, body: named }, ({ body, entries }) => ({
    value: entries.get(body.name) ?? null,
  }));
