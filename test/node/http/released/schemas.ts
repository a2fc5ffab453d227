/** Compares what two OpenAPI documents say about a route. It knows the parts of JSON Schema that the node generates. */

export type Schema = {
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly pattern?: string;
  readonly format?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema | false;
  readonly propertyNames?: Schema;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly default?: unknown;
} & { readonly [Bound in (typeof lowerBounds | typeof upperBounds)[number]]?: number };

const lowerBounds = ["minimum", "exclusiveMinimum", "minLength", "minItems"] as const;
const upperBounds = ["maximum", "exclusiveMaximum", "maxLength", "maxItems"] as const;

/** A route's schemas. `query` and `headers` are described as objects. */
export type RouteSchemas = {
  readonly query: Schema;
  readonly headers: Schema;
  readonly body?: Schema;
  readonly isBodyRequired?: true;
  /** The schema of a successful JSON response. */
  readonly response?: Schema;
};

type Content = { readonly content?: Readonly<Record<string, { readonly schema?: Schema }>> };
type Parameter = { name: string; in: string; required?: boolean; schema: Schema };
type Operation = {
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: Content & { readonly required?: boolean };
  readonly responses: Readonly<Record<string, Content>>;
};

/** @returns the schemas by route, such as "GET /flags/{name}", without their descriptions */
export function readSchemas(openApiJson: string): Readonly<Record<string, RouteSchemas>> {
  const { paths } = JSON.parse(openApiJson, (name, value) =>
    name === "description" && typeof value === "string" ? undefined : value,
  ) as { readonly paths: Record<string, Record<string, Operation>> };
  const routes = Object.entries(paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, operation]) => {
      return [`${method.toUpperCase()} ${path}`, toRouteSchemas(operation)] as const;
    }),
  );
  return Object.fromEntries(routes);
}

function toRouteSchemas({ parameters = [], requestBody, responses }: Operation): RouteSchemas {
  const toObject = (place: string): Schema => {
    const chosen = parameters.filter((parameter) => parameter.in === place);
    if (chosen.length === 0) return {};
    return {
      properties: Object.fromEntries(chosen.map(({ name, schema }) => [name, schema])),
      required: chosen.filter(({ required }) => required).map(({ name }) => name),
    };
  };
  const body = requestBody?.content?.["application/json"]?.schema;
  const response = responses[200]?.content?.["application/json"]?.schema;
  return {
    query: toObject("query"),
    headers: toObject("header"),
    ...(body && { body }),
    ...(requestBody?.required && { isBodyRequired: true }),
    ...(response && { response }),
  };
}

export function findSchemaChanges(released: RouteSchemas, current: RouteSchemas): string[] {
  const changes = (["query", "headers", "body"] as const).flatMap((part) =>
    findRefused(released[part] ?? current[part] ?? {}, current[part] ?? {}, part),
  );
  if (current.isBodyRequired && !released.isBodyRequired) changes.push("body is required");
  if (released.response === undefined) return changes;
  if (current.response === undefined) return [...changes, "response has no schema"];
  return [...changes, ...findUndescribed(released.response, current.response, "response schema")];
}

/** Lists the ways in which `current` refuses values that `released` accepts, or gives them another default. */
function findRefused(released: Schema, current: Schema, path: string): string[] {
  const changes = listVariants(released).flatMap((variant) => {
    const attempts = listVariants(current).map((other) => compareVariants(variant, other, path));
    return attempts.toSorted((a, b) => a.length - b.length)[0] ?? [];
  });
  if ("default" in released && !hasDefault(current.default, released.default)) {
    changes.push(`${path} has another default`);
  }
  return [...new Set(changes)];
}

/** An object may have gained fields. */
function hasDefault(current: unknown, released: unknown): boolean {
  if (typeof released !== "object" || released === null) return current === released;
  return Object.entries(released).every(([name, value]) =>
    hasDefault(Object(current)[name], value),
  );
}

/** Splits a schema into alternatives that each have one type. */
function listVariants(schema: Schema): readonly Schema[] {
  const { anyOf, oneOf, type } = schema;
  if (Array.isArray(type)) return type.map((one) => ({ ...schema, type: one }));
  return (anyOf ?? oneOf)?.flatMap(listVariants) ?? [schema];
}

