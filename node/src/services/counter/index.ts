/**
 * A number that only grows: the shortest example of a service.
 *
 * Only the elected leader runs a command's handler, which runtime/state/executor.ts checks. The other members forward
 * commands to it, and apply the writes that it replicates in consensus/replication/replicate.ts.
 */
import { service, value, z } from "../../framework/service.ts";
import { originalFields } from "./originalFields.ts";

const counterMax = Number.MAX_SAFE_INTEGER;

export const counter = service(
  "counter",
  {
    // The key to which the counter of version 0.1 was migrated.
    total: value(z.int().min(0).max(counterMax), { key: "dstack-cluster/counter", guarded: false }),
  },
  { endsSurely: true, addedFields: originalFields },
)
  .command(
    "POST /increment",
    {
      about: "increments the counter",
      body: z
        .strictObject({
          by: z
            .int()
            .min(1)
            .max(2 ** 31 - 1)
            .default(1),
        })
        .default({ by: 1 }),
    },
    ({ total, body, term, logIndex, leader, refuse }) => {
      const newValue = (total.get() ?? 0) + body.by;
      if (newValue > counterMax)
        refuse(409, "counter.full", { detail: `it holds at most ${counterMax}` });
      total.set(newValue);
      return { value: newValue, term, index: logIndex, leader };
    },
  )
  .query("GET /counter", { about: "the counter's value" }, ({ total, seen }) => ({
    value: total.get() ?? 0,
    ...seen,
  }));
