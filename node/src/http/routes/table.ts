/**
 * Every route that a node serves. The servers of both ports, the check of a service, `inMemory` and the manual all read
 * this table.
 */
import type { AnyService } from "../../framework/anyService.ts";
import { paths as etcdPaths } from "../etcd/gatewayPaths.ts";
import { aliasRoutes, type FetchHandler } from "./aliasRoutes.ts";
import { backupRoutes } from "./backupRoutes.ts";
import { effectRoutes } from "./effectRoutes.ts";
import type { AppOptions, Endpoint } from "./endpoint.ts";
import { grantRoutes } from "./grantRoutes.ts";
import { logRoutes } from "./logRoutes.ts";
import { nodeRoutes } from "./nodeRoutes.ts";
import type { RouteDescription } from "./openapi.ts";
import { byPrecedence, matchesPath, toRouteKey, withoutReplaced } from "./precedence.ts";
import { privateRoutes } from "./privateRoutes.ts";
import { reclaimRoute } from "./reclaimRoute.ts";
import { sealCheckRoute } from "./sealCheckRoute.ts";
import { serviceRoutes } from "./serviceRoutes.ts";
import { shareRoutes } from "./shareRoutes.ts";
import { summaryRoute } from "./summary.ts";

type RouteServer = "router" | "etcd" | "probe";
type DirectRoute = RouteDescription & { readonly server: RouteServer };

/** The routes that etcd has too. They respond as etcd does, so they bypass the router. */
export const directRoutes: readonly DirectRoute[] = [
  { method: "GET", path: "/version", about: "the version of etcd's API", server: "etcd" },
  ...["/livez", "/readyz"].flatMap((path): DirectRoute[] => [
    { method: "GET", path, about: "a health check", server: "probe" },
    { method: "GET", path: `${path}/{check}`, about: `the same as ${path}`, server: "probe" },
  ]),
  ...["/v3", "/v3beta", "/v3alpha"].flatMap((prefix) =>
    Object.entries(etcdPaths).map(
      ([name, about]): DirectRoute => ({
        method: "POST",
        path: `${prefix}/${name}`,
        about,
        server: "etcd",
      }),
    ),
  ),
];

export const sealedPath = "/sealed";

/** Only the public port has these, and only with `SITES`. They bypass the router, so a service may use the path too. */
export const sealedRoutes: readonly RouteDescription[] = [
  {
    method: "GET",
    path: sealedPath,
    about: "this member's key for sealed calls, signed by its wallet",
  },
  { method: "POST", path: sealedPath, about: "a web page's call, encrypted to that key" },
];

/** A service that is older than these routes may have one of them, and then replaces it. */
const replaceableOwnRoutes = ["GET /livez", "GET /readyz", "GET /summary", "GET /transactions"];

type RouteSources = Pick<AppOptions, "services" | "aliases" | "summaries" | "replaceableRoutes">;

/**
 * The router's routes.
 *
 * @param dispatch handles the requests that aliases and the summary make to other routes
 */
export function listRoutes(options: RouteSources, dispatch: FetchHandler): readonly Endpoint[] {
  const declaredRoutes = [
    ...nodeRoutes,
    ...backupRoutes,
    sealCheckRoute,
    reclaimRoute,
    ...shareRoutes,
    ...privateRoutes,
    ...grantRoutes,
    ...effectRoutes,
    ...logRoutes,
    summaryRoute(options.summaries ?? [], dispatch),
    ...serviceRoutes(options.services),
  ];
  const ownRoutes = withoutReplaced(declaredRoutes, [
    ...replaceableOwnRoutes,
    ...(options.replaceableRoutes ?? []),
  ]);
  const aliases = aliasRoutes(options.aliases ?? [], ownRoutes, dispatch);
  return [...ownRoutes, ...aliases];
}

/** @returns a message for each route of a service that would never be called, because it is taken */
export function findTakenRoutes(
  services: readonly AnyService[],
  replaceableRoutes: readonly string[] = [],
): readonly string[] {
  const ownRoutes = [...listRoutes({ services: [] }, () => Response.error()), ...directRoutes];
  const owners = new Map(ownRoutes.map((route) => [toRouteKey(route), "the node"]));
  // The public port has no console, so a service may have the root there.
  owners.delete("GET /");
  // The built-in services come first, so the service that replaces a route is a user's.
  const replaceable = new Set([...replaceableOwnRoutes, ...replaceableRoutes]);
  return services.flatMap(({ name, calls }) =>
    calls.flatMap((call) => {
      const key = toRouteKey(call);
      const owner = owners.get(key);
      owners.set(key, name);
      if (owner === undefined || replaceable.delete(key)) return [];
      return `${name}: ${call.route} is a route of ${owner}: choose another path`;
    }),
  );
}

/** Chooses the server of a request. Paths that begin like etcd's, and that nobody has declared, get etcd's errors. */
export function createServerFinder(services: readonly AnyService[]) {
  const firstSegments = new Map(
    directRoutes.map(({ path, server }) => [firstSegment(path), server]),
  );
  const declared = serviceRoutes(services).map(
    (route) => ({ ...route, server: "router" }) as const,
  );
  // A service's route comes first, because it may replace a probe.
  const routes = [...declared, ...directRoutes].toSorted(byPrecedence);
  const fixed = new Map(routes.toReversed().map((route) => [toRouteKey(route), route.server]));
  return (method: string, url: string): RouteServer => {
    const [path = ""] = url.split("?", 1);
    const fallback = firstSegments.get(firstSegment(path));
    if (fallback === undefined) return "router";
    const server = fixed.get(`${method} ${path}`);
    if (server !== undefined) return server;
    const matching = routes.filter((route) => matchesPath(route.path, path));
    return (matching.find((route) => route.method === method) ?? matching[0])?.server ?? fallback;
  };
}

function firstSegment(path: string): string | undefined {
  return path.split("/", 2)[1];
}
