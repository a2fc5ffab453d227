/** Feature flags, with compare-and-set. */
import { service, table, z } from "../../framework/service.ts";

const flag = z.object({
  on: z.boolean(),
  /** The share of users that see the flag. */
  percent: z.int().min(0).max(100).default(100),
});

export const flags = service("flags", {
  flags: table(flag.extend({ version: z.int().min(1) }), { guarded: false }),
})
  .watch("GET /flags", ({ flags }) => flags, "all flags, and how they change")
  .query("GET /flags/:name", { about: "one flag" }, ({ flags, params, refuse }) => {
    return flags.get(params.name) ?? refuse(404, "flag.unknown", { name: params.name });
  })
  .command(
    "PUT /flags/:name",
    {
      about: "sets a flag; with `version` only if it still has that one, 0 for none",
      body: flag.extend({ version: z.int().min(0).optional() }).strict(),
    },
    ({ flags, params, body, refuse }) => {
      const version = flags.get(params.name)?.version ?? 0;
      if (body.version !== undefined && body.version !== version) {
        refuse(409, "flag.changed", { name: params.name, version });
      }
      const changed = { on: body.on, percent: body.percent, version: version + 1 };
      flags.set(params.name, changed);
      return changed;
    },
  )
  .command("DELETE /flags/:name", { about: "deletes a flag" }, ({ flags, params, refuse }) => {
    if (!flags.delete(params.name)) refuse(404, "flag.unknown", { name: params.name });
  });
