/**
 * `GET /openapi.json`: describes the routes as OpenAPI 3.1, generated from their declarations.
 *
 * @see https://spec.openapis.org/oas/v3.1.1
 */
import { z } from "zod";
import type { Alias } from "../../framework/alias.ts";
import type { AnyService, Call } from "../../framework/anyService.ts";
import { isWrite } from "../../framework/rights.ts";
import { serviceKey } from "../../framework/tables.ts";
import { problemType } from "../message/problem.ts";
import { jsonType } from "../message/response.ts";
import { describeAlias, type Json, type OperationSchema } from "./aliasDocs.ts";
import { consistencyLevels } from "./calls.ts";

/** The description of a route. */
export type RouteDescription = {
  readonly method: string;
  /** Parameters are in braces: `{id}`. */
  readonly path: string;
  readonly about: string;
  /** Further sentences in Markdown, for OpenAPI and the manual. */
  readonly details?: string;
  /** The parameters of the URL's query, described in words. */
  readonly query?: Texts;
  /** The fields of the JSON body, described in words. */
  readonly body?: Texts;
  /** The media type of the response; JSON by default. */
  readonly type?: string;
  /** The service call that handles the route; unset for the node's own routes. */
  readonly declared?: { readonly definition: AnyService; readonly call: Call };
  /** Set if the route is an alias. The rest of the description then comes from its target route. */
  readonly alias?: Alias;
};

type Texts = Readonly<Record<string, string>>;
export function describeApi(routes: readonly RouteDescription[], version: string): Json {
  const byPath = Map.groupBy(routes, ({ path }) => path);
  const paths = [...byPath].map(([path, methods]) => {
    const operations = methods.map((route) => {
      return [route.method.toLowerCase(), describeOperation(route, routes)] as const;
    });
    return [path, Object.fromEntries(operations)] as const;
  });
  return {
    openapi: "3.1.1",
    info: { title: "dstack-cluster", version, description },
    // Relative to the origin that served this document.
    servers: [{ url: "/" }],
    // Auth can be disabled in the store, so a request may need neither a token nor a certificate.
    security: [{}, { token: [] }, { certificate: [] }],
    paths: Object.fromEntries(paths),
    components: { securitySchemes, responses: { Problem: problem } },
  };
}

const description = `Any member accepts every call; a follower forwards commands to the leader.

\`POST /v3/…\` and gRPC on this port are etcd's API, which [etcd describes](https://etcd.io/docs/v3.6/dev-guide/api_reference_v3/), as is \`GET /version\`. An app may send the header \`Anchored: 0\` with \`/v3/kv/range\`, \`put\`, \`deleterange\` and \`txn\`. The response then waits for an anchor, and repeats the header. All other routes refuse that header with 400.`;

const securitySchemes = {
  token: {
    type: "http",
    scheme: "bearer",
    description: "From `POST /login`, or `POST /v3/auth/authenticate` with a name and a password.",
  },
  certificate: {
    type: "mutualTLS",
    description:
      "A client certificate that identifies a user of the store, if TLS is enabled. It is ignored in requests from web pages.",
  },
} as const;

const text = { type: "string" } as const;

const problem = {
  description: "The request failed. The body is a problem document (RFC 9457).",
  headers: {
    "Retry-After": {
      description: "Seconds to wait before retrying. Sent with 429 and 503.",
      schema: { type: "integer" },
    },
  },
  content: {
    [problemType]: {
      schema: {
        type: "object",
        required: ["type", "title", "status", "code", "outcome"],
        properties: {
          type: { type: "string", format: "uri" },
          title: text,
          status: { type: "integer" },
          code: {
            ...text,
            description: "A machine-readable error code, such as `leader.unknown`.",
          },
          detail: { ...text, description: "What was wrong, and what was expected." },
          outcome: {
            enum: ["definite", "indefinite"],
            description:
              "`indefinite`: the request may still take effect. Retry a command with the same `Idempotency-Key`.",
          },
          instance: { ...text, description: "Contains the request's `X-Request-Id`." },
        },
      },
    },
  },
} as const;

