/** Pays by transactions, and lists each payment's outcome under its effect's id. */
import { type Mined, service, table, z } from "../../../node/src/framework/service.ts";

const payment = z.object({ to: z.string(), value: z.string(), data: z.string().default("0x") });
const mayGiveUp = z.enum(["nobody", "service", "root"]).default("root");

export const spender = service("spender", { outcomes: table(z.string()) });

type Payment = z.infer<typeof payment>;
type Context = { readonly id: string; transact(outgoing: Payment): Promise<Mined | null> };
type Outcome = { readonly id: string; readonly outcome: string };

async function pay(outgoing: Payment, { id, transact }: Context): Promise<Outcome> {
  return { id, outcome: (await transact(outgoing)) === null ? "given up" : "paid" };
}

function done(context: { outcomes: { set(id: string, row: string): void }; result: Outcome }) {
  context.outcomes.set(context.result.id, context.result.outcome);
}

const effects = {
  nobody: spender.effect("payForSure", payment, pay, done),
  service: spender.effect("payOrGiveUp", payment, { mayGiveUp: "service" }, pay, done),
  root: spender.effect("pay", payment, { mayGiveUp: "root" }, pay, done),
};

spender
  .command("POST /spend", { body: payment.extend({ mayGiveUp }) }, ({ body, run }) =>
    run(effects[body.mayGiveUp], body),
  )
  .command("DELETE /spend/:id", ({ params, giveUp }) => giveUp(params.id))
  .watch("GET /spend", ({ outcomes }) => outcomes);
