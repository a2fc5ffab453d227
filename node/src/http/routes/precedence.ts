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

/** Keeps only the last declaration of each route that may be replaced. */
export function withoutReplaced<Route extends { readonly method: string; readonly path: string }>(
  routes: readonly Route[],
  replaceable: readonly string[],
): readonly Route[] {
  const keys = routes.map(toRouteKey);
  return routes.filter((route, index) => {
    const key = toRouteKey(route);
    return !replaceable.includes(key) || keys.lastIndexOf(key) === index;
  });
}

const isParameter = (segment: string): boolean => segment.startsWith("{");
const segmentKinds = (path: string): string =>
  path.replace(/[^/]+/g, (segment) => (isParameter(segment) ? "1" : "0"));
