/**
 * Finds the declarations that let two reads of one stored row differ, and the types that can never be stored.
 *
 * Each member parses a row at each read, so a schema must be a pure function of the row. That cannot be proved. So this
 * file looks for evidence: it runs each default and rule several times under different clocks, and reads their source.
 */
import { performance } from "node:perf_hooks";
import { z } from "zod";
import type { AnyService } from "./anyService.ts";
import { isTransform, listInnerSchemas } from "./builder.ts";

type Schema = z.core.$ZodType;

/** @param triesRules whether rules and `upgrade` may be called with made-up values. Defaults always run. */
export function findDisagreements(service: AnyService, triesRules: boolean): readonly string[] {
  const problems: string[] = [];
  const seen = new Set<Schema | null | undefined>([null, undefined]);
  function visit(place: string, path: readonly string[], schema: Schema): void {
    if (seen.has(schema)) return;
    seen.add(schema);
    const { def } = (schema as z.core.$ZodTypes)._zod;
    const names = def.type === "object" ? Object.keys(def.shape) : [];
    const parts = def.type === "pipe" ? [def.in, def.out] : listInnerSchemas(schema);
    // After a coercion, the rest of a pipe no longer sees JSON.
    if (def.type === "pipe" && "coerce" in def.in._zod.def) parts.pop();
    const knownCount = problems.length;
    for (const [index, part] of parts.entries())
      visit(place, [...path, ...names.slice(index, index + 1)], part as Schema);
    // A problem of a part would show again in the whole.
    const problem = problems.length > knownCount ? null : findProblem(schema, triesRules);
    const field = path.length === 0 ? "" : `, field ${path.join(".")}`;
    if (problem !== null) problems.push(`${place}${field}: ${problem}`);
  }
  for (const { place, schema, upgrade } of listStoredSchemas(service)) {
    visit(place, [], schema);
    if (upgrade === undefined) continue;
    const rows = triesRules ? listSamples(schema) : [];
    if (
      namesImpureSource(upgrade) ||
      rows.some((row) => varies(() => upgrade(structuredClone(row))))
    )
      problems.push(`${place}: its upgrade ${isImpure}: ${decideOnce}`);
  }
  return problems;
}

const isImpure =
  "depends on more than the stored row, such as the clock or chance, so members would disagree";
export const decideOnce =
  "use a fixed value such as null, and compute the real one in the command that writes the row";

/** Also runs in another process, so it uses nothing else of this file. */
export function listStoredSchemas({ name, fields, timers, effects }: AnyService) {
  const describe = (
    kind: string,
    id: string,
    schema: z.ZodType,
    upgrade?: (row: unknown) => unknown,
  ) => ({ place: `${name}: the ${kind} ${id}`, schema, upgrade });
  return [
    ...Object.entries(fields).map(([id, { kind, schema, options }]) =>
      describe(kind, id, schema, options.upgrade),
    ),
    ...[...timers].map(([id, { schema }]) => describe("timer", id, schema)),
    ...[...effects].map(([id, { schema }]) => describe("effect", id, schema)),
  ];
}

const replacements: Readonly<Record<string, string>> = {
  date: "milliseconds in z.int(), or z.iso.datetime()",
  bigint: "its digits in z.string()",
  map: "z.record()",
  set: "z.array()",
  nan: "z.null()",
};
const otherUnstorableTypes = ["symbol", "function", "promise", "file"];

