/**
 * A member's formats describe, as JSON Schema, everything that its services can read: rows, the inputs of timers and
 * effects, and requests. They are derived from the services' declarations, so there is no list to maintain. Members
 * exchange them, and the leader checks each command against the formats that differ from its own (formatCheck.ts).
 */
import { z } from "zod";
import type { AnyService } from "./anyService.ts";
import { listPaths } from "./declaredFields.ts";
import { fieldKey } from "./tables.ts";
import type { JsonSchema } from "./validation.ts";

/** Members of other releases read this type. New fields must be optional, and unknown kinds are ignored. */
export type Format = {
  readonly service: string;
  readonly kind: "table" | "value" | "timer" | "effect" | "body" | "query";
  /** The prefix of a table's keys, the key of a value, the name of a timer or an effect, or a route. */
  readonly name: string;
  readonly schema: JsonSchema;
  /** Set if the member also reads rows that do not match the schema. */
  readonly hasUpgrade?: true;
  /** The paths of the schema's fields. Releases before 0.8.0 do not send them. */
  readonly paths?: readonly string[];
};

type Declarations = Pick<AnyService, "name" | "fields" | "timers" | "effects" | "calls">;

export function describeFormats(services: readonly Declarations[]): readonly Format[] {
  return services.flatMap((service) =>
    listSchemas(service).map(({ schema, ...format }) => ({
      service: service.name,
      ...format,
      schema: toFormatSchema(schema),
      paths: listPaths(schema),
    })),
  );
}

export type DeclaredSchema = Omit<Format, "service" | "schema"> & { readonly schema: z.ZodType };

const anything = z.unknown();

export function listSchemas(service: Declarations): readonly DeclaredSchema[] {
  const schemas: DeclaredSchema[] = [];
  for (const [fieldName, field] of Object.entries(service.fields)) {
    const { kind, schema, options } = field;
    const upgrade = options.upgrade === undefined ? {} : ({ hasUpgrade: true } as const);
    schemas.push({ kind, name: fieldKey(service.name, fieldName, field), schema, ...upgrade });
  }
  for (const [name, { schema }] of service.timers) schemas.push({ kind: "timer", name, schema });
  for (const [name, { schema }] of service.effects) schemas.push({ kind: "effect", name, schema });
  // Not only commands are listed, because another version may declare the same route as a command.
  for (const { method, route, options } of service.calls) {
    if (method === "GET") continue;
    const name = toRouteName(route);
    schemas.push({ kind: "body", name, schema: options.body ?? anything });
    if (options.query !== undefined) schemas.push({ kind: "query", name, schema: options.query });
  }
  return schemas;
}

/** Leaves out the names of path parameters, which clients never see. */
export function toRouteName(route: string): string {
  return route.replaceAll(/\/:\w+/g, "/:");
}

/** A schema that JSON Schema cannot express is described as accepting anything, so it never blocks a write. */
function toFormatSchema(schema: z.ZodType): JsonSchema {
  try {
    const options = { io: "input", unrepresentable: "any", override: simplify } as const;
    const { $schema: _, ...described } = z.toJSONSchema(schema, options);
    return described;
  } catch {
    return {};
  }
}

/** Removes everything that has no effect on which values are accepted. */
function simplify({
  zodSchema,
  jsonSchema,
}: {
  readonly zodSchema: z.core.$ZodType;
  readonly jsonSchema: JsonSchema;
}): void {
  const acceptsAnything = zodSchema._zod.def.type === "catch";
  const keywords = acceptsAnything ? Object.keys(jsonSchema) : annotations;
  for (const keyword of keywords) delete jsonSchema[keyword];
  if (jsonSchema.minimum === Number.MIN_SAFE_INTEGER) delete jsonSchema.minimum;
  if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum;
}

const annotations = ["title", "description", "default", "examples", "readOnly"];
