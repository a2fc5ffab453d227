/**
 * An alias is an alternative route to a call, for clients that know the call by that route. It also defines how those
 * clients' fields translate to the call's own fields. Names in snake_case are accepted at a call's own route too.
 *
 * The leader translates each command itself, from the request as the client sent it. So a signature over the request is
 * valid only for that exact request.
 */
import type { z } from "zod";
import { quoted } from "../errors.ts";
import type { AnyService, Call } from "./anyService.ts";
import { isRefusal, refuse } from "./refusal.ts";
import { type JsonSchema, parseInput, toJsonSchema } from "./validation.ts";

/** The parameters of a query, or the fields of a body. */
export type Fields = Readonly<Record<string, unknown>>;

export type AliasTarget = {
  /** The call's own route, such as "GET /lots/:id". */
  readonly to: string;
  /** Maps the clients' field names to the call's own field names. */
  readonly names?: Readonly<Record<string, string>>;
  /** Values for fields that the client leaves out. */
  readonly defaults?: Fields;
  /** Unit conversions for fields that the clients send in a different unit, keyed by the clients' field names. */
  readonly values?: Readonly<
    Record<string, { readonly unit: string; convert(input: unknown): unknown }>
  >;
  /** For a query: turns its response into the one that the clients expect. */
  readonly mapResponse?: (response: never) => unknown;
  /** The schema of what `mapResponse` returns, for `/docs`. */
  readonly returns?: z.ZodType;
  /** The target to use instead if the request has none of these fields. */
  readonly fallback?: readonly [fields: readonly string[], AliasTarget];
};
/**
 * An alias for several calls. `by` names the body field whose value selects the call. That field is not passed to the
 * call.
 */
export type AliasChoice = {
  readonly by: string;
  /** The target for each value of that field. */
  readonly each: Readonly<Record<string, AliasTarget>>;
  /** The target for a body without that field. */
  readonly otherwise?: AliasTarget;
};

/** `route`: such as "GET /api/lots/:id". */
export type Alias = { readonly route: string } & (AliasTarget | AliasChoice);

/** @throws Refusal if the field `by` selects no call */
export function resolveAlias(alias: Alias, input: unknown): AliasTarget {
  if ("to" in alias) return selectTarget(alias, input);
  const choice = isFields(input) ? input[alias.by] : undefined;
  if (choice === undefined && alias.otherwise !== undefined) return alias.otherwise;
  // Use a Map, because a plain object would also match inherited keys such as `constructor`.
  const target = new Map<unknown, AliasTarget>(Object.entries(alias.each)).get(choice);
  if (target !== undefined) return selectTarget(target, input);
  const detail = `${alias.by}: expected ${Object.keys(alias.each).join(", ")}; got ${quoted(choice)}`;
  return refuse(409, `${alias.by}.unreachable`, { detail });
}

function selectTarget(target: AliasTarget, input: unknown): AliasTarget {
  if (target.fallback === undefined) return target;
  const [fields, fallbackTarget] = target.fallback;
  return isFields(input) && fields.some((name) => Object.hasOwn(input, name))
    ? target
    : fallbackTarget;
}

/**
 * Translates the field names that a client sent, which may be the alias's names or snake_case, into the names of the
 * call's schema. Names that clients choose freely, such as variable names, are left unchanged.
 *
 * @throws Refusal if one field is sent under two names: their order would decide which value is used, and the signature
 * does not cover the order
 */
export function translateFields(
  alias: Alias,
  schema: z.ZodType | undefined,
  input: unknown,
): unknown {
  const { names = {}, defaults = {}, values = {} } = resolveAlias(alias, input);
  if (input !== undefined && !isFields(input)) return input;
  const expected = (schema === undefined ? null : getFieldNames(schema)) ?? noFieldNames;
  const aliasNames = Object.entries(names);
  const schemaNames = new Map([
    ...expected.schemaNames,
    ...aliasNames.map(inSnakeCase),
    ...aliasNames,
  ]);
  const selectorField = "to" in alias ? undefined : alias.by;
  const renamedFields = renameFields(
    { ...expected, schemaNames },
    input ?? {},
    selectorField,
  ) as Fields;
  const converted = Object.entries(values).flatMap(([name, { convert }]) => {
    const value = input?.[name] ?? input?.[snakeCase(name)];
    return value === undefined ? [] : [[names[name] ?? name, convert(value)] as const];
  });
  const mergedFields = { ...defaults, ...renamedFields, ...Object.fromEntries(converted) };
  return schema === undefined && Object.keys(mergedFields).length === 0 ? undefined : mergedFields;
}