/** @param routes all routes, to find the one that an alias stands for */
function describeOperation(route: RouteDescription, routes: readonly RouteDescription[]): Json {
  const { path, about, alias, declared } = route;
  // Use the alias's own method and path, because each `$ref` contains the location of its schema in the document.
  const operationSchema = (targetRoute: string) =>
    describeRoute({ ...findRoute(routes, targetRoute), method: route.method, path });
  const routeSchema =
    alias === undefined
      ? describeAddedFields(describeRoute(route), route, routes)
      : describeAlias(alias, operationSchema, (returns) => toResponseSchema(returns, route));
  const names = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
  const inPath = names.map((name) => ({ name, in: "path", required: true, schema: text }));
  const parameters = [...inPath, ...routeSchema.parameters];
  const { body, responses } = routeSchema;
  const details = declared === undefined ? route.details : describePermission(declared);
  return {
    tags: [alias === undefined ? (declared?.definition.name ?? "node") : "aliases"],
    summary: declared?.call.options.about ?? about,
    ...(details === undefined ? {} : { description: details }),
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(body === null ? {} : { requestBody: body }),
    responses: { ...responses, default: { $ref: "#/components/responses/Problem" } },
  };
}

/** Adds the fields that services declare for this route to the description of its response. */
function describeAddedFields(
  operationSchema: OperationSchema,
  route: RouteDescription,
  routes: readonly RouteDescription[],
): OperationSchema {
  const { method, path, declared } = route;
  const name = declared?.call.route ?? `${method} ${path}`;
  const sources = declared === undefined ? routes : [route];
  const services = new Set(sources.flatMap((source) => source.declared?.definition ?? []));
  const shapes = [...services].flatMap(({ options }) => {
    return options.addedFields?.[name]?.schema.shape ?? [];
  });
  if (shapes.length === 0) return operationSchema;
  const returns = declared?.call.options.returns;
  const added = z.looseObject(Object.assign({}, ...shapes));
  const combinedSchema = returns instanceof z.ZodObject ? added.extend(returns.shape) : added;
  const content = { [jsonType]: { schema: toResponseSchema(combinedSchema, route) } };
  const description = "The route's own fields, plus fields for clients of earlier systems.";
  return { ...operationSchema, responses: { 200: { description, content } } };
}

function toResponseSchema(returns: z.ZodType, { method, path }: RouteDescription): Json {
  const response = ["paths", path, method.toLowerCase(), "responses", "200"];
  return toJsonSchema(returns, "output", [...response, "content", jsonType, "schema"]);
}

function findRoute(routes: readonly RouteDescription[], targetRoute: string): RouteDescription {
  const [method, path] = targetRoute.replace(/:(\w+)/g, "{$1}").split(" ");
  const matchingRoute = routes.find((route) => route.method === method && route.path === path);
  // The node may run without the service that the alias stands for.
  return matchingRoute ?? { method: "", path: "", about: "" };
}

function describeRoute(route: RouteDescription): OperationSchema {
  const { declared } = route;
  return declared === undefined ? describeNodeRoute(route) : describeServiceCall(route, declared);
}

function describeNodeRoute({
  query = {},
  body,
  type = jsonType,
}: RouteDescription): OperationSchema {
  const properties = Object.entries(body ?? {}).map(([name, about]) => [
    name,
    { description: about },
  ]);
  const schema = { type: "object", properties: Object.fromEntries(properties) };
  return {
    parameters: describeQuery(query),
    body: body === undefined ? null : { content: { [jsonType]: { schema } } },
    responses: { 200: { description: "Success.", content: { [type]: {} } } },
  };
}

function describeQuery(query: Texts): OperationSchema["parameters"] {
  return Object.entries(query).map(([name, description]) => {
    return { name, in: "query", description, schema: text };
  });
}

