/** Describes aliases for OpenAPI: what the routes behind them take, by the clients' names. */
import type { Alias, AliasTarget } from "../../framework/alias.ts";
import { jsonType } from "../message/answer.ts";

type Schema = Json & { readonly properties?: Json; readonly required?: readonly string[] };

/** @param takenBy returns the input of another route */
export function takenByAlias(alias: Alias, takenBy: (to: string) => Taken): Taken {
  if ("to" in alias) return takenFor(alias.route, alias, takenBy(alias.to));
  const choices = Object.entries(alias.each).flatMap(([value, meaning]) => {
    const [, other] = meaning.fallback ?? [];
    return (other === undefined ? [meaning] : [meaning, other]).map((one) => [value, one] as const);
  });
  const each: Json[] = choices.map(([value, meaning]) => {
    const taken = takenFor(alias.route, meaning, takenBy(meaning.to));
    const { properties = {}, required = [], ...schema } = schemaIn(taken);
    return {
      type: "object",
      ...schema,
      required: [alias.by, ...required],
      properties: { [alias.by]: { const: value }, ...properties },
    };
  });
  if (alias.otherwise !== undefined) each.push(schemaIn(takenBy(alias.otherwise.to)));
  const [first = ""] = Object.values(alias.each).map(({ to }) => to);
  return {
    parameters: takenBy(first).parameters,
    body: bodyOf({ oneOf: each }, true),
    answers: { 200: { description: "As the call answers that it stands for." } },
  };
}

const reshaped = {
  200: { description: "In the form that its clients expect.", content: { [jsonType]: {} } },
};

function takenFor(route: string, meaning: AliasTarget, own: Taken): Taken {
  const { to, names = {}, defaults = {}, values = {} } = meaning;
  const taken = meaning.mapResponse === undefined ? own : { ...own, answers: reshaped };
  const theirs = new Map(Object.entries(names).map(([name, own]) => [own, name]));
  const named = (own: string) => theirs.get(own) ?? own;
  const parameters = taken.parameters
    .filter(({ name }) => !route.includes(`:${name}`))
    .flatMap((one) => {
      const name = named(one.name);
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
    return { ...taken, parameters: missing, body: bodyOf(schema, false) };
  }
  if (taken.body?.content[jsonType] === undefined) {
    return { ...taken, parameters: [...missing, ...parameters] };
  }
  const { properties = {}, required, ...schema } = schemaIn(taken);
  const renamed = Object.entries(properties).map(([own, one]) => {
    const withDefault = Object.hasOwn(defaults, own) ? { default: defaults[own] } : {};
    return [named(own), { ...(one as Json), ...withDefault }] as const;
  });
  const body = {
    ...schema,
    properties: Object.fromEntries(renamed),
    ...(required && { required: required.map(named) }),
  };
  const isRequired = taken.body.required === true;
  return { ...taken, parameters: [...missing, ...parameters], body: bodyOf(body, isRequired) };
}

function schemaIn({ body }: Taken): Schema {
  return body?.content[jsonType]?.schema ?? {};
}

function bodyOf(schema: Json, required: boolean): NonNullable<Taken["body"]> {
  return { required, content: { [jsonType]: { schema } } };
}

export type Json = Readonly<Record<string, unknown>>;
export type Taken = {
  readonly parameters: readonly (Json & { readonly name: string; readonly schema: Json })[];
  readonly body: {
    readonly required?: boolean;
    readonly content: Readonly<Record<string, { readonly schema?: Json }>>;
  } | null;
  readonly answers: Json;
};
