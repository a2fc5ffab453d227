/** Which route a request means. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { AnyService } from "../../../../node/src/framework/anyService.ts";
import { service, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import {
  loadBuiltIn,
  noExternalSystems,
  replaceableRoutes,
} from "../../../../node/src/services/load.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import { fixture } from "../fixture.ts";
import { host, start } from "../wire.ts";

const toPath = (segments: readonly string[]) => segments.map((each) => `/${each}`).join("");
const literals = fc.constantFrom("a", "b");
const paths = fc.uniqueArray(
  fc
    .array(fc.oneof(literals, fc.constant(":x")), { minLength: 1, maxLength: 3 })
    .map(numberParameters),
  { minLength: 1, maxLength: 8, selector: toPath },
);

function numberParameters(segments: readonly string[]): readonly string[] {
  return segments.map((each, at) => (each === ":x" ? `:x${at}` : each));
}

function serviceWithRoutes(routePaths: readonly (readonly string[])[]): AnyService {
  const any = service("any", {});
  for (const path of routePaths) any.command(`POST ${toPath(path)}` as "POST /", () => 1);
  return any;
}

/** The route that the router chose. */
async function findChosenRoute(
  services: readonly AnyService[],
  path: string,
): Promise<string | undefined> {
  const appOptions = fixture();
  await createApp({ ...appOptions, services }).request(path, { method: "POST" });
  const [, request] = appOptions.asked[0] ?? [];
  return request === undefined
    ? undefined
    : JSON.parse((request as { command: string }).command)[1];
}

test("the router chooses the same route, whatever the order of declaration", async () => {
  const sent = fc.array(literals, { minLength: 1, maxLength: 3 }).map(toPath);
  const property = fc.property(paths, sent, async (declared, path) => {
    const services = [serviceWithRoutes(declared)];
    const chosen = await findChosenRoute(services, `${path}?`);
    expect(await findChosenRoute([serviceWithRoutes(declared.toReversed())], path)).toBe(chosen);
  });
  await fc.assert(property, { numRuns: 200 });
});

test("a path with parameters handles methods that a fixed path lacks, and Allow lists them all", async () => {
  const lots = service("lots", {})
    .query("GET /lots/:id", ({ params }) => params.id)
    .command("POST /lots/close", () => 1);
  const app = createApp({ ...fixture(), services: [lots] });
  expect(await (await app.request("/lots/close")).json()).toBe("close");
  const { status, headers } = await app.request("/lots/close", { method: "PUT" });
  expect([status, headers.get("allow")]).toEqual([405, "GET, HEAD, POST, OPTIONS"]);
});

test("a user's service replaces every route that 0.2.0 added", async () => {
  const builtIn = await loadBuiltIn(noExternalSystems);
  const earlier = service("earlier", {});
  const own = ["GET /livez", "GET /readyz", "GET /summary", "GET /transactions"];
  const routes = [...own, ...replaceableRoutes].map((key) => {
    let count = 0;
    return key.replaceAll("{}", () => `:own${count++}`);
  });
  for (const route of routes) {
    if (route.startsWith("GET")) earlier.query(route as "GET /", () => route);
    else earlier.command(route as "POST /", () => route);
  }
  const { server, asked } = await start({}, { services: [...builtIn, earlier], replaceableRoutes });
  for (const route of routes) {
    const [method = "", path = ""] = route.replace(/:\w+/g, "x").split(" ");
    const response = await fetch(`http://${host}:${server.port}${path}`, { method });
    const body = await response.text();
    if (method === "GET") expect(body).toBe(JSON.stringify(route));
    else expect(JSON.stringify(asked.at(-1))).toMatch(new RegExp(`earlier.*${route}`));
  }
});

test.each([
  "GET /status",
  "GET /version",
  "GET /receipts/:id",
  "GET /docs/:page",
  "POST /v3/kv/put",
])("a service with the node's route %s is refused in its tests", (route) => {
  const shop = service("shop", {}).query(route as "GET /", () => 1);
  expect(() => inMemory([shop])).toThrow(`shop: ${route} is a route of the node`);
});

test("a test cannot pass an empty parameter either", () => {
  const cluster = inMemory([service("hall", {}).command("PUT /seats/:seat", () => 1)]);
  expect(() => cluster.call("PUT /seats/:seat", { params: { seat: "" } })).toThrow("empty");
});

test("a service gets the paths beside etcd's, and etcd keeps its own", async () => {
  const shop = service("shop", {})
    .query("POST /v3/:first/:second", { body: z.unknown() }, () => "any")
    .query("POST /v3/orders", { body: z.unknown() }, () => "orders")
    .query("GET /livez/deep", () => "deep")
    .query("GET /:name", () => "name");
  const { server } = await start({}, { services: [shop] });
  const send = async (method: string, path: string) =>
    (await fetch(`http://${host}:${server.port}${path}`, { method })).text();
  expect(await send("POST", "/v3/orders")).toBe('"orders"');
  expect(await send("POST", "/v3/kv/other")).toBe('"any"');
  expect(await send("GET", "/livez/deep")).toBe('"deep"');
  expect(await send("GET", "/livez/other")).toBe("ok\n");
  expect(await send("GET", "/version")).toContain("etcdserver");
  expect(await send("POST", "/v3/kv/range")).toContain("key is not provided");
  expect(await send("POST", "/v3/a/b/c")).toContain('"message":"Not Found"');
});

test.each([
  ["DELETE /seats/", 400],
  ["DELETE /seats//", 400],
  ["DELETE //seats/", 400],
  ["PUT /rooms//a1", 400],
  ["PUT /rooms/a/", 400],
  ["PUT /rooms/a//", 400],
  ["GET /seats/", 400],
  ["GET /seats?q=caf%E9", 400],
  ["GET /seats?q=caf%C3%A9+100%", 200],
  ["DELETE //tmp", 400],
  ["DELETE ///tmp", 400],
  ["PUT /rooms/", 400],
  ["PATCH /seats//a1", 400],
  ["GET //seats", 200],
  ["GET /seats/a1/", 200],
])("%s responds with %i, and never runs another command", async (request, status) => {
  const hall = service("hall", {})
    .query("GET /seats", { query: z.object({ q: z.string().optional() }) }, () => 1)
    .query("GET /seats/:seat", () => 1)
    .command("DELETE /tmp", () => 1)
    .command("DELETE /:tenant/tmp", () => 1)
    .command("DELETE /seats", () => 1)
    .command("DELETE /seats/:seat", () => 1)
    .command("PUT /rooms/:room", () => 1)
    .command("PUT /rooms/:room/:seat", () => 1);
  const { server, asked } = await start({}, { services: [hall] });
  const [method = "", path = ""] = request.split(" ");
  expect((await fetch(`http://${host}:${server.port}${path}`, { method })).status).toBe(status);
  expect(asked.filter(([kind]) => kind === "command")).toEqual([]);
});

test("a service cannot declare a route with the node's prefix", () => {
  expect(() => service("own", {}).query("GET /@cluster/a", () => 1)).toThrow("is not a route");
});