const alternativeNames = new WeakMap<z.ZodType, string>();

/** Declares an alternative name for a query parameter, which clients of earlier systems send to the same path. */
export function alsoNamed<Schema extends z.ZodType>(name: string, schema: Schema): Schema {
  const descriptions = [schema.description ?? [], `also named \`${name}\``].flat();
  const described = schema.describe(descriptions.join("; "));
  alternativeNames.set(described, name);
  return described;
}

export const findAlternativeName = (schema: z.ZodType): string | undefined =>
  alternativeNames.get(schema);

/** Like `parseInput`, but if the schema rejects the input, translates its snake_case names and parses it again. */
export function parseInputAllowingSnakeCase(schema: z.ZodType, part: string, input: unknown) {
  const parsed = parseInput(schema, part, input);
  if ("data" in parsed) return parsed;
  const renamed = fromSnakeCase(schema, input);
  return renamed === input ? parsed : parseInput(schema, part, renamed);
}

/**
 * @returns `input` unchanged if it has no name to translate, or if it has one field under two names. The schema then
 * reports the error
 */
export function fromSnakeCase(schema: z.ZodType, input: unknown): unknown {
  try {
    return renameFields(getFieldNames(schema), input);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return input;
  }
}

/** Finds a service's command by a client's route, and translates its body. @throws Refusal call.unknown */
export type FindCommand = (
  route: string,
  body: unknown,
) => { readonly call: Call; readonly body: unknown };

export function createCommandFinder({ calls }: AnyService, aliases: readonly Alias[]): FindCommand {
  const commands = new Map(
    calls.filter(({ kind }) => kind === "command").map((call) => [call.route, call]),
  );
  const aliasesByRoute = new Map(aliases.map((alias) => [alias.route, alias]));
  return (route, body) => {
    const directCommand = commands.get(route);
    if (directCommand !== undefined) return { call: directCommand, body };
    const alias = aliasesByRoute.get(route);
    const call = alias && commands.get(resolveAlias(alias, body).to);
    if (call === undefined) return refuse(404, "call.unknown", { detail: `no ${route} here` });
    return { call, body: translateFields(alias as Alias, call.options.body, body) };
  };
}

/** The names of a schema's fields. null if it has none. */
type FieldNames = {
  /** Maps each of the schema's field names, and its snake_case form, to the name in the schema. */
  readonly schemaNames: ReadonlyMap<string, string>;
  /** The nested field names of each field. */
  readonly nested: ReadonlyMap<string, FieldNames | null>;
  /** The nested field names of additional properties, whose keys the client chooses. */
  readonly additionalProperties: FieldNames;
  /** Whether the schema allows additional properties. */
  readonly allowsAdditionalProperties: boolean;
  readonly items: FieldNames;
  readonly itemsMax: number;
} | null;
/**
 * Maximum number of unknown fields to translate. The schema refuses even one, and translating and listing 100,000 would
 * block the node.
 */
const unknownFieldsMax = 100;

const noFieldNames = {
  schemaNames: new Map(),
  nested: new Map(),
  additionalProperties: null,
  allowsAdditionalProperties: false,
  items: null,
  itemsMax: 0,
};

/** Cached per schema, because anybody may send hundreds of thousands of fields. */
const fieldNamesCache = new WeakMap<z.ZodType, FieldNames>();

function getFieldNames(schema: z.ZodType): FieldNames {
  const cached = fieldNamesCache.get(schema);
  if (cached !== undefined) return cached;
  const fieldNames = collectFieldNames([toJsonSchema(schema)]);
  fieldNamesCache.set(schema, fieldNames);
  return fieldNames;
}