/**
 * Whether one pattern includes another cannot be decided here, so any change counts as a refusal, except for these.
 * Each released pattern is mapped to today's pattern, which accepts at least the same texts.
 */
const widerPatterns = new Map<string | undefined, string>([
  ["^0x[0-9a-fA-F]{130}$", "^(?:0x)?([0-9a-fA-F]{64})([0-9a-fA-F]{64})([0-9a-fA-F]{0,16})$"],
]);

function compareVariants(released: Schema, current: Schema, path: string): string[] {
  const isWider = released.type === "integer" && current.type === "number";
  if (current.type !== undefined && current.type !== released.type && !isWider) {
    return [`${path} refuses ${released.type ?? "other types"}`];
  }
  const allowed = listValues(current);
  const values = listValues(released) ?? ["other values"];
  const isNew = (key: keyof Schema) => current[key] !== undefined && current[key] !== released[key];
  const isTighter = (key: keyof Schema, sign: number) =>
    isNew(key) && !(sign * Number(current[key]) < sign * Number(released[key]));
  const isWiderPattern = widerPatterns.get(released.pattern) === current.pattern;
  const tighterKeys = [
    ...(isWiderPattern ? [] : (["pattern"] as const).filter(isNew)),
    ...(["format"] as const).filter(isNew),
    ...lowerBounds.filter((key) => isTighter(key, 1)),
    ...upperBounds.filter((key) => isTighter(key, -1)),
  ];
  return [
    ...values.flatMap((value) =>
      allowed === undefined || allowed.includes(value) ? [] : `${path} refuses ${value}`,
    ),
    ...tighterKeys.map((key) => `${path} has ${key} ${current[key]}`),
    ...(current.items ? findRefused(released.items ?? {}, current.items, `${path}[]`) : []),
    ...compareFields(released, current, path),
  ];
}

const listValues = (schema: Schema) => ("const" in schema ? [schema.const] : schema.enum);

function compareFields(released: Schema, current: Schema, path: string): string[] {
  const changes = Object.entries(released.properties ?? {}).flatMap(([name, field]) => {
    const currentField = current.properties?.[name];
    if (currentField === undefined) return `${path}.${name} is missing`;
    return findRefused(field, currentField, `${path}.${name}`);
  });
  for (const name of current.required ?? []) {
    if (!released.required?.includes(name)) changes.push(`${path}.${name} is required`);
  }
  if (current.propertyNames !== undefined) {
    const names = released.propertyNames ?? { type: "string" };
    changes.push(...findRefused(names, current.propertyNames, `${path} key`));
  }
  const { additionalProperties: releasedRest = {} } = released;
  const { additionalProperties: currentRest } = current;
  if (releasedRest === false || currentRest === undefined) return changes;
  if (currentRest === false) return [...changes, `${path} refuses unknown fields`];
  return [...changes, ...findRefused(releasedRest, currentRest, `${path}.*`)];
}

/** Lists the fields of a response that `current` no longer describes, or describes with other types. */
function findUndescribed(released: Schema, current: Schema | undefined, path: string): string[] {
  if (current === undefined) return [`${path} is missing`];
  const formatTypes = (schema: Schema) =>
    listVariants(schema)
      .map(({ type }) => type)
      .sort()
      .join(" ");
  const [before, now] = [formatTypes(released), formatTypes(current)];
  if (before !== "" && before !== now) return [`${path} was ${before}, is ${now || "unknown"}`];
  return listVariants(released).flatMap(
    ({ type, properties = {}, items, additionalProperties }) => {
      const other = listVariants(current).find((variant) => variant.type === type) ?? {};
      const rest = other.additionalProperties || undefined;
      return [
        ...Object.entries(properties).flatMap(([name, field]) =>
          findUndescribed(field, other.properties?.[name], `${path}.${name}`),
        ),
        ...(items ? findUndescribed(items, other.items, `${path}[]`) : []),
        ...(additionalProperties ? findUndescribed(additionalProperties, rest, `${path}.*`) : []),
      ];
    },
  );
}
