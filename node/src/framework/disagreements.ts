/**
 * Finds the declarations that let two reads of one stored row differ, and the types that can never be stored.
 *
 * Each member parses a row at each read, so a schema must be a pure function of the row. That cannot be proved. So this
 * file looks for evidence: it runs each default and rule several times under different clocks, and reads their source.
 * It cannot see a rule that uses the time zone or a value computed at load time, code that no made-up value reaches, an
 * unset variable for which `0` gives the same result, or a `z.custom` that no JSON can pass.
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
    const rows = triesRules && problems.length === 0 ? listSamples(schema) : [];
    const runs = rows.map((row) => () => upgrade(structuredClone(row)));
    if (triesRules) runs.push(...listUpgradeRuns(schema, upgrade));
    if (namesImpureSource(upgrade) || runs.some(variesWithAnyText))
      problems.push(`${place}: its upgrade ${isImpure}: ${decideOnce}`);
  }
  return problems;
}

const isImpure =
  "depends on more than the stored row, such as the clock, chance or a pattern with the flag g, so members would disagree";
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

/** Calls `upgrade` with rows of any older shape: they have every field, or all but one. Also runs in another process. */
export function listUpgradeRuns(schema: Schema, upgrade: (row: unknown) => unknown) {
  const [text, number] = ["2000-01-01", 2_000];
  /** Acts as a string, a number, a list and an object. It ends a loop that would read it forever. */
  function createAnything(readsLeft = 1_000): unknown {
    const anything: unknown = new Proxy(() => {}, {
      get(_, name) {
        if (readsLeft-- < 0) throw new Error("the made-up row was read too often");
        if (name === Symbol.toPrimitive)
          return (hint: string) => (hint === "number" ? number : text);
        return name === Symbol.iterator ? () => [anything].values() : anything;
      },
      apply: (_, __, [each]) =>
        typeof each === "function" && each !== anything ? [each(anything)] : anything,
    });
    return anything;
  }
  const createRow = (field: unknown, missing: string) => {
    const has = (_: object, name: string | symbol) => name !== missing;
    return new Proxy({}, { has, get: (_, name) => (name === missing ? undefined : field) });
  };
  const names = ["", ...Object.keys((schema as z.ZodObject).shape ?? {})];
  return [() => text, () => number, () => createAnything(), () => undefined].flatMap((create) => [
    () => upgrade(create()),
    ...names.map((missing) => () => upgrade(createRow(create(), missing))),
  ]);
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
  const source = def.type === "custom" ? String(def.fn) : "";
  const [, , tested = "Object"] =
    /^\(?(\w+)[\s)]*=>\s*\1 instanceof (\w+)\s*(&&[^|?]*)?$/.exec(source) ?? [];
  const className = (bag as { Class?: { name: string } }).Class?.name ?? tested;
  const isInstance = className !== "Object" && className !== "Array";
  if ((type in replacements && !isRevived) || otherUnstorableTypes.includes(type) || isInstance)
    return `a ${isInstance ? className : type} can never be stored, because rows are JSON: use ${replacements[isInstance ? className.toLowerCase() : type] ?? "plain data, and z.base64() for bytes"}`;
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
  const rules = ([schema, ...(def.checks ?? [])] as Rule[])
    .map((rule) => rule._zod)
    .filter(({ def: { check, fn, tx } }) => check === "custom" || (fn ?? tx) !== undefined);
  const functions = rules.map(({ def: { fn, tx }, check }) => fn ?? tx ?? check);
  const samples = triesRules && rules.length > 0 ? listSamples(schema) : [];
  const runs = rules.flatMap((rule) =>
    samples.map((sample) => () => runRule(schema, rule, sample)),
  );
  if (
    functions.some((each) => each.constructor.name === "AsyncFunction") ||
    runs.some((run) => describeOutcome(run) === '"a promise"')
  )
    return "its rule is asynchronous, so no row can ever be stored: move the rule to a precheck";
  if (rules.some(({ def: { pattern } }) => pattern?.global || pattern?.sticky))
    return "its pattern remembers the last match, so reads would differ: remove the flags g and y";
  if (functions.some(namesImpureSource) || runs.some(variesWithAnyText))
    return `its rule ${isImpure}: apply the rule in the command, or in the schema of its body`;
  const changesAgain = (sample: unknown) => {
    const [once] = parse(sample);
    const [twice = once] = once === undefined ? [] : parse(once);
    return JSON.stringify(once) !== JSON.stringify(twice);
  };
  return rules.some(({ def: { tx } }) => tx !== undefined) &&
    samples.some((sample) => describeOutcome(() => changesAgain(sample)) === "true")
    ? "its overwrite would change the value again on every read: change the value in the command"
    : null;
}

