/**
 * Describes aliases for OpenAPI. An alias has the same input as its target route, but under the names that the alias's
 * clients use.
 */
import type { z } from "zod";
import type { Alias, AliasTarget } from "../../framework/alias.ts";
import { jsonType } from "../message/response.ts";

type Schema = Json & { readonly properties?: Json; readonly required?: readonly string[] };

/** Converts the schema of the alias's response to JSON Schema. */
type DescribeResponse = (returns: z.ZodType) => Json;

/** @param describeRoute returns the description of another route */
export function describeAlias(
  alias: Alias,
  describeRoute: (to: string) => OperationSchema,
  describeResponse: DescribeResponse,
): OperationSchema {
  if ("to" in alias) {
    const operation = describeTarget(alias.route, alias, describeRoute(alias.to));
    if (alias.mapResponse === undefined) return operation;
    const schema = alias.returns === undefined ? {} : describeResponse(alias.returns);
    const description =
      "The target route's response, converted to the format that this alias's clients expect.";
    return { ...operation, responses: toResponses(description, schema) };
  }
  const choices = Object.entries(alias.each).flatMap(([value, target]) => {
    const [, fallbackTarget] = target.fallback ?? [];
    return (fallbackTarget === undefined ? [target] : [target, fallbackTarget]).map(
      (item) => [value, item] as const,
    );
  });
  const bodySchemas: Json[] = choices.map(([value, target]) => {
    const operation = describeTarget(alias.route, target, describeRoute(target.to));
    const { properties = {}, required = [], ...schema } = getBodySchema(operation);
    return {
      type: "object",
      ...schema,
      required: [alias.by, ...required],
      properties: { [alias.by]: { const: value }, ...properties },
    };
  });
  if (alias.otherwise !== undefined)
    bodySchemas.push(getBodySchema(describeRoute(alias.otherwise.to)));
  const [first = ""] = Object.values(alias.each).map(({ to }) => to);
  return {
    parameters: describeRoute(first).parameters,
    body: toRequestBody({ oneOf: bodySchemas }, true),
    responses: {
      ...describeRoute(first).responses,
      ...toResponses("The response of the route that this alias maps to.", {}),
    },
  };
}

function toResponses(description: string, schema: Json): Json {
  return { 200: { description, content: { [jsonType]: { schema } } } };
}

function describeTarget(
  route: string,
  target: AliasTarget,
  operation: OperationSchema,
): OperationSchema {
  const { to, names = {}, defaults = {}, values = {} } = target;
  const clientNames = new Map(Object.entries(names).map(([name, original]) => [original, name]));
  const toClientName = (original: string) => clientNames.get(original) ?? original;
  const parameters = operation.parameters
    .filter(({ name }) => !route.includes(`:${name}`))
    .flatMap((item) => {
      const name = toClientName(item.name);
      // A parameter that the alias takes in another unit is listed as a separate parameter.
      const description = values[name]?.unit;
      if (description === undefined) return [{ ...item, name }];
      return [item, { ...item, name, schema: { type: "number", description } }];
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
  const renamed = Object.entries(properties).map(([original, item]) => {
    const withDefault = Object.hasOwn(defaults, original) ? { default: defaults[original] } : {};
    return [toClientName(original), { ...(item as Json), ...withDefault }] as const;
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
