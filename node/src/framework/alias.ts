/**
 * An alias is another route to a call, for clients that know the call by that route. It also says how their fields
 * translate to the call's own. Names in snake_case are accepted at a call's own route too.
 *
 * The leader translates commands itself, from what the client sent: so a signature over the request is valid only for that request.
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
  /** Maps the clients' names of fields to the call's own. */
  readonly names?: Readonly<Record<string, string>>;
  /** Values for fields that the client leaves out. */
  readonly defaults?: Fields;
  /** Converts the values of fields that the clients count in another unit, by the clients' names. */
  readonly values?: Readonly<
    Record<string, { readonly unit: string; convert(input: unknown): unknown }>
  >;
  /** For a query: turns its response into the one that the clients expect. */
  readonly mapResponse?: (own: never) => unknown;
  /** The target to use instead if the request has none of these fields. */
  readonly fallback?: readonly [fields: readonly string[], AliasTarget];
};
/** The body's field `by` selects the call. The call itself does not get that field. */
export type AliasChoice = {
  readonly by: string;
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
  // A plain object would also find `constructor` and the like.
  const target = new Map<unknown, AliasTarget>(Object.entries(alias.each)).get(choice);
  if (target !== undefined) return selectTarget(target, input);
  const detail = `${alias.by}: expected ${Object.keys(alias.each).join(", ")}; got ${quoted(choice)}`;
  return refuse(409, `${alias.by}.unreachable`, { detail });
}

function selectTarget(target: AliasTarget, input: unknown): AliasTarget {
  if (target.fallback === undefined) return target;
  const [fields, other] = target.fallback;
  return isFields(input) && fields.some((name) => Object.hasOwn(input, name)) ? target : other;
}

/**
 * Translates what a client sent into the names of the call's schema, from the alias's own names and from snake_case.
 * Names that clients choose, such as those of variables, stay.
 *
 * @throws Refusal if one field has two names: their order would decide, and no signature covers that
 */
export function translateFields(
  alias: Alias,
  schema: z.ZodType | undefined,
  input: unknown,
): unknown {
  const { names = {}, defaults = {}, values = {} } = resolveAlias(alias, input);
  if (input !== undefined && !isFields(input)) return input;
  const expected = (schema === undefined ? null : getFieldNames(schema)) ?? noFieldNames;
  const others = Object.entries(names);
  const known = new Map([...expected.known, ...others.map(inSnakeCase), ...others]);
  const without = "to" in alias ? undefined : alias.by;
  const own = renameFields({ ...expected, known }, input ?? {}, without) as Fields;
  const converted = Object.entries(values).flatMap(([name, { convert }]) => {
    const value = input?.[name] ?? input?.[snakeCase(name)];
    return value === undefined ? [] : [[names[name] ?? name, convert(value)] as const];
  });
  const all = { ...defaults, ...own, ...Object.fromEntries(converted) };
  return schema === undefined && Object.keys(all).length === 0 ? undefined : all;
}

const otherNames = new WeakMap<z.ZodType, string>();

/** For a parameter of a query that clients of earlier systems send to the same path under another name. */
export function alsoNamed<Schema extends z.ZodType>(name: string, schema: Schema): Schema {
  const about = [schema.description ?? [], `also named \`${name}\``].flat();
  const described = schema.describe(about.join("; "));
  otherNames.set(described, name);
  return described;
}

export const findOtherName = (schema: z.ZodType): string | undefined => otherNames.get(schema);

/** Like `parseInput`, but what the schema refuses is read once more with its names in snake_case translated. */
export function readInAnyCase(schema: z.ZodType, part: string, input: unknown) {
  const read = parseInput(schema, part, input);
  if ("data" in read) return read;
  const renamed = fromSnakeCase(schema, input);
  return renamed === input ? read : parseInput(schema, part, renamed);
}

/** @returns `input` itself if it has no name to translate, or one field twice: then the schema says what is wrong */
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
  const others = new Map(aliases.map((alias) => [alias.route, alias]));
  return (route, body) => {
    const own = commands.get(route);
    if (own !== undefined) return { call: own, body };
    const alias = others.get(route);
    const call = alias && commands.get(resolveAlias(alias, body).to);
    if (call === undefined) return refuse(404, "call.unknown", { detail: `no ${route} here` });
    return { call, body: translateFields(alias as Alias, call.options.body, body) };
  };
}

