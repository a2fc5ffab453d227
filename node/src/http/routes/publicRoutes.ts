/** Applies `PUBLIC_ROUTES`: its calls need no permission, and the public port's router has only them. */
import { quoted } from "../../errors.ts";
import type { AnyService, Call } from "../../framework/anyService.ts";
import { RequestError } from "../message/problem.ts";
import type { Endpoint } from "./endpoint.ts";
import type { RouteDescription } from "./openapi.ts";
import { toRouteKey } from "./precedence.ts";

/** The node's own routes that may be listed. The others take a login, or cost too much. */
const ownRoutes = ["GET /status", "GET /health"];

/**
 * Replaces the entry `open` by the routes that it stands for. If there are none, it stays, and is reported as a mistake.
 *
 * @param ownServices those of `SERVICES`
 */
export function expandPublicRoutes(
  ownServices: readonly AnyService[],
  routes: readonly string[],
): readonly string[] {
  const open = ownServices
    .flatMap(({ calls }) => calls)
    .filter(({ options }) => options.open === true)
    .map(({ route }) => route);
  return routes.flatMap((route) => (route === "open" && open.length > 0 ? open : route));
}

/** The leader checks a command's permission, whichever port the call came from. So the routes are open on both. */
export function openPublicRoutes(
  services: readonly AnyService[],
  routes: readonly string[],
): readonly AnyService[] {
  const listed = routes
    .map((route) => findCall(services, route))
    .filter((call) => call?.options.signedIn !== true);
  const open = (call: Call): Call =>
    listed.includes(call)
      ? { ...call, isPublic: true, options: { ...call.options, open: true } }
      : call;
  return services.map((service) =>
    service.calls.some((call) => listed.includes(call))
      ? { ...service, calls: service.calls.map(open) }
      : service,
  );
}

/** @returns null if every route can be served */
export function findPublicRoutesProblem(
  services: readonly AnyService[],
  routes: readonly string[],
): string | null {
  const sealed = routes.filter((route) => findCall(services, route)?.options.signedIn === true);
  if (sealed.length > 0)
    return `PUBLIC_ROUTES: ${sealed.join(", ")} cannot be public, because a signedIn route is only served sealed: remove it, and list the page's origin in SITES`;
  const unknown = routes.filter(
    (route) => !ownRoutes.includes(route) && !findCall(services, route),
  );
  if (unknown.length === 0) return null;
  if (unknown.includes("open"))
    return "PUBLIC_ROUTES: open stands for no route; expected a route with `open: true` in a service of your own";
  const declared = services.flatMap(({ calls }) => calls.map(({ route }) => route));
  const examples = [...declared.slice(-8), ...ownRoutes].join(", ");
  return `PUBLIC_ROUTES: ${unknown.join(", ")} cannot be public, because no service declares such a route; expected a service's route, or the node's status or health, such as ${examples}`;
}

/** Chooses the routes of a router that strangers can reach. */
export type RouteFilter = {
  isServed(route: RouteDescription): boolean;
  notFound(path: string): RequestError;
};

export function createPublicFilter(routes: readonly string[]): RouteFilter {
  return {
    isServed(route) {
      const key = toRouteKey(route);
      return route.declared?.call.isPublic ?? (ownRoutes.includes(key) && routes.includes(key));
    },
    notFound(path) {
      const message = `no such public path: ${quoted(path)}; expected one of PUBLIC_ROUTES: ${routes.join(", ") || "it has none"}`;
      return new RequestError({ code: "request.unknownPath" }, message);
    },
  };
}

/**
 * Keeps the listed routes. A route that competes with one of them for some paths stays too, and responds with 404.
 * Otherwise `GET /items/:id` would get the requests for an unlisted `GET /items/all`.
 */
export function selectPublicRoutes(
  endpoints: readonly Endpoint[],
  directRoutes: readonly RouteDescription[],
  { isServed, notFound }: RouteFilter,
): readonly Endpoint[] {
  const listed = endpoints.filter(isServed);
  const competing = [...endpoints.filter((each) => !listed.includes(each)), ...directRoutes].filter(
    (route) => listed.some((other) => overlaps(route, other)),
  );
  const handle: Endpoint["handle"] = (_, { req }) => Promise.reject(notFound(req.path));
  return [
    ...listed,
    ...competing.map(({ method, path, about }) => ({ method, path, about, handle })),
  ];
}

/** If a user's service has replaced a built-in route, the later declaration counts. */
function findCall(services: readonly AnyService[], route: string): Call | undefined {
  const [method = "", path = ""] = route.split(" ");
  const key = toRouteKey({ method, path });
  return services.flatMap(({ calls }) => calls).findLast((call) => toRouteKey(call) === key);
}

function overlaps(one: RouteDescription, other: RouteDescription): boolean {
  const [a, b] = [one.path.split("/"), other.path.split("/")];
  return (
    one.method === other.method &&
    a.length === b.length &&
    a.every((segment, index) => segment === b[index] || `${segment}${b[index]}`.includes("{"))
  );
}
