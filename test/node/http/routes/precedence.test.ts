/** A request means the same route, whichever way it enters the node. */
import type { IncomingMessage } from "node:http";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { AnyService } from "../../../../node/src/framework/anyService.ts";
import { service } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { collectHotCalls, findHotCall } from "../../../../node/src/http/hotPath.ts";
import {
  loadBuiltIn,
  noExternalSystems,
  replaceableRoutes,
} from "../../../../node/src/services/load.ts";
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

test("the router and the fast path choose the same route, whatever the order of declaration", async () => {
  const sent = fc.array(literals, { minLength: 1, maxLength: 3 }).map(toPath);
  const property = fc.property(paths, sent, async (declared, path) => {
    const services = [serviceWithRoutes(declared)];
    const chosen = await findChosenRoute(services, `${path}/?`);
    expect(await findChosenRoute([serviceWithRoutes(declared.toReversed())], path)).toBe(chosen);
    const request = { method: "POST", url: path, headers: { host: "a" } } as IncomingMessage;
    const hot = findHotCall(collectHotCalls(services), request);
    if (hot !== undefined) expect(chosen).toBe(hot.call.route);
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

test("a user's service replaces every route that 0.2.0 added, but no older one", async () => {
  const builtIn = await loadBuiltIn(noExternalSystems);
  const earlier = service("earlier", {});
  const routes = replaceableRoutes.map((key) => {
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

  const late = service("late", {}).query("GET /status", () => 1);
  expect(() => createApp({ ...fixture(), services: [late], replaceableRoutes })).toThrow(
    "is a route of the node",
  );
});

test("a service that overlaps a node route with parameters starts, and the node's route wins", async () => {
  const shop = service("shop", {}).query("GET /receipts/:number", () => "the shop's");
  const app = createApp({ ...fixture(), services: [shop], replaceableRoutes });
  expect(await (await app.request("/receipts/x")).json()).toMatchObject({ status: 400 });
});

test("a service cannot declare a route with the node's prefix", () => {
  expect(() => service("own", {}).query("GET /@cluster/a", () => 1)).toThrow("is not a route");
});