type Rule = z.core.$ZodCheck<unknown> & {
  _zod: { def: { fn?: object; tx?: object; pattern?: RegExp } };
};

/** Unlike a parse, this also runs the rule if a part of the sample is invalid. */
function runRule(schema: Schema, rule: Rule["_zod"], sample: unknown): unknown {
  const input = { value: structuredClone(sample), issues: [] };
  const { value, issues } = schema._zod.parse(input, { async: false }) as z.core.ParsePayload;
  if (issues.some(({ path = [] }) => path.length === 0)) return "another type";
  const payload = { value, issues: [] };
  const result = rule.check(payload);
  if (!(result instanceof Promise)) return [payload.value, payload.issues.length];
  result.catch(() => {});
  return "a promise";
}

/** As a year, as seconds and as milliseconds, 2000 lies between the clocks of `varies`. */
const scalars = [2_000, 1, "2000-01-01T00:00:00Z", "2000-01-01", "a", "A", "1", true, null];

/** Values for a schema's rules. An object's fields are valid where possible, and otherwise of the right type. */
function listSamples(schema: Schema, depth = 0): readonly unknown[] {
  const { def, values = [] } = (schema as z.core.$ZodTypes)._zod;
  const inner = depth > 3 ? [] : listInnerSchemas(schema).filter((part) => part != null);
  const picks = inner.map((part) => {
    const samples = listSamples(part, depth + 1);
    const codes = samples.map((sample) =>
      describeOutcome(() => z.safeParse(part, sample).error?.issues.map(({ code }) => code)),
    );
    const find = (pattern: RegExp) => samples[codes.findIndex((each) => pattern.test(each))];
    return find(codes.includes("nothing") ? /^nothing/ : /^\[(?!.*invalid_type)/);
  });
  const names = def.type === "object" ? Object.keys(def.shape) : [];
  const object = Object.fromEntries(names.map((name, index) => [name, picks[index]]));
  return [...values, ...scalars, object, picks, ...picks, {}, []];
}

/** Ignores comments, quoted text, and a row's fields with the same names. */
function namesImpureSource(code: object | undefined): boolean {
  const source = String(code).replaceAll(/\/\/.*|\/\*[\s\S]*?\*\/|"[^"\n]*"|'[^'\n]*'/g, "0");
  return /(?<!\w\.)\b(Date\.now|Math\.random|process\.env)\b|\bnew Date\(\)|\brandom(UUID|Bytes|Int)\(/.test(
    source.replaceAll("globalThis.", ""),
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

/** A pattern with the flag g remembers only a match, and no sample may match. So here every text does, once. */
function variesWithAnyText(run: () => unknown): boolean {
  const { test } = RegExp.prototype;
  RegExp.prototype.test = function (this: RegExp, text) {
    if (!this.global) return test.call(this, text);
    this.lastIndex = this.lastIndex === 0 ? 1 : 0;
    return this.lastIndex === 1;
  };
  const differs = varies(run);
  RegExp.prototype.test = test;
  return differs;
}

/** Also runs in another process. */
export function describeOutcome(run: () => unknown): string {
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
    apply: () => new RealDate(now()).toString(),
    construct: (target, args, subclass) =>
      Reflect.construct(target, args.length > 0 ? args : [now()], subclass),
  });
  return () => {
    globalThis.Date = RealDate;
  };
}
