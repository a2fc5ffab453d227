/** A later version of `lots`, from which there is no way back: it renames a field, and adds a timer and an effect. */
import { service, table, z } from "../../../node/src/framework/service.ts";

export const lots = service("lots", { lots: table(z.object({ cents: z.int() })) });

function fail(): never {
  throw new Error("a mistake about row 4711");
}

const close = lots.timer("close", z.null(), fail);
const notify = lots.effect("notify", z.null(), async () => null, fail);

lots.command("PUT /lots/:id", (c) => {
  c.lots.set(c.params.id, { cents: 100 });
  c.at(0, close, null);
  c.run(notify, null);
});
