/** Describes aliases for OpenAPI: the input of the routes behind them, under the names that their clients use. */
import type { Alias, AliasTarget } from "../../framework/alias.ts";
import { jsonType } from "../message/response.ts";

type Schema = Json & { readonly properties?: Json; readonly required?: readonly string[] };

/** @param describeRoute returns the description of another route */
export function describeAlias(
  alias: Alias,
  describeRoute: (to: string) => OperationSchema,
): OperationSchema {
  if ("to" in alias) return describeTarget(alias.route, alias, describeRoute(alias.to));
  const choices = Object.entries(alias.each).flatMap(([value, meaning]) => {
    const [, other] = meaning.fallback ?? [];
    return (other === undefined ? [meaning] : [meaning, other]).map((one) => [value, one] as const);
  });
  const each: Json[] = choices.map(([value, meaning]) => {
    const operation = describeTarget(alias.route, meaning, describeRoute(meaning.to));
    const { properties = {}, required = [], ...schema } = getBodySchema(operation);
    return {
      type: "object",
      ...schema,
      required: [alias.by, ...required],
      properties: { [alias.by]: { const: value }, ...properties },
    };
  });
  if (alias.otherwise !== undefined) each.push(getBodySchema(describeRoute(alias.otherwise.to)));
  const [first = ""] = Object.values(alias.each).map(({ to }) => to);
  return {
    parameters: describeRoute(first).parameters,
    body: toRequestBody({ oneOf: each }, true),
    responses: { 200: { description: "The response of the call that this route stands for." } },
  };
}

const reshaped = {
  200: { description: "In the form that its clients expect.", content: { [jsonType]: {} } },
};

function describeTarget(
  route: string,
  meaning: AliasTarget,
  own: OperationSchema,
): OperationSchema {
  const { to, names = {}, defaults = {}, values = {} } = meaning;
  const operation = meaning.mapResponse === undefined ? own : { ...own, answers: reshaped };
  const clientNames = new Map(Object.entries(names).map(([name, own]) => [own, name]));
  const toClientName = (own: string) => clientNames.get(own) ?? own;
  const parameters = operation.parameters
    .filter(({ name }) => !route.includes(`:${name}`))
    .flatMap((one) => {
      const name = toClientName(one.name);
      // In another unit it is another parameter.
      const description = values[name]?.unit;
      if (description === undefined) return [{ ...one, name }];
      return [one, { ...one, name, schema: { type: "number", description } }];
    });
  const inPath = [...to.matchAll(/:(\w+)/g)].map(([, name = ""]) => name);
  const missing = inPath
    .filter((name) => !route.includes(`:${name}`))
    .map((name) => ({ name, in: "query", required: true, schema: { type: "string" } }));
  if (to.startsWith("GET ") && !route.startsWith("GET ")) {
    const properties = parameters.map(({ name, schema }) => [name, schema] as const);
    const schema = { type: "object", properties: Object.fromEntries(properties) };
    return { ...operation, parameters: missing, body: toRequestBody(schema, false) };
  }
  if (operation.body?.content[jsonType] === undefined) {
    return { ...operation, parameters: [...missing, ...parameters] };
  }
  const { properties = {}, required, ...schema } = getBodySchema(operation);
  const renamed = Object.entries(properties).map(([own, one]) => {
    const withDefault = Object.hasOwn(defaults, own) ? { default: defaults[own] } : {};
    return [toClientName(own), { ...(one as Json), ...withDefault }] as const;
  });
  const body = {
    ...schema,
    properties: Object.fromEntries(renamed),
    ...(required && { required: required.map(toClientName) }),
  };
  const isRequired = operation.body.required === true;
  return {
    ...operation,
    parameters: [...missing, ...parameters],
    body: toRequestBody(body, isRequired),
  };
}

function getBodySchema({ body }: OperationSchema): Schema {
  return body?.content[jsonType]?.schema ?? {};
}

function toRequestBody(schema: Json, required: boolean): NonNullable<OperationSchema["body"]> {
  return { required, content: { [jsonType]: { schema } } };
}

export type Json = Readonly<Record<string, unknown>>;
export type OperationSchema = {
  readonly parameters: readonly (Json & { readonly name: string; readonly schema: Json })[];
  readonly body: {
    readonly required?: boolean;
    readonly content: Readonly<Record<string, { readonly schema?: Json }>>;
  } | null;
  readonly responses: Json;
};
