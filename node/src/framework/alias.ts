/**
 * An alias is another route to a call, for clients that know the call by that route. It also says how their fields
 * translate to the call's own. Names in snake_case are accepted at a call's own route too.
 *
 * The leader translates commands itself, from what the client sent: so a signature over that counts for nothing else.
 */
import type { z } from "zod";
import { quoted } from "../errors.ts";
import type { AnyService, Call } from "./anyService.ts";
import { type Described, describe, readAs } from "./expected.ts";
import { isRefusal, refuse } from "./refusal.ts";

/** The parameters of a query, or the fields of a body. */
export type Fields = Readonly<Record<string, unknown>>;

export type Meaning = {
  /** The call's own route, such as "GET /lots/:id". */
  readonly to: string;
  /** Maps the clients' names of fields to the call's own. */
  readonly names?: Readonly<Record<string, string>>;
  /** Values for fields that the client leaves out. */
  readonly defaults?: Fields;
  /** Converts the values of fields that the clients count in another unit, by the clients' names. */
  readonly values?: Readonly<
    Record<string, { readonly unit: string; convert(given: unknown): unknown }>
  >;
  /** For a query: turns its answer into the one that the clients expect. */
  readonly answer?: (own: never) => unknown;
  /** The meaning instead of this one if the request has none of these fields. */
  readonly lacking?: readonly [fields: readonly string[], Meaning];
};
/** The body's field `by` selects the call. The call itself does not get that field. */
export type Choice = {
  readonly by: string;
  readonly each: Readonly<Record<string, Meaning>>;
  /** The meaning of a body without that field. */
  readonly otherwise?: Meaning;
};

/** `route`: such as "GET /api/lots/:id". */
export type Alias = { readonly route: string } & (Meaning | Choice);

/** @throws Refusal if the field `by` selects no call */
export function meaningOf(alias: Alias, given: unknown): Meaning {
  if ("to" in alias) return chosenBy(alias, given);
  const choice = isFields(given) ? given[alias.by] : undefined;
  if (choice === undefined && alias.otherwise !== undefined) return alias.otherwise;
  // A plain object would also find `constructor` and the like.
  const meaning = new Map<unknown, Meaning>(Object.entries(alias.each)).get(choice);
  if (meaning !== undefined) return chosenBy(meaning, given);
  const detail = `${alias.by}: expected ${Object.keys(alias.each).join(", ")}; got ${quoted(choice)}`;
  return refuse(409, `${alias.by}.unreachable`, { detail });
}

function chosenBy(meaning: Meaning, given: unknown): Meaning {
  if (meaning.lacking === undefined) return meaning;
  const [fields, other] = meaning.lacking;
  return isFields(given) && fields.some((name) => Object.hasOwn(given, name)) ? meaning : other;
}

/**
 * Translates what a client sent into the names of the call's schema, from the alias's own names and from snake_case.
 * Names that clients choose, such as those of variables, stay.
 *
 * @throws Refusal if one field has two names: their order would decide, and no signature covers that
 */
