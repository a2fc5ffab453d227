/**
 * A private service that shows its rows and timers to any caller, so that tests can compare them.
 *
 * A timer's input can be seen only when it runs. So each reminder records its input, and sets itself again. A lost timer
 * ends its chain, and one that runs twice makes `runs` exceed `round`.
 */
import { service, type Timer, table, z } from "../../../node/src/framework/service.ts";

const item = z.object({ id: z.string(), content: z.string() });
const reminder = item.extend({ round: z.int() });

export const locker = service("locker", {
  items: table(item.extend({ runs: z.int() }), { private: true }),
  reminders: table(reminder.extend({ runs: z.int() }), { private: true }),
  settings: table(z.string()),
});

const open = true;
const pageSize = 200;

const remind: Timer<z.infer<typeof reminder>> = locker.timer("remind", reminder, (c) => {
  c.reminders.set(c.input.id, { ...c.input, runs: (c.reminders.get(c.input.id)?.runs ?? 0) + 1 });
  c.at(c.now + 2_000, remind, { ...c.input, round: c.input.round + 1 });
});

locker.command("POST /locker/items", { open, body: item }, (c) => {
  const runs = (c.items.get(c.body.id)?.runs ?? 0) + 1;
  c.items.set(c.body.id, { ...c.body, runs });
  return { runs };
});
locker.command("POST /locker/reminders", { open, body: item }, (c) => {
  c.at(c.now, remind, { ...c.body, round: 1 });
  return {};
});
locker.query("GET /locker/items", { open, query: z.object({ after: z.string() }) }, (c) => {
  const rows = [];
  for (const [, row] of c.items.entries("", c.query.after)) if (rows.push(row) === pageSize) break;
  return rows;
});
locker.query("GET /locker/reminders", { open }, (c) =>
  Array.from(c.reminders.entries(), ([, row]) => row),
);
