/** Pays by transactions, and lists each payment's outcome under its effect's id. */
import { service, table, z } from "../../../node/src/framework/service.ts";

const payment = z.object({ to: z.string(), value: z.string() });

export const spender = service("spender", { outcomes: table(z.string()) });

const pay = spender.effect(
  "pay",
  payment,
  async (outgoing, { id, transact }) => ({ id, hash: (await transact(outgoing)).hash }),
  ({ outcomes, result }) => outcomes.set(result.id, result.hash),
);

spender
  .command("POST /spend", { body: payment }, ({ body, run }) => run(pay, body))
  .watch("GET /spend", ({ outcomes }) => outcomes);
