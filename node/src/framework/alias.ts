/**
 * An alias is an alternative route to a call, for clients that know the call by that route. It also defines how those
 * clients' fields translate to the call's own fields.
 *
 * The leader translates each command itself, from the request as the client sent it. So a signature over the request is
 * valid only for that exact request.
 */
import type { z } from "zod";
import { quoted } from "../errors.ts";
import type { AnyService, Call } from "./anyService.ts";
import {
  getFieldNames,
  noFieldNames,
  renameFields,
  requireFewFields,
  snakeCase,
} from "./fieldNames.ts";
import { refuse } from "./refusal.ts";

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
    ...aliasNames.map(([name, schemaName]) => [snakeCase(name), schemaName] as const),
    ...aliasNames,
  ]);
  requireFewFields(expected, input ?? {});
  const selectorField = "to" in alias ? undefined : alias.by;
  const passed = Object.entries(input ?? {}).filter(([name]) => name !== selectorField);
  const renamedFields = renameFields(
    { ...expected, schemaNames },
    Object.fromEntries(passed),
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

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
