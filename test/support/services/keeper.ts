/** Has everything that a rotation of the KMS root could lose: data, secrets, sealed variables and a wallet. */
import { service, value, z } from "../../../node/src/framework/service.ts";
import { tryOpenEnv } from "../../../node/src/services/sealedEnv.ts";

export const keeper = service("keeper", {
  sealed: value(z.string()),
  wallet: value(z.string()),
  paid: value(z.int()),
});

const open = true;
const payment = z.object({ to: z.string(), value: z.string() });
const pay = keeper.effect(
  "pay",
  payment,
  async (outgoing, { transact }) => (await transact(outgoing)).hash,
  ({ paid }) => paid.set((paid.get() ?? 0) + 1),
);
const publishWallet = keeper.effect(
  "publishWallet",
  z.null(),
  (_, { wallet }) => wallet(),
  ({ wallet, result }) => wallet.set(result),
);

keeper
  .command("POST /keeper/sealed", { open, body: z.object({ sealed: z.string() }) }, (context) =>
    context.sealed.set(context.body.sealed),
  )
  .command("POST /keeper/wallet", { open, body: z.object({}) }, ({ run }) =>
    run(publishWallet, null),
  )
  .command("POST /keeper/pay", { open, body: payment }, ({ body, run }) => run(pay, body))
  .query("GET /keeper", { open }, ({ wallet, paid }) => ({
    wallet: wallet.get() ?? null,
    paid: paid.get() ?? 0,
  }))
  .raw("GET /keeper/secrets/:name", { open }, async ({ params }, { secret, formerSecrets }) =>
    Response.json({ secret: await secret(params.name), former: await formerSecrets(params.name) }),
  )
  .raw("GET /keeper/env", { open }, async (_request, context) => {
    await context.catchUp();
    const owner = { ...context.chain, service: "jobs", owner: "keeper" } as const;
    const sealed = context.read((tables) => tables.sealed.get()) ?? "";
    return Response.json(await tryOpenEnv(context, sealed, owner));
  });