function collectFieldNames(schemas: readonly unknown[]): FieldNames {
  const variants = schemas.filter(isSchema).flatMap(listVariants);
  const properties = variants.flatMap((variant) => Object.entries(variant.properties ?? {}));
  const propertyNames = [...new Set(properties.map(([name]) => name))];
  const nested = propertyNames.map((name) => {
    return [
      name,
      collectFieldNames(properties.filter(([key]) => key === name).map(([, property]) => property)),
    ] as const;
  });
  const additionalSchemas = variants.flatMap(
    ({ additionalProperties: additional }) => additional || [],
  );
  const items = variants.flatMap(({ items: item, prefixItems = [] }) => [item, ...prefixItems]);
  const lengths = variants.flatMap(({ type, maxItems }) =>
    type === "array" ? (maxItems ?? Infinity) : [],
  );
  const names = {
    // If two entries have the same key, the later entry wins.
    schemaNames: new Map([
      ...propertyNames.map(toIdentityEntry).map(inSnakeCase),
      ...propertyNames.map(toIdentityEntry),
    ]),
    nested: new Map(nested),
    additionalProperties:
      additionalSchemas.length === 0 ? null : collectFieldNames(additionalSchemas),
    allowsAdditionalProperties: additionalSchemas.length > 0,
    items: items.length === 0 ? null : collectFieldNames(items),
    itemsMax: Math.max(0, ...lengths),
  };
  return propertyNames.length === 0 && names.additionalProperties === null && names.items === null
    ? null
    : names;
}

const toIdentityEntry = (name: string) => [name, name] as const;

/**
 * @param selectorField a field to omit, because it selects the call and is not part of the body
 * @returns `input` itself if nothing in it changes
 */
function renameFields(names: FieldNames, input: unknown, selectorField?: string): unknown {
  if (names === null || typeof input !== "object" || input === null) return input;
  const { schemaNames, nested, additionalProperties, items } = names;
  if (Array.isArray(input)) {
    // Too many items: the schema refuses the list.
    if (items === null || input.length > names.itemsMax) return input;
    const list = input.map((item) => renameFields(items, item));
    return list.every((item, index) => item === input[index]) ? input : list;
  }
  let [unknownCount, isUnchanged] = [0, selectorField === undefined];
  const inputNames = new Map<string, string>();
  const entries: [string, unknown][] = [];
  for (const name of Object.keys(input)) {
    if (name === selectorField) continue;
    const schemaName = schemaNames.get(name);
    if (schemaName === undefined && !names.allowsAdditionalProperties) unknownCount += 1;
    if (unknownCount > unknownFieldsMax)
      refuseInvalid(`more than ${unknownFieldsMax} unknown fields, such as ${quoted(name)}`);
    const duplicateName = inputNames.get(schemaName ?? name);
    if (duplicateName !== undefined)
      refuseInvalid(`${duplicateName} and ${name} are the same: expected one of them`);
    inputNames.set(schemaName ?? name, name);
    const value = (input as Fields)[name];
    const renamed = renameFields(nested.get(schemaName ?? name) ?? additionalProperties, value);
    isUnchanged &&= renamed === value && (schemaName ?? name) === name;
    entries.push([schemaName ?? name, renamed]);
  }
  return isUnchanged ? input : Object.fromEntries(entries);
}

const refuseInvalid = (detail: string): never => refuse(400, "request.invalid", { detail });

function listVariants(schema: JsonSchema): readonly JsonSchema[] {
  const subschemas = [schema.anyOf, schema.oneOf, schema.allOf].flatMap((each) => each ?? []);
  return [schema, ...subschemas.filter(isSchema).flatMap(listVariants)];
}

/**
 * Whether this is a schema object. In JSON Schema, `true` (accepts any value) and `false` (accepts no value) are
 * schemas too.
 */
function isSchema(schema: unknown): schema is JsonSchema {
  return typeof schema === "object" && schema !== null && !Array.isArray(schema);
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function inSnakeCase([name, schemaName]: readonly [string, string]): readonly [string, string] {
  return [snakeCase(name), schemaName];
}

export function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
