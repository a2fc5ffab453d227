/**
 * Finds defaults and limits that are computed while a service's file loads, such as `.default(randomUUID())`. They look
 * constant within one process. So another process loads the file too, with another clock, time zone, host name and variables.
 */
import { spawnSync } from "node:child_process";
import type { z } from "zod";
import type { AnyService } from "../framework/anyService.ts";
import {
  clockShiftMs,
  decideOnce,
  describeOutcome,
  listStoredSchemas,
  listUpgradeRuns,
  shiftClock,
} from "../framework/disagreements.ts";
import type { JsonSchema } from "../framework/validation.ts";

export function compareWithSecondLoad(
  url: string,
  services: readonly AnyService[],
): readonly string[] {
  const program = `process.getBuiltinModule("node:module").enableCompileCache();
    (${shiftClock})(${clockShiftMs});
    process.getBuiltinModule("node:os").hostname = () => "localhost.";
    process.env.TZ = "Pacific/Marquesas";
    if (process.permission) process.env = new Proxy({}, { get: (empty, name) => empty[name] ?? "0" });
    const exported = Object.values(await import(${JSON.stringify(url)}));
    const stored = exported.filter((each) => each?.fields && each.effects).flatMap(${listStoredSchemas});
    process.getBuiltinModule("node:fs").writeFileSync(3, JSON.stringify((${describeFields})(stored, ${listUpgradeRuns}, ${describeOutcome})));
    process.exit();`;
  const load = (env?: NodeJS.ProcessEnv, ...flags: string[]) =>
    spawnSync(process.execPath, [...flags, "--input-type=module", "--eval", program], {
      env,
      stdio: ["ignore", "ignore", "ignore", "pipe"],
      timeout: 30_000,
      killSignal: "SIGKILL",
    });
  // First every variable is "0", which names no other host and no port. It may name a file, so nothing may be written.
  let result = load({}, "--permission", "--allow-fs-read=*");
  // A file may need its variables unset, or the real ones, which a child inherits by default.
  // If it cannot load twice at all, as when it opens a port, there is no evidence against it.
  for (const env of [{}, undefined]) if (result.status !== 0) result = load(env);
  const { status, output } = result;
  const second: Record<string, string> = JSON.parse((status === 0 && String(output[3])) || "{}");
  const first = describeFields(
    services.flatMap(listStoredSchemas),
    listUpgradeRuns,
    describeOutcome,
  );
  return Object.entries(first)
    .filter(([place, description]) => (second[place] ?? description) !== description)
    .map(
      ([place]) =>
        `${place}: a default or limit is computed when the file loads, or depends on the machine or its time zone, so members would disagree: ${decideOnce}`,
    );
}

/** Runs in both processes, so it uses nothing else of this file. */
function describeFields(
  stored: ReturnType<typeof listStoredSchemas>,
  listRuns: typeof listUpgradeRuns,
  describe: typeof describeOutcome,
): Record<string, string> {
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
  // JSON Schema has no words for the limits of a date.
  const override: z.core.ToJSONSchemaParams["override"] = ({ zodSchema: { _zod }, jsonSchema }) => {
    if (_zod.def.type === "date")
      jsonSchema.const = JSON.stringify(
        _zod.def.checks?.map((check) => Reflect.get(check._zod.def, "value")),
      );
  };
  // An upgrade may cut a made-up date into nonsense, which would be parsed as local time.
  const RealDate = Date;
  const iso = /^\d{4}-\d\d-\d\d([T ]\d\d:[\d:.]+(Z|[+-]\d\d:\d\d)?)?$/;
  const clean = (each: unknown) => (typeof each === "string" && !iso.test(each) ? 0 : each);
  const StrictDate = new Proxy(RealDate, {
    get: (target, name) =>
      name === "parse"
        ? (text: unknown) => +new RealDate(clean(`${text}`) as string)
        : Reflect.get(target, name),
    construct: (target, args) => Reflect.construct(target, args.map(clean)),
  });
  for (const { place, schema, upgrade } of stored) {
    globalThis.Date = StrictDate;
    if (upgrade)
      fields[`${place}, in its upgrade`] = listRuns(schema, upgrade).map(describe).join();
    globalThis.Date = RealDate;
    try {
      add(
        place,
        ", field ",
        schema.toJSONSchema({ io: "input", unrepresentable: "any", override }),
      );
    } catch {
      // A schema or an upgrade that throws here is left out of the comparison.
    }
  }
  return fields;
}
