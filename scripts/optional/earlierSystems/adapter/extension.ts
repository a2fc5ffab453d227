/** What one client adds to the adapter's server. The server checks a request's origin before any of this runs. */
import type { Context, Hono } from "hono";
import type { ChangeList } from "./lists.ts";
import type { WriteHandler } from "./writes.ts";

export type ForwardTarget = {
  readonly path?: string;
  readonly search?: string;
  /** Only for the routes of `lists.ts`. */
  readonly prepare?: ChangeList;
};

/** Sends the request to a member, optionally with another path or query, and converts the response. */
export type Forward = (context: Context, target?: ForwardTarget) => Promise<Response>;

export type Extension = {
  /** By route. */
  readonly writes: Readonly<Record<string, WriteHandler>>;
  /** Adds routes that take precedence over the server's own. */
  addRoutes(app: Hono, forward: Forward): void;
  /** @returns undefined if the path is not this client's */
  convertResponse(path: string, body: unknown): unknown;
};
