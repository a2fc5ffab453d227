/** The service that `chaos --production` adds to its members. Each order pays one wei to its own receiver. */
import { service, table, z } from "dstack-cluster/service";

export const payouts = service("payouts", {
  payouts: table(z.object({ status: z.enum(["pending", "paid", "not paid"]) })),
});

const pay = payouts.effect(
  "pay",
  z.string(),
  (to, { transact }) => transact({ to, value: "1" }),
  (c) => c.payouts.set(c.input, { status: c.result.succeeded ? "paid" : "not paid" }),
);

payouts.command("PUT /payouts/:to", {}, (c) => {
  const { to } = c.params;
  const known = c.payouts.get(to);
  if (known !== undefined) return known;
  const row = { status: "pending" } as const;
  c.payouts.set(to, row);
  c.run(pay, to);
  return row;
});
