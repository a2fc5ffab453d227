/** Translates the snake_case names of a request's fields into the names that the call's schema declares. */
import type { z } from "zod";
import { quoted } from "../errors.ts";
import { isRefusal, refuse } from "./refusal.ts";
import { type JsonSchema, parseInput, toJsonSchema } from "./validation.ts";

/** Like `parseInput`, but translates the names first. `z.object` would drop an untranslated field without an error. */
export function parseInputAllowingSnakeCase(
  schema: z.ZodType,
  part: string,
  input: unknown,
  abortEarly = false,
) {
  try {
    return parseInput(schema, part, fromSnakeCase(schema, input), abortEarly);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    const { detail } = error.more;
    return { problems: [`${part}: ${detail}`] };
  }
}

/** @throws Refusal if one field is sent under two names */
export function fromSnakeCase(schema: z.ZodType, input: unknown): unknown {
  return renameFields(getFieldNames(schema), input);
}

/** The names of the fields of an object's or a list's schema. */
type FieldNames = {
  /** Maps each of the schema's field names, and its snake_case form, to the name in the schema. */
  readonly schemaNames: ReadonlyMap<string, string>;
  readonly nested: ReadonlyMap<string, FieldNames | null>;
  /** The nested field names of additional properties, whose keys the client chooses. */
  readonly additionalProperties: FieldNames | null;
  readonly allowsAdditionalProperties: boolean;
  readonly items: FieldNames | null;
  readonly itemsMax: number;
};

export const noFieldNames: FieldNames = {
  schemaNames: new Map(),
  nested: new Map(),
  additionalProperties: null,
  allowsAdditionalProperties: false,
  items: null,
  itemsMax: 0,
};

const fieldNamesCache = new WeakMap<z.ZodType, FieldNames | null>();

/** @returns null if the schema has neither objects nor lists */
export function getFieldNames(schema: z.ZodType): FieldNames | null {
  return fieldNamesCache.getOrInsertComputed(schema, () => {
    const root = toJsonSchema(schema);
    return collectFieldNames([root], root, new Map());
  });
}

/** @param collected by the text of their schemas, because a schema may contain itself */
function collectFieldNames(
  schemas: readonly unknown[],
  root: JsonSchema,
  collected: Map<string, FieldNames>,
): FieldNames | null {
  const variants = schemas.flatMap((schema) => listVariants(schema, root, []));
  if (!variants.some(({ type }) => type === "object" || type === "array")) return null;
  const id = JSON.stringify([...new Set(variants)]);
  const known = collected.get(id);
  if (known !== undefined) return known;
  const names = { ...noFieldNames };
  collected.set(id, names);
  const collect = (inner: readonly unknown[]) => collectFieldNames(inner, root, collected);
  const properties = Map.groupBy(
    variants.flatMap((variant) => Object.entries(variant.properties ?? {})),
    ([name]) => name,
  );
  const additional = variants.flatMap(({ additionalProperties }) => additionalProperties || []);
  const lengths = variants.flatMap(({ type, maxItems }) =>
    type === "array" ? (maxItems ?? Infinity) : [],
  );
  return Object.assign(names, {
    // If two entries have the same key, the later entry wins.
    schemaNames: new Map([
      ...properties.keys().map((name) => [snakeCase(name), name] as const),
      ...properties.keys().map((name) => [name, name] as const),
    ]),
    nested: new Map(
      [...properties].map(([name, entries]) => [name, collect(entries.map(([, each]) => each))]),
    ),
    additionalProperties: collect(additional),
    allowsAdditionalProperties: additional.length > 0,
    items: collect(variants.flatMap(({ items, prefixItems = [] }) => [items, ...prefixItems])),
    itemsMax: Math.max(0, ...lengths),
  });
}

/** @param outer the schemas that have led to this one */
function listVariants(
  schema: unknown,
  root: JsonSchema,
  outer: readonly unknown[],
): readonly JsonSchema[] {
  // In JSON Schema, `true` and `false` are schemas too.
  if (typeof schema !== "object" || schema === null || outer.includes(schema)) return [];
  const { anyOf = [], oneOf = [], allOf = [], $ref } = schema as JsonSchema;
  const referenced = $ref === "#" ? root : root.$defs?.[$ref?.slice("#/$defs/".length) ?? ""];
  const inner = [...anyOf, ...oneOf, ...allOf, referenced];
  return [
    schema as JsonSchema,
    ...inner.flatMap((each) => listVariants(each, root, [...outer, schema])),
  ];
}

/** @returns `input` itself if nothing in it changes */
export function renameFields(names: FieldNames | null, input: unknown): unknown {
  if (names === null || typeof input !== "object" || input === null) return input;
  const { schemaNames, nested, additionalProperties, items } = names;
  if (Array.isArray(input)) {
    // Too many items: the schema refuses the list.
    if (items === null || input.length > names.itemsMax) return input;
    const list = input.map((item) => renameFields(items, item));
    return list.every((item, index) => item === input[index]) ? input : list;
  }
  let changes: Map<string, readonly [string, unknown]> | undefined;
  // Anybody may send hundreds of thousands of other fields, so those are not visited without need.
  for (const name of additionalProperties === null ? schemaNames.keys() : Object.keys(input)) {
    if (!Object.hasOwn(input, name)) continue;
    const schemaName = schemaNames.get(name) ?? name;
    const value: unknown = Reflect.get(input, name);
    const renamed = renameFields(nested.get(schemaName) ?? additionalProperties, value);
    if (renamed === value && schemaName === name) continue;
    changes ??= new Map();
    changes.set(name, [schemaName, renamed]);
  }
  if (changes === undefined) return input;
  requireFewFields(names, input);
  const sentNames = new Map<string, string>();
  const entries = Object.entries(input).map((entry) => {
    const changed = changes.get(entry[0]) ?? entry;
    const firstName = sentNames.getOrInsert(changed[0], entry[0]);
    if (firstName === entry[0]) return changed;
    return refuseInvalid(`${firstName} and ${entry[0]} are the same: expected one of them`);
  });
  return Object.fromEntries(entries);
}

/** Maximum number of unknown fields in an object that is copied. Copying 100,000 would block the node. */
const unknownFieldsMax = 1_000;

/** @throws Refusal */
export function requireFewFields(names: FieldNames, input: object): void {
  if (names.allowsAdditionalProperties) return;
  const sentNames = Object.keys(input);
  if (sentNames.length > names.schemaNames.size + unknownFieldsMax)
    refuseInvalid(
      `more than ${unknownFieldsMax} unknown fields, such as ${quoted(sentNames.at(-1))}`,
    );
}

function refuseInvalid(detail: string): never {
  return refuse(400, "request.invalid", { detail });
}

export function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