function describeServiceCall(
  { method, path }: RouteDescription,
  { call }: NonNullable<RouteDescription["declared"]>,
): OperationSchema {
  if (call.kind === "raw") return describeRawCall(method, call.options.parameters);
  const { query, body, returns, anchored } = call.options;
  const operation = ["paths", path, method.toLowerCase()];
  const querySchema = query === undefined ? {} : toJsonSchema(query, "input", operation);
  const { properties = {}, required = [] } = querySchema as {
    properties?: Json;
    required?: string[];
  };
  const parameters = Object.entries(properties).map(([name, schema]) => {
    return { name, in: "query", required: required.includes(name), schema: schema as Json };
  });
  const ownParameters = anchored === undefined ? commandParameters : [];
  const pointer = [...operation, "requestBody", "content", jsonType, "schema"];
  return {
    parameters: [...parameters, ...(call.kind === "command" ? ownParameters : queryParameters)],
    body:
      body === undefined
        ? null
        : {
            required: !body.safeParse(undefined).success,
            content: { [jsonType]: { schema: toJsonSchema(body, "input", pointer) } },
          },
    responses: describeResponses(call, returns, operation),
  };
}

/** Raw routes take and return bytes. Only the service knows more about them. */
function describeRawCall(method: string, query: Texts = {}): OperationSchema {
  return {
    parameters: describeQuery(query),
    body: method === "GET" ? null : { content: { "application/octet-stream": {} } },
    responses: {
      200: { description: "The content that the service serves.", content: { "*/*": {} } },
    },
  };
}

function describeResponses(
  { kind, options }: Call,
  returns: z.ZodType | undefined,
  operation: string[],
): Json {
  const pointer = [...operation, "responses", "200", "content", jsonType, "schema"];
  const schema = returns === undefined ? {} : toJsonSchema(returns, "output", pointer);
  const successResponse = {
    description: `The call's result${options.anchored === undefined ? "" : ", once an anchor covers it"}.`,
    content: { [jsonType]: { schema } },
  };
  if (kind === "watch") {
    const events = { "text/event-stream": { schema: text } };
    return { 200: { ...successResponse, content: { ...successResponse.content, ...events } } };
  }
  // If a command does not declare `returns`, it is unknown whether it has a result, so both statuses are listed.
  if (kind !== "command" || returns !== undefined) return { 200: successResponse };
  return { 200: successResponse, 204: { description: "Success, without a result." } };
}

const commandParameters = [
  {
    name: "Idempotency-Key",
    in: "header",
    description:
      "A command that is repeated with the same key gets the same response as the first time.",
    schema: { ...text, minLength: 1, maxLength: 255 },
  },
  {
    name: "forward",
    in: "query",
    description:
      "`false`: a follower responds with 421 and the leader's URL instead of forwarding the command.",
    schema: { type: "boolean", default: true },
  },
] as const;

const queryParameters = [
  {
    name: "consistency",
    in: "query",
    description:
      "`local`: reads what this member has applied. `uncommitted`: also reads its uncommitted entries.",
    schema: { enum: consistencyLevels, default: consistencyLevels[0] },
  },
] as const;

function describePermission({
  definition,
  call,
}: NonNullable<RouteDescription["declared"]>): string {
  if (call.options.open === true) return "Open to anyone, even when authentication is enabled.";
  if (call.options.signedIn === true)
    return "Only for sealed calls by a web page's signed-in user.";
  const right = isWrite(call) ? "write" : "read";
  const key = serviceKey(definition.name);
  return `When authentication is enabled, requires permission to ${right} \`${key}\` or \`${key}/${call.route}\`.`;
}

/** @param pointer where the schema goes in the document, because its own references are relative to that */
function toJsonSchema(schema: z.ZodType, io: "input" | "output", pointer: readonly string[]): Json {
  // Dates and the like exist only in the author's code. A client sees their JSON form.
  const { $schema: _, ...jsonSchema } = z.toJSONSchema(schema, { io, unrepresentable: "any" });
  const steps = pointer.map((step) => step.replaceAll("~", "~0").replaceAll("/", "~1"));
  const root = `"$ref":"#/${steps.map(encodeURIComponent).join("/")}`;
  return JSON.parse(JSON.stringify(jsonSchema).replaceAll('"$ref":"#', root));
}