function findProblem(schema: Schema, triesRules: boolean): string | null {
  const { def, bag } = (schema as z.core.$ZodTypes)._zod;
  const isBigint = def.type === "literal" && def.values.some((each) => typeof each === "bigint");
  const type = isBigint ? "bigint" : def.type;
  const isRevived = "coerce" in def && (type === "date" || "toJSON" in BigInt.prototype);
  const { Class = Object } = bag as { Class?: { name: string } };
  const isInstance = Class !== Object && Class !== Array;
  if ((type in replacements && !isRevived) || otherUnstorableTypes.includes(type) || isInstance)
    return `a ${isInstance ? Class.name : type} can never be stored, because rows are JSON: use ${replacements[type] ?? "plain data, and z.base64() for bytes"}`;
  if (isTransform(schema) || type === "success")
    return "its schema transforms values, and would do so again on every read: transform them in the command";

  const parse = (input: unknown) => {
    const { data, error } = z.safeParse(schema, structuredClone(input));
    return [data, error?.issues.length];
  };
  if (def.type === "default" || def.type === "prefault" || def.type === "catch") {
    const fallback = () =>
      def.type === "catch"
        ? def.catchValue({ issues: [], error: { issues: [] } } as never)
        : def.defaultValue;
    if (hasCurrentTime(describeOutcome(fallback)) || varies(fallback))
      return `its ${def.type} ${isImpure}: ${decideOnce}`;
  }
  // A format such as z.stringFormat() is its own check.
  const checks = [def, ...(def.checks ?? []).map((check) => check._zod.def)] as Check[];
  const rules = checks.filter(
    ({ check, fn, tx }) => check === "custom" || (fn ?? tx) !== undefined,
  );
  if (rules.some(({ fn }) => fn?.constructor.name === "AsyncFunction"))
    return "its rule is asynchronous, so no row can ever be stored: move the rule to a precheck";
  if (rules.some(({ pattern }) => pattern?.global || pattern?.sticky))
    return "its pattern remembers the last match, so reads would differ: remove the flags g and y";
  const samples = triesRules && rules.length > 0 ? listSamples(schema) : [];
  if (
    rules.some(({ fn, tx }) => namesImpureSource(fn ?? tx)) ||
    samples.some((sample) => varies(() => parse(sample)))
  )
    return `its rule ${isImpure}: apply the rule in the command, or in the schema of its body`;
  const changesAgain = (sample: unknown) => {
    const [once] = parse(sample);
    const [twice = once] = once === undefined ? [] : parse(once);
    return JSON.stringify(once) !== JSON.stringify(twice);
  };
  return rules.some(({ tx }) => tx !== undefined) &&
    samples.some((sample) => describeOutcome(() => changesAgain(sample)) === "true")
    ? "its overwrite would change the value again on every read: change the value in the command"
    : null;
}

type Check = { check?: string; fn?: object; tx?: object; pattern?: RegExp };

/** As a year, as seconds and as milliseconds, 2000 lies between the clocks of `varies`. */
const scalars = [2_000, 1, "2000-01-01T00:00:00Z", "2000-01-01", "a", "A", "1", true, null];

/** Values for a schema's rules. An object's fields are valid where possible, because zod otherwise skips its rules. */
function listSamples(schema: Schema, depth = 0): readonly unknown[] {
  const { def, values = [] } = (schema as z.core.$ZodTypes)._zod;
  const inner = depth > 3 ? [] : listInnerSchemas(schema).filter((part) => part != null);
  const picks = inner.map((part) =>
    listSamples(part, depth + 1).find(
      (sample) => describeOutcome(() => z.safeParse(part, sample).success) === "true",
    ),
  );
  const names = def.type === "object" ? Object.keys(def.shape) : [];
  const object = Object.fromEntries(names.map((name, index) => [name, picks[index]]));
  return [...values, ...scalars, object, picks, ...picks, {}, []];
}

/** Ignores comments and quoted text. */
function namesImpureSource(code: object | undefined): boolean {
  const source = String(code).replaceAll(/\/\/.*|\/\*[\s\S]*?\*\/|"[^"\n]*"|'[^'\n]*'/g, "0");
  return /\b(Date\.now|new Date\(\)|Math\.random|process\.env|random(UUID|Bytes|Int)\b)/.test(
    source,
  );
}

/** Whether the JSON has a time of this process's life, as `.default(Date.now())` has. */
function hasCurrentTime(json: string): boolean {
  const isCurrent = (ms: number) =>
    ms > performance.timeOrigin - 1_000 && ms < performance.timeOrigin + performance.now() + 1_000;
  const words = json.match(/\d{4}-\d\d-\d\dT[\d:.]+Z|\d{10,13}/g) ?? [];
  return words.some((word) =>
    [Number(word), Number(word) * 1_000, Date.parse(word)].some(isCurrent),
  );
}

/** About 127 years, and not a whole number of days, hours or minutes. */
export const clockShiftMs = 4_000_000_000_000;

/** A coin toss passes this with a chance of one in a billion. */
function varies(run: () => unknown): boolean {
  const first = describeOutcome(run);
  return [clockShiftMs, -clockShiftMs].some((shiftMs) => {
    const restore = shiftClock(shiftMs);
    const differs = Array.from({ length: 15 }).some(() => describeOutcome(run) !== first);
    restore();
    return differs;
  });
}

function describeOutcome(run: () => unknown): string {
  try {
    return JSON.stringify(run()) ?? "nothing";
  } catch {
    return "an exception";
  }
}

/** Also runs in another process. @returns a function that restores the clock, also for code that has kept this `Date` */
export function shiftClock(shiftMs: number): () => void {
  const RealDate = Date;
  const now = () => RealDate.now() + (Date === RealDate ? 0 : shiftMs);
  globalThis.Date = new Proxy(RealDate, {
    get: (target, name) => (name === "now" ? now : Reflect.get(target, name)),
    construct: (target, args, subclass) =>
      Reflect.construct(target, args.length > 0 ? args : [now()], subclass),
  });
  return () => {
    globalThis.Date = RealDate;
  };
}
