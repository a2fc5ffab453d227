/** Has a guarded table, and for each parcel a timer and an effect that stay pending for as long as a test wants. */
import { service, type Timer, table, value, z } from "../../../node/src/framework/service.ts";

const parcel = z.object({ timerCount: z.int(), deliveryCount: z.int() });

export const courier = service("courier", {
  parcels: table(parcel),
  isReleased: value(z.boolean()),
});

const timer: Timer<string> = courier.timer("ring", z.string(), (context) => {
  const { parcels, isReleased, input: id } = context;
  const row = parcels.get(id);
  if (isReleased.get() !== true) context.at(context.now + 1_000, timer, id);
  else if (row !== undefined) parcels.set(id, { ...row, timerCount: row.timerCount + 1 });
});

const deliver = courier.effect(
  "deliver",
  z.object({ id: z.string(), url: z.url() }),
  async ({ url }, { id, signal }) => (await fetch(`${url}/${id}`, { signal })).status,
  ({ parcels, input: { id } }) => {
    const row = parcels.get(id);
    if (row !== undefined) parcels.set(id, { ...row, deliveryCount: row.deliveryCount + 1 });
  },
);

courier
  .command("PUT /parcels/:name", { body: z.object({ url: z.url() }) }, (context) => {
    const id = context.params.name;
    context.parcels.set(id, { timerCount: 0, deliveryCount: 0 });
    context.at(context.now, timer, id);
    return { effect: context.run(deliver, { id, url: context.body.url }) };
  })
  .command("POST /parcels/release", ({ isReleased }) => isReleased.set(true))
  .query("GET /parcels", ({ parcels }) => Object.fromEntries(parcels.entries()));
