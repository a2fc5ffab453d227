/**
 * The types of a service's calls, taken from its declarations. Only types are used, so none of
 * the service's code is included.
 *
 * For each route, a service's `asked` gives the types of request and result.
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

export type ResultOf<Call> = PartOf<Call, "result">;
export type RowOf<Call> = PartOf<Call, "row">;

type PartOf<Call, Name extends string> = unknown extends Call
  ? unknown
  : Call extends { readonly [Key in Name]: infer Value }
    ? Json<Value>
    : never;

/** The type of a value after JSON: a Date becomes text. */
type Json<Value> = Value extends { toJSON(): infer Written }
  ? Written
  : Value extends object
    ? { [Name in keyof Value]: Json<Value[Name]> }
    : Value;

/** The arguments of a call, from its route and schemas. They are required only if these require them. */
export type CallArguments<Call> = unknown extends Call
  ? Pick<CallInput, "params" | "query" | "body">
  : Call extends {
        readonly params: infer Params;
        readonly query: infer Query;
        readonly body: infer Body;
      }
    ? Part<"params", Params, object> & Part<"query", QueryInput<Query>, object> & Part<"body", Body>
    : never;

/** A call without the fields that the client adds when it signs. A body that has no others may be left out. */
export type Unsigned<Call> = Call extends { readonly body: infer Body }
  ? Omit<Call, "body"> & { readonly body: RemainingBody<Omit<Body, "by" | "nonce" | "signature">> }
  : Call;

type RemainingBody<Body> = object extends Body ? Body | undefined : Body;

/** @param Default the value that is sent when the argument is left out */
type Part<Name extends string, Given, Default = undefined> = [Given] extends [undefined]
  ? unknown
  : [keyof Given, Default] extends [never, object]
    ? unknown
    : [Default] extends [Given]
      ? { readonly [Key in Name]?: Given }
      : { readonly [Key in Name]: Given };

/** A URL's query is text. Where a schema converts it to a number, a number may be given directly. */
type QueryInput<Query> = Query extends object
  ? { [Name in keyof Query]: unknown extends Query[Name] ? string | number | boolean : Query[Name] }
  : Query;
