/** Each order starts an effect that always fails. */
import { service, table, z } from "../../../node/src/framework/service.ts";

const order = z.object({ text: z.string() });
const options = { open: true, body: order };

export const deadHook = service("dead-hook", { notes: table(order) });

const notify = deadHook.effect("notify", order, () => Promise.reject(new Error("404")));
const remind = deadHook.timer("remind", order, () => undefined);

deadHook
  .command("POST /orders", options, (c) => c.run(notify, c.body))
  .command("POST /reminders", options, (c) => c.at(c.now + 86_400_000, remind, c.body))
  .command("PUT /order-notes/:name", options, (c) => c.notes.set(c.params.name, c.body));
