/** Reads what clients sent by a schema, or says what the schema expected, in our own words. */
import { z } from "zod";
import { quoted } from "../errors.ts";

type Read = { readonly data: unknown } | { readonly problems: readonly string[] };
export type Described = z.core.JSONSchema.JSONSchema;
type Path = readonly PropertyKey[];

/** @param part the part of the request, such as "body" */
export function readAs(schema: z.ZodType, part: string, given: unknown): Read {
  const unknown = manyUnknown(schema, given);
  if (unknown !== null) return { problems: [`${part}: ${unknown}`] };
  // A message that an author wrote beside a check takes precedence over this one.
  const read = schema.safeParse(given, { error: (issue) => wordsFor(schema, given, issue) });
  if (read.success) return { data: read.data };
  const { issues } = read.error;
  const problems = issues.slice(0, problemsMax).map(({ path, message }) => {
    return `${[part, ...path.map(nameIn)].join(".")}: ${message}`;
  });
  const others = issues.length - problems.length;
  return { problems: others === 0 ? problems : [...problems, `${part}: ${others} more problems`] };
}

/** The length of a refusal must not grow with what was sent. */
const problemsMax = 20;
const unknownNamedMax = 5;

/** Shortens one part of a path, because clients make some names up. */
function nameIn(key: PropertyKey): string {
  const name = String(key);
  return name.length <= 64 ? name : `${name.slice(0, 60)}…`;
}

/** undefined if zod's own message is as good. */
function wordsFor(
  schema: z.ZodType,
  input: unknown,
  issue: z.core.$ZodRawIssue,
): string | undefined {
  const { code, path = [] } = issue;
  if (code === "invalid_key") return issue.issues[0]?.message;
  if (code === "custom") return `${valueAt(input, path)} is not accepted`;
  const described = at(describe(schema), path);
  if (code === "unrecognized_keys") return unknownFields(described, issue.keys);
  const expected = described === undefined ? null : nameOf(described);
  return expected === null ? undefined : `expected ${expected}, got ${valueAt(input, path)}`;
}

function unknownFields(described: Described | undefined, names: readonly string[]): string {
  const known = listed(Object.keys(described?.properties ?? {}));
  const others = names.length - unknownNamedMax;
  const unknown = `${listed(names.slice(0, unknownNamedMax))}${others > 0 ? ` and ${others} more` : ""}`;
  return `unknown field ${unknown}: expected ${known === "" ? "none" : `only ${known}`}`;
}

/** Above this, unknown fields are refused here: the schema would check each one, which takes long. */
const fieldsMax = 1_000;

/** The complaint about an object with very many fields that the schema does not know; null for any other value. */
function manyUnknown(schema: z.ZodType, given: unknown): string | null {
  if (typeof given !== "object" || given === null || Array.isArray(given)) return null;
  const names = Object.keys(given);
  if (names.length <= fieldsMax) return null;
  const described = describe(schema);
  if (described.additionalProperties !== false) return null;
  const unknown = names.filter((name) => !Object.hasOwn(described.properties ?? {}, name));
  return unknown.length <= fieldsMax ? null : unknownFields(described, unknown);
}

/** Cached: a description takes up to some milliseconds to make, and anybody may send invalid input. */
const descriptions = new WeakMap<z.ZodType, Described>();

export function describe(schema: z.ZodType): Described {
  const known = descriptions.get(schema);
  if (known !== undefined) return known;
  const made = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
  descriptions.set(schema, made);
  return made;
}

/** The schema at a path; undefined if several are possible. */
function at(described: Described, path: Path): Described | undefined {
  return path.reduce<Described | undefined>((outer, key) => {
    const inner =
      typeof key === "number"
        ? (outer?.prefixItems?.[key] ?? outer?.items)
        : (outer?.properties?.[String(key)] ?? outer?.additionalProperties);
    return typeof inner === "object" && !Array.isArray(inner) ? (inner as Described) : undefined;
  }, described);
}

function valueAt(input: unknown, path: Path): string {
  const value = path.reduce<unknown>(
    (outer, key) => (outer as Readonly<Record<PropertyKey, unknown>> | undefined)?.[key],
    input,
  );
  return value === undefined ? "nothing" : quoted(value);
}

/** null if no name would help the client. */
function nameOf(described: Described): string | null {
  const { type, properties = {}, format, pattern } = described;
  if (described.const !== undefined) return quoted(described.const);
  if (described.enum !== undefined) return listed(described.enum);
  const choices = described.anyOf ?? described.oneOf ?? (Array.isArray(type) ? type : undefined);
  if (choices !== undefined) {
    const names = choices.map((one) =>
      nameOf(typeof one === "string" ? { ...described, type: one } : (one as Described)),
    );
    return names.includes(null) ? null : [...new Set(names)].join(" or ");
  }
  switch (type) {
    case "integer":
    case "number":
      return numberOf(described);
    case "string":
      if (format !== undefined) return `a text in the format ${format}`;
      if (pattern !== undefined) return `a text that matches ${pattern}`;
      return `a text${within(described.minLength, described.maxLength, "characters")}`;
    case "boolean":
      return "true or false";
    case "null":
      return "null";
    case "array":
      return `a list${within(described.minItems, described.maxItems, "entries")}`;
    case "object": {
      const fields = Object.keys(properties).map((name) => quoted(name));
      return fields.length === 0 ? "an object" : `an object with ${fields.join(", ")}`;
    }
    default:
      return null;
  }
}

function numberOf(described: Described): string {
  const { type, minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf } = described;
  const name = type === "integer" ? "a whole number" : "a number";
  const isBetween = minimum !== undefined && maximum !== undefined;
  return [
    name,
    ...(isBetween ? [`from ${minimum} to ${maximum}`] : []),
    ...(isBetween || minimum === undefined ? [] : [`from ${minimum}`]),
    ...(isBetween || maximum === undefined ? [] : [`up to ${maximum}`]),
    ...(exclusiveMinimum === undefined ? [] : [`above ${exclusiveMinimum}`]),
    ...(exclusiveMaximum === undefined ? [] : [`below ${exclusiveMaximum}`]),
    ...(multipleOf === undefined ? [] : [`in steps of ${multipleOf}`]),
  ].join(" ");
}

/** The allowed length, in words. */
function within(min: number | undefined, max: number | undefined, unit: string): string {
  if (min !== undefined && min === max) return ` of ${min} ${unit}`;
  if (min !== undefined && max !== undefined) return ` of ${min} to ${max} ${unit}`;
  if (min !== undefined) return ` of at least ${min} ${unit}`;
  return max === undefined ? "" : ` of at most ${max} ${unit}`;
}

const listed = (values: readonly unknown[]): string => values.map(quoted).join(" or ");
