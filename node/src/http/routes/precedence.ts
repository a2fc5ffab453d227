/** Selects between routes that match a request, whatever the order of their declarations. */

/** Sorts paths: a fixed segment goes before a parameter, from left to right. */
export function byPrecedence(one: { readonly path: string }, other: { readonly path: string }) {
  const [a, b] = [segmentKinds(one.path), segmentKinds(other.path)];
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** @param path a route's path, with its parameters in braces */
export function matchesPath(path: string, requested: string): boolean {
  const [segments, requestedSegments] = [path.split("/"), requested.split("/")];
  return (
    segments.length === requestedSegments.length &&
    segments.every((segment, index) => isParameter(segment) || segment === requestedSegments[index])
  );
}

/** The same for all paths that differ only in the names of their parameters. */
export function toRouteKey({ method, path }: { readonly method: string; readonly path: string }) {
  return `${method} ${path.replace(/\{\w+\}|:\w+/g, "{}")}`;
}

/**
 * Routes that 0.2.0 added. A service that was written before may have one of them, so a user's route replaces them. This
 * list does not grow: new routes begin with `/@cluster/`, which a service cannot declare.
 */
export const replaceableRoutes: ReadonlySet<string> = new Set([
  "GET /livez",
  "GET /readyz",
  "GET /summary",
  "GET /transactions",
  "POST /undeploy",
  "GET /api/v1/deployments/{}/output",
  "GET /api/v1/deployments/{}/usage",
  "GET /api/v1/deployments/{}/versions",
  "POST /api/v1/deployments/{}/versions/{}/rollback",
  "DELETE /api/v1/deployments/{}/volumes/{}",
  "GET /api/v1/governance/stats",
  "GET /api/v1/jobs/{}/log",
  "POST /api/v1/jobs/{}/log",
  "GET /api/v1/placement",
  "PUT /api/v1/placement",
  "GET /api/v1/schedules",
  "GET /api/v1/schedules/{}",
  "PUT /api/v1/schedules/{}",
  "DELETE /api/v1/schedules/{}",
  "GET /api/v1/volumes",
  "GET /api/v1/workers/live",
]);

const isParameter = (segment: string): boolean => segment.startsWith("{");
const segmentKinds = (path: string): string =>
  path.replace(/[^/]+/g, (segment) => (isParameter(segment) ? "1" : "0"));
