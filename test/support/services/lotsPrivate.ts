/** A version of `lots.ts` that makes the service private. */
import { service, table, z } from "../../../node/src/framework/service.ts";

export const lots = service("lots", { limits: table(z.int(), { private: true }) }).command(
  "PUT /lots/:id",
  (c) => c.limits.set(c.params.id, 1),
);
