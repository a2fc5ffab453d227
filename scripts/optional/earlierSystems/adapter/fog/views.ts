/**
 * Gives responses the form that Fog Compute's clients read.
 *
 * At a route's own path, Fog Compute's fields are added beside ours, and ours stay where the two differ. So a list stays
 * a list, although Fog Compute has an object there. Under `/fog`, Fog Compute's form takes precedence.
 */
import type { Context, Hono } from "hono";

/** Computes Fog Compute's form of a successful response from ours. */
export type View = (body: never, context: Context) => object | Promise<object>;
/** By route. */
export type Views = Readonly<Record<string, View>>;

const prefix = "/fog";

/**
 * The control panel polls these through its Next.js server, which caches the first response with status 200 for ever,
 * whatever its headers say. So under `/fog` they have status 203, which stands for a response that a proxy has changed.
 */
const polledRoutes = [
  "GET /api/dashboard/stats",
  "GET /api/betanet/status",
  "GET /api/benchmarks/data",
];

/** Call this before the routes' own handlers are added. */
export function addViews(app: Hono, views: Views): void {
  const prefixed = new WeakSet<Request>();
  app.all(`${prefix}/:path{(?:api/.+|health)}`, ({ req }) => {
    const url = new URL(req.url);
    url.pathname = `/${req.param("path")}`;
    const { method, headers, body, signal } = req.raw;
    const request = new Request(url, { method, headers, body, signal, duplex: "half" });
    prefixed.add(request);
    return app.fetch(request);
  });
  for (const [route, view] of Object.entries(views)) {
    const [method = "", path = ""] = route.split(" ");
    app.on(method, path, async (context, next) => {
      await next();
      if (!context.res.ok) return;
      const ours: unknown = await context.res.json();
      const theirs = await view(ours as never, context);
      const status = polledRoutes.includes(route) ? 203 : 200;
      context.res = prefixed.has(context.req.raw)
        ? Response.json(addBeside(theirs, ours), { status })
        : Response.json(addBeside(ours, theirs));
    });
  }
}

/** Adds the fields that `base` lacks, at any depth. Lists are matched by position. */
function addBeside(base: unknown, extra: unknown): unknown {
  if (base === undefined) return extra;
  if (Array.isArray(base) && Array.isArray(extra)) {
    return base.map((item, index) => addBeside(item, extra[index]));
  }
  if (!isRecord(base) || !isRecord(extra)) return base;
  const names = Object.keys({ ...base, ...extra });
  return Object.fromEntries(names.map((name) => [name, addBeside(base[name], extra[name])]));
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** @returns null if there is nothing to take a share of */
export function share(part: number, total: number): number | null {
  return total > 0 ? part / total : null;
}

export function sum<Item>(items: readonly Item[], select: (item: Item) => number): number {
  return items.reduce((total, item) => total + select(item), 0);
}
