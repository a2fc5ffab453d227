/** `METHOD /path/:parameter`: the name of a call, in declarations, permissions, metrics and clients alike. */

export type CommandRoute = `${"POST" | "PUT" | "PATCH" | "DELETE"} /${string}`;
export type QueryRoute = `GET /${string}`;
/** The route of a query with a body. */
export type BodyQueryRoute = `POST /${string}`;

/** `{ id: string }` for `"POST /lots/:id/bids"`. */
export type RouteParams<Route extends string> = {
  readonly [Name in ParamNames<Route>]: string;
};

type ParamNames<Path extends string> = Path extends `${string}/:${infer Name}/${infer Rest}`
  ? Name | ParamNames<`/${Rest}`>
  : Path extends `${string}/:${infer Name}`
    ? Name
    : never;

const routePattern = /^(GET|POST|PUT|PATCH|DELETE) ((?:\/(?::[A-Za-z]\w*|[\w.~-]+))+|\/)$/;

/** Replaces each `:parameter` in the route with its URL-encoded value. */
export function fillRouteParams(route: string, params: Readonly<Record<string, string>>): string {
  return route.replace(/:(\w+)/g, (_, name: string) => encodeURIComponent(params[name] ?? ""));
}

/** @throws Error if the route is invalid */
export function parseRoute(route: string): { readonly method: string; readonly path: string } {
  const [, method, path] = routePattern.exec(route) ?? [];
  if (method === undefined || path === undefined) {
    throw new Error(`"${route}" is not a route: expected one such as "POST /lots/:id/bids"`);
  }
  return { method, path };
}
