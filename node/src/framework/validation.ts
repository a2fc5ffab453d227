/** Validates client input against a schema, and describes what the schema expected if the input is invalid. */
import { z } from "zod";
import { quoted } from "../errors.ts";

type ParseResult = { readonly data: unknown } | { readonly problems: readonly string[] };
export type JsonSchema = z.core.JSONSchema.JSONSchema;
type Path = readonly PropertyKey[];

/**
 * @param part the part of the request, such as "body"
 * @param abortEarly stops at the first wrong type, because a large input may have a million problems
 */
export function parseInput(
  schema: z.ZodType,
  part: string,
  input: unknown,
  abortEarly = false,
): ParseResult {
  const unknownFieldsProblem = checkTooManyUnknownFields(schema, input);
  if (unknownFieldsProblem !== null) return { problems: [`${part}: ${unknownFieldsProblem}`] };
  let issueCount = 0;
  const context: z.core.ParseContextInternal<z.core.$ZodIssue> = {
    abortEarly,
    // A custom message in the schema takes precedence over the message generated here.
    error: (issue) => (++issueCount > describedMax ? "invalid" : formatIssue(schema, input, issue)),
  };
  const parsed = schema.safeParse(input, context);
  if (parsed.success) return { data: parsed.data };
  const { issues } = parsed.error;
  const problems = issues.slice(0, problemsMax).map(({ path, message }) => {
    return `${[part, ...path.map(truncateName)].join(".")}: ${message}`;
  });
  const omittedCount = issues.length - problems.length;
  return {
    problems:
      omittedCount === 0 ? problems : [...problems, `${part}: ${omittedCount} more problems`],
  };
}

/** Limits the problems listed, so that the size of the error response does not grow with the request. */
const problemsMax = 20;
/** Describing a problem is slow. The variants of a union have problems too, which are not listed. */
const describedMax = 1_000;
const listedUnknownFieldsMax = 5;

/** Truncates one segment of a path, because clients choose some of the field names. */
function truncateName(key: PropertyKey): string {
  const name = String(key);
  return name.length <= 64 ? name : `${name.slice(0, 60)}…`;
}

/** Returns a message for the issue; undefined to use zod's own message. */
function formatIssue(
  schema: z.ZodType,
  input: unknown,
  issue: z.core.$ZodRawIssue,
): string | undefined {
  const { code, path = [] } = issue;
  if (code === "invalid_key") return issue.issues[0]?.message;
  if (code === "custom") return `${formatValueAt(input, path)} is not accepted`;
  const jsonSchema = schemaAtPath(toJsonSchema(schema), path);
  if (code === "unrecognized_keys") return formatUnknownFields(jsonSchema, issue.keys);
  const expected = jsonSchema === undefined ? null : describeExpected(jsonSchema);
  return expected === null ? undefined : `expected ${expected}, got ${formatValueAt(input, path)}`;
}

function formatUnknownFields(jsonSchema: JsonSchema | undefined, names: readonly string[]): string {
  const known = formatAlternatives(Object.keys(jsonSchema?.properties ?? {}));
  const omittedCount = names.length - listedUnknownFieldsMax;
  const unknown = `${formatAlternatives(names.slice(0, listedUnknownFieldsMax))}${omittedCount > 0 ? ` and ${omittedCount} more` : ""}`;
  return `unknown field ${unknown}: expected ${known === "" ? "none" : `only ${known}`}`;
}

/**
 * An object with more unknown fields than this is rejected before parsing, because the schema would take a long time to
 * check each field.
 */
const fieldsMax = 1_000;

/** Returns an error message if the input is an object with more than `fieldsMax` unknown fields; otherwise null. */
function checkTooManyUnknownFields(schema: z.ZodType, input: unknown): string | null {
  if (typeof input !== "object" || input === null || Array.isArray(input)) return null;
  const names = Object.keys(input);
  if (names.length <= fieldsMax) return null;
  const jsonSchema = toJsonSchema(schema);
  if (jsonSchema.additionalProperties !== false) return null;
  const unknown = names.filter((name) => !Object.hasOwn(jsonSchema.properties ?? {}, name));
  return unknown.length <= fieldsMax ? null : formatUnknownFields(jsonSchema, unknown);
}

/** Cached, because generating a JSON Schema takes up to a few milliseconds, and anybody may send invalid input. */
const jsonSchemaCache = new WeakMap<z.ZodType, JsonSchema>();

export function toJsonSchema(schema: z.ZodType): JsonSchema {
  return jsonSchemaCache.getOrInsertComputed(schema, () =>
    z.toJSONSchema(schema, { io: "input", unrepresentable: "any" }),
  );
}

/** The schema at a path; undefined if several are possible. */
function schemaAtPath(jsonSchema: JsonSchema, path: Path): JsonSchema | undefined {
  return path.reduce<JsonSchema | undefined>((outer, key) => {
    const inner =
      typeof key === "number"
        ? (outer?.prefixItems?.[key] ?? outer?.items)
        : (outer?.properties?.[String(key)] ?? outer?.additionalProperties);
    return typeof inner === "object" && !Array.isArray(inner) ? (inner as JsonSchema) : undefined;
  }, jsonSchema);
}

function formatValueAt(input: unknown, path: Path): string {
  const value = path.reduce<unknown>(
    (outer, key) => (outer as Readonly<Record<PropertyKey, unknown>> | undefined)?.[key],
    input,
  );
  return value === undefined ? "nothing" : quoted(value);
}

/** Describes the values that the schema accepts; null if there is no description that would help the client. */
function describeExpected(jsonSchema: JsonSchema): string | null {
  const { type, properties = {}, format, pattern } = jsonSchema;
  if (jsonSchema.const !== undefined) return quoted(jsonSchema.const);
  if (jsonSchema.enum !== undefined) return formatAlternatives(jsonSchema.enum);
  const choices = jsonSchema.anyOf ?? jsonSchema.oneOf ?? (Array.isArray(type) ? type : undefined);
  if (choices !== undefined) {
    const names = choices.map((choice) =>
      describeExpected(
        typeof choice === "string" ? { ...jsonSchema, type: choice } : (choice as JsonSchema),
      ),
    );
    return names.includes(null) ? null : [...new Set(names)].join(" or ");
  }
  switch (type) {
    case "integer":
    case "number":
      return describeNumber(jsonSchema);
    case "string":
      if (format !== undefined) return `a text in the format ${format}`;
      if (pattern !== undefined) return `a text that matches ${pattern}`;
      return `a text${describeLength(jsonSchema.minLength, jsonSchema.maxLength, "characters")}`;
    case "boolean":
      return "true or false";
    case "null":
      return "null";
    case "array":
      return `a list${describeLength(jsonSchema.minItems, jsonSchema.maxItems, "entries")}`;
    case "object": {
      const fields = Object.keys(properties).map((name) => quoted(name));
      return fields.length === 0 ? "an object" : `an object with ${fields.join(", ")}`;
    }
    default:
      return null;
  }
}

function describeNumber(jsonSchema: JsonSchema): string {
  const { type, minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf } = jsonSchema;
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
function describeLength(min: number | undefined, max: number | undefined, unit: string): string {
  if (min !== undefined && min === max) return ` of ${min} ${unit}`;
  if (min !== undefined && max !== undefined) return ` of ${min} to ${max} ${unit}`;
  if (min !== undefined) return ` of at least ${min} ${unit}`;
  return max === undefined ? "" : ` of at most ${max} ${unit}`;
}

const formatAlternatives = (values: readonly unknown[]): string => values.map(quoted).join(" or ");
