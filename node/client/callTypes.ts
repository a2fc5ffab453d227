/**
 * The types of a service's calls, derived from its declarations. Only types are imported, so the client bundles none of
 * the service's code.
 *
 * A service's `asked` property maps each route to its request and result types.
 */

import type { CallInput } from "./request.ts";

/** Any service created by the framework's `service()`. */
export type Declared = { readonly asked?: unknown };

/** Without a service's declarations any route can be called. Its result is `unknown`. */
type Undeclared = { readonly [Route in `${string} /${string}`]: unknown };

export type CallsOf<Of extends Declared> = unknown extends Of["asked"]
  ? Undeclared
  : NonNullable<Of["asked"]>;
export type RoutesOf<Of extends Declared> = keyof CallsOf<Of> & string;
export type WatchRoutes<Of extends Declared> = {
  [Route in RoutesOf<Of>]: CallsOf<Of>[Route] extends infer Call
    ? unknown extends Call
      ? Route
      : Call extends { readonly row: unknown }
        ? Route
        : never
    : never;
}[RoutesOf<Of>];

export type ResultOf<Call> = JsonProperty<Call, "result">;
export type RowOf<Call> = JsonProperty<Call, "row">;

type JsonProperty<Call, Name extends string> = unknown extends Call
  ? unknown
  : Call extends { readonly [Key in Name]: infer Value }
    ? Json<Value>
    : never;

/** The type of a value after a JSON round trip: for example, a Date becomes a string. */
type Json<Value> = Value extends { toJSON(): infer Written }
  ? Written
  : Value extends infer List & WithoutChanges
    ? Json<List>
    : Value extends object
      ? { -readonly [Name in keyof Value]: Json<Value[Name]> }
      : Value;

/** Marks a list of a stored row, which the service cannot change in place. A client gets its own copy. */
type WithoutChanges = Readonly<Record<Exclude<keyof unknown[], keyof (readonly unknown[])>, never>>;

/**
 * The arguments of a call, derived from its route and schemas. An argument is required only if the route or its schema
 * requires it.
 */
export type CallArguments<Call> = unknown extends Call
  ? Pick<CallInput, "params" | "query" | "body">
  : Call extends {
        readonly params: infer Params;
        readonly query: infer Query;
        readonly body: infer Body;
      }
    ? ArgumentProperty<"params", Params, object> &
        ArgumentProperty<"query", QueryInput<Query>, object> &
        ArgumentProperty<"body", Body>
    : never;

/**
 * A call without the fields that the client adds when it signs. If the body has no other required fields, it may be
 * omitted.
 */
export type Unsigned<Call> = Call extends { readonly body: infer Body }
  ? Omit<Call, "body"> & { readonly body: RemainingBody<Omit<Body, "by" | "nonce" | "signature">> }
  : Call;

type RemainingBody<Body> = object extends Body ? Body | undefined : Body;

/** @param Default the value that is sent when the argument is left out */
type ArgumentProperty<Name extends string, Argument, Default = undefined> = [Argument] extends [
  undefined,
]
  ? unknown
  : [keyof Argument, Default] extends [never, object]
    ? unknown
    : [Default] extends [Argument]
      ? { readonly [Key in Name]?: Argument }
      : { readonly [Key in Name]: Argument };

/**
 * Query parameters are strings. If a schema converts a parameter to a number, the caller may pass a number directly.
 */
type QueryInput<Query> = Query extends object
  ? { [Name in keyof Query]: unknown extends Query[Name] ? string | number | boolean : Query[Name] }
  : Query;