export function translated(alias: Alias, schema: z.ZodType | undefined, given: unknown): unknown {
  const { names = {}, defaults = {}, values = {} } = meaningOf(alias, given);
  if (given !== undefined && !isFields(given)) return given;
  const expected = (schema === undefined ? null : namesOf(schema)) ?? nameless;
  const others = Object.entries(names);
  const known = new Map([...expected.known, ...others.map(inSnakeCase), ...others]);
  const without = "to" in alias ? undefined : alias.by;
  const own = inOwnNames({ ...expected, known }, given ?? {}, without) as Fields;
  const converted = Object.entries(values).flatMap(([name, { convert }]) => {
    const value = given?.[name] ?? given?.[snakeCase(name)];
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

export const otherNameOf = (schema: z.ZodType): string | undefined => otherNames.get(schema);

/** Like `readAs`, but what the schema refuses is read once more with its names in snake_case translated. */
export function readInAnyCase(schema: z.ZodType, part: string, given: unknown) {
  const read = readAs(schema, part, given);
  if ("data" in read) return read;
  const meant = fromSnakeCase(schema, given);
  return meant === given ? read : readAs(schema, part, meant);
}

/** @returns `given` itself if it has no name to translate, or one field twice: then the schema says what is wrong */
export function fromSnakeCase(schema: z.ZodType, given: unknown): unknown {
  try {
    return inOwnNames(namesOf(schema), given);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return given;
  }
}

/** Finds a service's command by a client's route, and translates its body. @throws Refusal call.unknown */
export type FindCommand = (
  route: string,
  body: unknown,
) => { readonly call: Call; readonly body: unknown };

export function commandsOf({ calls }: AnyService, aliases: readonly Alias[]): FindCommand {
  const commands = new Map(
    calls.filter(({ kind }) => kind === "command").map((call) => [call.route, call]),
  );
  const others = new Map(aliases.map((alias) => [alias.route, alias]));
  return (route, body) => {
    const own = commands.get(route);
    if (own !== undefined) return { call: own, body };
    const alias = others.get(route);
    const call = alias && commands.get(meaningOf(alias, body).to);
    if (call === undefined) return refuse(404, "call.unknown", { detail: `no ${route} here` });
    return { call, body: translated(alias as Alias, call.options.body, body) };
  };
}

/** The names of a schema's fields. null if it has none. */
type Names = {
  /** The schema's own names, also by their snake_case forms. */
  readonly known: ReadonlyMap<string, string>;
  /** The names inside each field. */
  readonly inner: ReadonlyMap<string, Names | null>;
  /** The names inside fields whose own names clients choose. */
  readonly others: Names;
  /** Whether clients may choose names of fields. */
  readonly isOpen: boolean;
  readonly items: Names;
  readonly itemsMax: number;
} | null;
/** The schema would refuse even one. To translate and to name 100,000 of them would hold up the node. */
const unknownMax = 100;

const nameless = {
  known: new Map(),
  inner: new Map(),
  others: null,
  isOpen: false,
  items: null,
  itemsMax: 0,
};

/** Cached per schema, because anybody may send hundreds of thousands of fields. */
const namesKnown = new WeakMap<z.ZodType, Names>();

function namesOf(schema: z.ZodType): Names {
  const known = namesKnown.get(schema);
  if (known !== undefined) return known;
  const made = namesIn([describe(schema)]);
  namesKnown.set(schema, made);
  return made;
}

function namesIn(schemas: readonly unknown[]): Names {
  const variants = schemas.filter(isSchema).flatMap(variantsOf);
  const properties = variants.flatMap((variant) => Object.entries(variant.properties ?? {}));
  const own = [...new Set(properties.map(([name]) => name))];
  const inner = own.map((name) => {
    return [
      name,
      namesIn(properties.filter(([key]) => key === name).map(([, property]) => property)),
    ] as const;
  });
  const others = variants.flatMap(({ additionalProperties: additional }) => additional || []);
  const items = variants.flatMap(({ items: item, prefixItems = [] }) => [item, ...prefixItems]);
  const lengths = variants.flatMap(({ type, maxItems }) =>
    type === "array" ? (maxItems ?? Infinity) : [],
  );
  const names = {
    // If two are the same, the later one counts.
    known: new Map([...own.map(twice).map(inSnakeCase), ...own.map(twice)]),
    inner: new Map(inner),
    others: others.length === 0 ? null : namesIn(others),
    isOpen: others.length > 0,
    items: items.length === 0 ? null : namesIn(items),
    itemsMax: Math.max(0, ...lengths),
  };
  return own.length === 0 && names.others === null && names.items === null ? null : names;
}

const twice = (name: string) => [name, name] as const;

/**
 * @param without a field to leave out: it selects the call, and is no part of the body
 * @returns `given` itself if nothing in it changes
 */
function inOwnNames(names: Names, given: unknown, without?: string): unknown {
  if (names === null || typeof given !== "object" || given === null) return given;
  const { known, inner, others, items } = names;
  if (Array.isArray(given)) {
    // Too many items: the schema refuses the list.
    if (items === null || given.length > names.itemsMax) return given;
    const list = given.map((one) => inOwnNames(items, one));
    return list.every((one, at) => one === given[at]) ? given : list;
  }
  let [unknown, isSame] = [0, without === undefined];
  const givenNames = new Map<string, string>();
  const entries: [string, unknown][] = [];
  for (const name of Object.keys(given)) {
    if (name === without) continue;
    const own = known.get(name);
    if (own === undefined && !names.isOpen) unknown += 1;
    if (unknown > unknownMax)
      tell(`more than ${unknownMax} unknown fields, such as ${quoted(name)}`);
    const other = givenNames.get(own ?? name);
    if (other !== undefined) tell(`${other} and ${name} are the same: expected one of them`);
    givenNames.set(own ?? name, name);
    const value = (given as Fields)[name];
    const meant = inOwnNames(inner.get(own ?? name) ?? others, value);
    isSame &&= meant === value && (own ?? name) === name;
    entries.push([own ?? name, meant]);
  }
  return isSame ? given : Object.fromEntries(entries);
}

const tell = (detail: string): never => refuse(400, "request.invalid", { detail });

function variantsOf(schema: Described): readonly Described[] {
  const inner = [schema.anyOf, schema.oneOf, schema.allOf].flatMap((each) => each ?? []);
  return [schema, ...inner.filter(isSchema).flatMap(variantsOf)];
}

/** Tells whether this is a schema object. `true` and `false` are schemas too: they accept any value, and none. */
function isSchema(schema: unknown): schema is Described {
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
