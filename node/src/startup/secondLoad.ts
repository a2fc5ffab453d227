/**
 * Finds defaults and limits that are computed while a service's file loads, such as `.default(randomUUID())`. They look
 * constant within one process. So another process loads the file too, with another clock and no variables.
 */
import { spawnSync } from "node:child_process";
import type { AnyService } from "../framework/anyService.ts";
import {
  clockShiftMs,
  decideOnce,
  listStoredSchemas,
  shiftClock,
} from "../framework/disagreements.ts";
import type { JsonSchema } from "../framework/validation.ts";

export function compareWithSecondLoad(
  url: string,
  services: readonly AnyService[],
): readonly string[] {
  const program = `process.getBuiltinModule("node:module").enableCompileCache();
    (${shiftClock})(${clockShiftMs});
    const exported = Object.values(await import(${JSON.stringify(url)}));
    const stored = exported.filter((each) => each?.fields && each.effects).flatMap(${listStoredSchemas});
    process.getBuiltinModule("node:fs").writeFileSync(3, JSON.stringify((${describeFields})(stored)));
    process.exit();`;
  const load = (env?: NodeJS.ProcessEnv) =>
    spawnSync(process.execPath, ["--input-type=module", "--eval", program], {
      env,
      stdio: ["ignore", "ignore", "ignore", "pipe"],
      timeout: 30_000,
      killSignal: "SIGKILL",
    });
  // A file may need the variables, which a child inherits by default.
  // If it cannot load twice at all, as when it opens a port, there is no evidence against it.
  const bare = load({});
  const { status, output } = bare.status === 0 ? bare : load();
  const second: Record<string, string> = JSON.parse((status === 0 && String(output[3])) || "{}");
  return Object.entries(describeFields(services.flatMap(listStoredSchemas)))
    .filter(([place, description]) => (second[place] ?? description) !== description)
    .map(
      ([place]) =>
        `${place}: a default or limit is computed when the file loads, so members would disagree: ${decideOnce}`,
    );
}

/** Runs in both processes, so it uses nothing else of this file. */
function describeFields(stored: ReturnType<typeof listStoredSchemas>): Record<string, string> {
  const fields: Record<string, string> = {};
  const omitNotes = (key: string, value: unknown) =>
    ["description", "title", "examples"].includes(key) && value?.constructor !== Object
      ? undefined
      : value;
  function add(place: string, separator: string, { properties = {}, ...rest }: JsonSchema): void {
    fields[place] = JSON.stringify(rest, omitNotes);
    for (const [name, inner] of Object.entries(properties))
      add(place + separator + name, ".", inner as JsonSchema);
  }
  for (const { place, schema, upgrade } of stored) {
    try {
      add(place, ", field ", schema.toJSONSchema({ io: "input", unrepresentable: "any" }));
      fields[`${place}, in its upgrade`] = JSON.stringify(upgrade?.({}));
    } catch {
      // What cannot be described cannot be compared.
    }
  }
  return fields;
}
