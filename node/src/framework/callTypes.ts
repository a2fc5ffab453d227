/** The types that tell a service's clients what to send to each call, and what it returns. */
import type { z } from "zod";
import type { RouteParams } from "./route.ts";

export type None = z.ZodUndefined;

export type CallTypes<
  Route extends string,
  Body extends z.ZodType,
  Query extends z.ZodType,
  Result,
> = {
  readonly [Name in Route]: {
    readonly params: RouteParams<Route>;
    readonly query: z.input<Query>;
    readonly body: z.input<Body>;
    readonly result: Result;
  };
};

export type WatchTypes<Route extends string, Row> = {
  readonly [Name in Route]: { readonly row: Row };
};