/** The names of a schema's fields. null if it has none. */
type FieldNames = {
  /** The schema's own names, also by their snake_case forms. */
  readonly known: ReadonlyMap<string, string>;
  /** The names inside each field. */
  readonly inner: ReadonlyMap<string, FieldNames | null>;
  /** The names inside fields whose own names clients choose. */
  readonly others: FieldNames;
  /** Whether clients may choose names of fields. */
  readonly isOpen: boolean;
  readonly items: FieldNames;
  readonly itemsMax: number;
} | null;
/**
 * Maximum number of unknown fields to translate. The schema refuses even one, and translating and listing 100,000 would
 * block the node.
 */
const unknownMax = 100;

const noFieldNames = {
  known: new Map(),
  inner: new Map(),
  others: null,
  isOpen: false,
  items: null,
  itemsMax: 0,
};

/** Cached per schema, because anybody may send hundreds of thousands of fields. */
const fieldNamesCache = new WeakMap<z.ZodType, FieldNames>();

function getFieldNames(schema: z.ZodType): FieldNames {
  const known = fieldNamesCache.get(schema);
  if (known !== undefined) return known;
  const fieldNames = collectFieldNames([toJsonSchema(schema)]);
  fieldNamesCache.set(schema, fieldNames);
  return fieldNames;
}

function collectFieldNames(schemas: readonly unknown[]): FieldNames {
  const variants = schemas.filter(isSchema).flatMap(listVariants);
  const properties = variants.flatMap((variant) => Object.entries(variant.properties ?? {}));
  const own = [...new Set(properties.map(([name]) => name))];
  const inner = own.map((name) => {
    return [
      name,
      collectFieldNames(properties.filter(([key]) => key === name).map(([, property]) => property)),
    ] as const;
  });
  const others = variants.flatMap(({ additionalProperties: additional }) => additional || []);
  const items = variants.flatMap(({ items: item, prefixItems = [] }) => [item, ...prefixItems]);
  const lengths = variants.flatMap(({ type, maxItems }) =>
    type === "array" ? (maxItems ?? Infinity) : [],
  );
  const names = {
    // If two are the same, the later one counts.
    known: new Map([...own.map(toIdentityEntry).map(inSnakeCase), ...own.map(toIdentityEntry)]),
    inner: new Map(inner),
    others: others.length === 0 ? null : collectFieldNames(others),
    isOpen: others.length > 0,
    items: items.length === 0 ? null : collectFieldNames(items),
    itemsMax: Math.max(0, ...lengths),
  };
  return own.length === 0 && names.others === null && names.items === null ? null : names;
}

const toIdentityEntry = (name: string) => [name, name] as const;

/**
 * @param without a field to leave out: it selects the call, and is not part of the body
 * @returns `input` itself if nothing in it changes
 */
function renameFields(names: FieldNames, input: unknown, without?: string): unknown {
  if (names === null || typeof input !== "object" || input === null) return input;
  const { known, inner, others, items } = names;
  if (Array.isArray(input)) {
    // Too many items: the schema refuses the list.
    if (items === null || input.length > names.itemsMax) return input;
    const list = input.map((one) => renameFields(items, one));
    return list.every((one, at) => one === input[at]) ? input : list;
  }
  let [unknown, isSame] = [0, without === undefined];
  const inputNames = new Map<string, string>();
  const entries: [string, unknown][] = [];
  for (const name of Object.keys(input)) {
    if (name === without) continue;
    const own = known.get(name);
    if (own === undefined && !names.isOpen) unknown += 1;
    if (unknown > unknownMax)
      refuseInvalid(`more than ${unknownMax} unknown fields, such as ${quoted(name)}`);
    const other = inputNames.get(own ?? name);
    if (other !== undefined)
      refuseInvalid(`${other} and ${name} are the same: expected one of them`);
    inputNames.set(own ?? name, name);
    const value = (input as Fields)[name];
    const renamed = renameFields(inner.get(own ?? name) ?? others, value);
    isSame &&= renamed === value && (own ?? name) === name;
    entries.push([own ?? name, renamed]);
  }
  return isSame ? input : Object.fromEntries(entries);
}

const refuseInvalid = (detail: string): never => refuse(400, "request.invalid", { detail });

function listVariants(schema: JsonSchema): readonly JsonSchema[] {
  const inner = [schema.anyOf, schema.oneOf, schema.allOf].flatMap((each) => each ?? []);
  return [schema, ...inner.filter(isSchema).flatMap(listVariants)];
}

/** Tells whether this is a schema object. `true` and `false` are schemas too: they accept any value, and none. */
function isSchema(schema: unknown): schema is JsonSchema {
  return typeof schema === "object" && schema !== null && !Array.isArray(schema);
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function inSnakeCase([name, own]: readonly [string, string]): readonly [string, string] {
  return [snakeCase(name), own];
}

export function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
