/** The public port serves the listed routes to anyone, and nothing else. */
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { livePath } from "../../../../node/src/http/routes/live.ts";
import { listRoutes } from "../../../../node/src/http/routes/table.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { loadAliases } from "../../../../node/src/services/load.ts";
import { type Adapters, realAdapters } from "../../../../node/src/startup/adapters.ts";
import { loadConfiguredServices } from "../../../../node/src/startup/services.ts";
import { freePort } from "../../../support/processes.ts";
import { createRequester } from "./request.ts";
import { createTestBed, type TestNode, until, useSimulator, type Variables } from "./testBed.ts";

const simulator = await useSimulator();
const SERVICES = join(import.meta.dirname, "../../../support/services/kiosk.ts");
const listed = [
  "GET /status",
  "POST /increment",
  "GET /items",
  "GET /items/:id",
  "PUT /items/{name}",
];

async function choose(variables: Variables = {}): Promise<Variables> {
  const PUBLIC_PORT = `${await freePort()}`;
  return {
    ROOT_PASSWORD: "none",
    SERVICES,
    PUBLIC_ROUTES: listed.join(),
    PUBLIC_PORT,
    ...variables,
  };
}

async function isOpen({ config }: TestNode): Promise<boolean> {
  const socket = connect(config.publicPort, "127.0.0.1");
  const result = await once(socket, "connect").catch(() => null);
  socket.destroy();
  return result !== null;
}

async function waitForPort(node: TestNode) {
  await until(async () => expect(await isOpen(node)).toBe(true));
  const url = `http://127.0.0.1:${node.config.publicPort}`;
  return { node, url, request: createRequester(url) };
}

async function servePublic(variables: Variables = {}, adapters: Partial<Adapters> = {}) {
  const bed = createTestBed(simulator);
  return { bed, ...(await waitForPort(await bed.start(await choose(variables), { adapters }))) };
}

/** @returns the whole response */
function sendRaw({ config }: TestNode, text: string): Promise<string> {
  const socket = connect(config.publicPort, "127.0.0.1");
  socket.write(text);
  return readText(socket).catch(() => "");
}

test("PUBLIC_ROUTES, PUBLIC_PORT: a stranger may call the listed routes on both ports, and has no name", async () => {
  const { node, request } = await servePublic();
  expect((await request("POST /increment")).body).toMatchObject({ value: 1 });
  expect((await node.request("POST /increment")).body).toMatchObject({ value: 2 });
  expect((await request("GET /status")).body).toMatchObject({ role: "leader" });
  expect((await request("PUT /items/a")).body).toEqual({ caller: null });
  expect((await node.request("GET /counter")).status).toBe(401);
  expect((await request("GET /increment")).status).toBe(405);
});

test("without the setting, the port is closed and the routes need a permission", async () => {
  const node = await createTestBed(simulator).serve(await choose({ PUBLIC_ROUTES: "" }));
  const server = createServer().listen(node.config.publicPort, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  expect((await node.request("POST /increment")).status).toBe(401);
  expect(node.lines.filter(({ sentence }) => sentence.includes("public port"))).toEqual([]);
});

test("no other route of the client port is served, even with permissions off", async () => {
  const { node, request } = await servePublic({ ROOT_PASSWORD: "" });
  const services = await loadConfiguredServices(node.config, null);
  const all = listRoutes({ services, aliases: await loadAliases(services) }, () =>
    Response.error(),
  );
  const routes = all.map(({ method, path }) => `${method} ${path.replace(/\{\w+\}/g, "1")}`);
  const served = ["GET /status", "POST /increment", "GET /items", "GET /items/1", "PUT /items/1"];
  expect(routes).toEqual(
    expect.arrayContaining([...served, "POST /guess", "GET /items/all", "POST /login"]),
  );
  const others = [
    ...routes.filter((route) => !served.includes(route)),
    ...["POST /v3/kv/put", "POST /v3/kv/range", "GET /version", "GET /readyz", "GET /livez"],
  ];
  const statuses = new Map<string, number>();
  for (const route of others) statuses.set(route, (await request(route)).status);
  expect([...statuses].filter(([, status]) => status !== 404)).toEqual([]);
  expect((await request("GET /counter")).text).toContain("PUBLIC_ROUTES: GET /status, POST");
});

test("no spelling of a path, no upgrade and no HTTP/2 leads to another route", async () => {
  const { node, url } = await servePublic({ ROOT_PASSWORD: "" });
  const get = (target: string, headers = "connection: close") =>
    sendRaw(node, `GET ${target} HTTP/1.0\r\nhost: a\r\n${headers}\r\n\r\n`);
  for (const target of ["/status/../log", "/status/%2e%2e/log", "/status\\..\\log"])
    expect(await get(target), target).toMatch(/^HTTP\/1.1 400/);
  const targets = ["//log", "http://a/log", "/items/%61ll", "/items/all/"];
  for (const target of targets) expect(await get(target), target).toMatch(/^HTTP\/1.1 404/);
  const upgrade = `connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: ${btoa("k".repeat(16))}`;
  expect(await get(livePath, upgrade)).toMatch(/^HTTP\/1.1 404/);
  expect(await get("/items", upgrade)).toMatch(/^HTTP\/1.1 200/);
  const session = connectHttp2(url).on("error", () => undefined);
  await expect(once(session.request({ ":path": "/status" }), "response")).rejects.toThrow();
});

test("root's token is refused on the public port", async () => {
  const { node, request } = await servePublic({ ROOT_PASSWORD: await hashPassword("right") });
  const login = await node.request("POST /v3/auth/authenticate", {
    name: "root",
    password: "right",
  });
  const headers = { authorization: (login.body as { token: string }).token };
  const refused = await request("POST /increment", undefined, { headers });
  expect(refused).toMatchObject({ status: 400, text: expect.stringContaining("Authorization") });
  expect((await node.request("GET /counter", undefined, { headers })).body).toMatchObject({
    value: 0,
  });
});

test("public writes count against the anonymous share", async () => {
  const { request } = await servePublic({ STORE_ANONYMOUS_QUOTA: "1MiB" });
  for (let nth = 0; nth < 10; nth += 1) await request(`PUT /items/${nth}`);
  expect((await request("PUT /items/more")).body).toMatchObject({ code: "anonymous.full" });
});

test("while permissions are off, only local pages may call the port", async () => {
  const { request } = await servePublic({ ROOT_PASSWORD: "" });
  const sendFrom = async (route: string, origin: string) =>
    (await request(route, undefined, { headers: { origin } })).status;
  for (const route of ["GET /status", "POST /increment"]) {
    expect(await sendFrom(route, "http://localhost:3000")).toBe(200);
    expect(await sendFrom(route, "https://page.example")).toBe(403);
  }
});

test("with permissions on, pages of any origin may call the port, and read its refusals", async () => {
  const { node, url } = await servePublic();
  const origin = "https://page.example";
  expect((await node.request("GET /status", undefined, { headers: { origin } })).status).toBe(200);
  const headers = {
    origin,
    "access-control-request-method": "PUT",
    "access-control-request-headers": "idempotency-key",
  };
  const responses = [
    await fetch(`${url}/items/a`, { method: "OPTIONS", headers }),
    await fetch(`${url}/increment`, { method: "POST", headers: { origin } }),
    await fetch(`${url}/log`, { headers: { origin } }),
  ];
  expect(responses.map(({ status }) => status)).toEqual([204, 200, 404]);
  expect(responses[0]?.headers.get("access-control-allow-headers")).toBe("*");
  for (const response of responses)
    expect(response.headers.get("access-control-allow-origin")).toBe("*");
});

test("a page can also read why its request was not parsed", async () => {
  const { node } = await servePublic();
  const response = await sendRaw(node, `GET /status HTTP/1.1\r\nx: ${"a".repeat(70_000)}\r\n\r\n`);
  expect(response).toMatch(/^HTTP\/1.1 431 .*\r\naccess-control-allow-origin: \*\r\n/s);
});

const asEventSource = { accept: "text/event-stream", origin: "http://localhost:3000" };
const retryStream = { status: 200, text: expect.stringMatching(/^retry: [1-4]\d{3}\n$/) };

test("a browser's stream over the rate limit is told when to return, and counts as refused", async () => {
  const { bed, node, url, request } = await servePublic({ RATE_LIMIT: "1", LOG_LEVEL: "debug" });
  bed.stepClock(2_000);
  await request("GET /items");
  const response = await fetch(`${url}/items`, { headers: asEventSource });
  expect({ status: response.status, text: await response.text() }).toEqual(retryStream);
  expect(response.headers.get("content-type")).toBe("text/event-stream");
  await node.request("GET /items");
  expect(await node.request("GET /items", undefined, { headers: asEventSource })).toMatchObject(
    retryStream,
  );
  await until(() => expect(JSON.stringify(node.lines)).toContain('"route":"/items","status":429'));
  bed.stepClock(2_000);
  expect((await node.request("GET /metrics")).text).toContain('path="other",status="429"} 2');
});

test("only a browser's stream gets 200 while there is no leader, and only for a temporary refusal", async () => {
  const startHttp: Adapters["startHttp"] = ({ service, ...options }) => {
    const query = () => Promise.reject(new CallError({ code: "leader.unknown" }, "no leader"));
    return realAdapters.startHttp({ ...options, service: { ...service, query } });
  };
  const { request } = await servePublic({}, { startHttp });
  const get = (path: string, headers: Record<string, string>) =>
    request(`GET ${path}`, undefined, { headers });
  const { accept, origin } = asEventSource;
  expect(await get("/items", asEventSource)).toMatchObject(retryStream);
  expect(await get("/items", { accept, "sec-fetch-site": "same-origin" })).toMatchObject(
    retryStream,
  );
  expect((await get("/items", { accept })).status).toBe(503);
  expect((await get("/items", { origin })).status).toBe(503);
  expect((await get("/nothing", asEventSource)).status).toBe(404);
});

test("PUBLIC_ROUTES=open serves the open routes of the user's services, and no others", async () => {
  const { node, request } = await servePublic({ PUBLIC_ROUTES: "open,GET /status" });
  expect((await request("POST /guess")).body).toEqual({ isRight: false });
  expect((await request("GET /status")).status).toBe(200);
  expect((await request("GET /me")).status).toBe(404);
  const services = await loadConfiguredServices({ ...node.config, servicesOn: null }, null);
  const calls = services.flatMap((service) => service.calls);
  expect(calls.filter(({ options }) => options.open).length).toBeGreaterThan(2);
  expect(calls.filter(({ isPublic }) => isPublic).map(({ route }) => route)).toEqual([
    "POST /guess",
  ]);
  await expect(loadConfiguredServices({ ...node.config, services: [] }, null)).rejects.toThrow(
    "open stands for no route",
  );
});

test("a service's GET / is served on the public port, and the client port keeps its list", async () => {
  const { node, request } = await servePublic({ PUBLIC_ROUTES: "GET /" });
  expect((await request("GET /")).body).toBe("welcome");
  const { endpoints } = (await node.request("GET /")).body as { endpoints: { path: string }[] };
  expect(endpoints.filter(({ path }) => path === "/")).toHaveLength(1);
});

test.each(["", "none"])(
  "a failed command is logged with the request's id, with ROOT_PASSWORD=%s",
  async (ROOT_PASSWORD) => {
    const { node, request } = await servePublic({ ROOT_PASSWORD, PUBLIC_ROUTES: "POST /jam" });
    const headers = { "x-request-id": "order-17" };
    expect((await request("POST /jam", undefined, { headers })).status).toBe(500);
    expect(JSON.stringify(node.lines)).toMatch(/"requestId":"order-17","reason":"[^"]*paper jam/);
  },
);

test("X-Forwarded-For changes no limit, and visitors do not use up the client port's", async () => {
  const { bed, node, request } = await servePublic({
    RATE_LIMIT: "1",
    TRUSTED_PROXIES: "127.0.0.1",
  });
  bed.stepClock(2_000);
  const from = (client: string) => ({ headers: { "x-forwarded-for": client } });
  expect((await request("GET /status", undefined, from("192.0.2.1"))).status).toBe(200);
  expect((await request("GET /status", undefined, from("192.0.2.2"))).status).toBe(429);
  expect((await node.request("GET /status")).status).toBe(200);
});

test("the gateway's network must name each client, and gains no right by that", async () => {
  const { bed, node } = await servePublic({ RATE_LIMIT: "2", PROXY_PROTOCOL_FROM: "127.0.0.1" });
  bed.stepClock(2_000);
  const send = async (client: string, route = "GET /status") => {
    const text = `PROXY TCP4 ${client} 10.0.0.2 1 80\r\n${route} HTTP/1.0\r\n\r\n`;
    return (await sendRaw(node, text)).slice(9, 12);
  };
  const statuses = [];
  for (const last of [1, 1, 1, 2]) statuses.push(await send(`192.0.2.${last}`));
  expect(statuses).toEqual(["200", "200", "429", "200"]);
  expect(await send("127.0.0.1", "GET /counter")).toBe("404");
  expect(await sendRaw(node, "GET /status HTTP/1.0\r\n\r\n")).toBe("");
});

test("watches have their own limit on the public port, and leave room for calls on both ports", async () => {
  const limits = { ...httpLimits, connectionsMax: 32, publicStreamsMax: 12 };
  const startHttp: Adapters["startHttp"] = (options) =>
    realAdapters.startHttp({ ...options, limits });
  const { node, url, request } = await servePublic({}, { startHttp });
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const watch = () =>
    fetch(`${url}/items`, { headers: { accept: "text/event-stream" }, signal: stop.signal });
  const streams = await Promise.all(Array.from({ length: 12 }, watch));
  expect(new Set(streams.map(({ status }) => status))).toEqual(new Set([200]));
  expect(await (await watch()).json()).toMatchObject({ status: 503, code: "overloaded" });
  expect(JSON.stringify(node.lines)).toContain("because too many watches are open");
  expect((await node.request("GET /ws/metrics")).body).toMatchObject({
    refusals: [{ remedy: expect.stringContaining("NODE_MEMORY_LIMIT") }],
  });
  expect((await request("POST /increment")).status).toBe(200);
  await streams[0]?.body?.cancel();
  await until(async () => expect((await watch()).status).toBe(200));

  const flood = Array.from({ length: 64 }, () => connect(Number(new URL(url).port), "127.0.0.1"));
  onTestFinished(() => {
    for (const socket of flood) socket.destroy();
  });
  await Promise.any(flood.map((socket) => once(socket.resume(), "close")));
  expect((await node.request("POST /increment")).status).toBe(200);
});

test("visitors have their own limit on calls, so their flood is shed and the operator is served", async () => {
  const [arrived, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let isHeld = false;
  const callLimits = { callsMin: 1, callsInitial: 1, callsMax: 1, targetMs: 150, intervalMs: 100 };
  const startHttp: Adapters["startHttp"] = ({ service, ...options }) => {
    const command: typeof service.command = async (...args) => {
      if (!isHeld) {
        isHeld = true;
        arrived.resolve();
        await released.promise;
      }
      return await service.command(...args);
    };
    return realAdapters.startHttp({ ...options, callLimits, service: { ...service, command } });
  };
  const { node, request } = await servePublic({}, { startHttp });
  const first = request("POST /increment");
  await arrived.promise;
  expect((await request("POST /increment")).body).toMatchObject({ code: "overloaded" });
  expect((await node.request("POST /increment")).body).toMatchObject({ value: 1 });
  released.resolve();
  expect((await first).body).toMatchObject({ value: 2 });
});

test("the port opens only once the member serves, and closes with its streams while it does not", async () => {
  let isCutOff = true;
  let checkCount = 0;
  const startHttp: Adapters["startHttp"] = (options) => {
    const health = () => {
      checkCount += 1;
      const noLeader = { ok: false, condition: "noLeader", reason: "cut off" } as const;
      return isCutOff ? noLeader : options.service.health();
    };
    return realAdapters.startHttp({ ...options, service: { ...options.service, health } });
  };
  const node = await createTestBed(simulator).start(await choose(), { adapters: { startHttp } });
  await until(() => expect(checkCount).toBeGreaterThan(1));
  expect(await isOpen(node)).toBe(false);
  isCutOff = false;
  const { url, request } = await waitForPort(node);
  const stream = await fetch(`${url}/items`, { headers: { accept: "text/event-stream" } });
  [isCutOff, checkCount] = [true, 0];
  await expect(stream.text()).rejects.toThrow();
  // An election does not close it.
  expect(checkCount).toBeGreaterThan(5);
  expect(await isOpen(node)).toBe(false);
  isCutOff = false;
  await waitForPort(node);
  expect((await request("POST /increment")).status).toBe(200);
  await node.stop();
  expect(await isOpen(node)).toBe(false);
});

test("a port that is taken is reported, and opened once it is free", async () => {
  const variables = await choose();
  const other = createServer().listen(Number(variables.PUBLIC_PORT), "127.0.0.1");
  const node = await createTestBed(simulator).serve(variables);
  await until(() => expect(JSON.stringify(node.lines)).toContain("expected a free PUBLIC_PORT"));
  other.close();
  const { request } = await waitForPort(node);
  expect((await request("POST /increment")).status).toBe(200);
});

test("while the leader lacks the setting, a caller is told to retry, and the retry counts once", async () => {
  const bed = createTestBed(simulator, 3);
  const before = await choose({ PUBLIC_ROUTES: "" });
  const leader = await bed.start(before);
  await until(() => expect(bed.chain.listings.size).toBe(1));
  const follower = await bed.start(await choose(), { instance: 1 });
  await bed.serve(await choose(), { instance: 2 });
  const { request } = await waitForPort(follower);
  const increment = () =>
    request("POST /increment", undefined, { headers: { "idempotency-key": "k" } });
  const refused = await increment();
  expect(refused).toMatchObject({
    status: 503,
    text: expect.stringContaining("leader's PUBLIC_ROUTES"),
  });
  await leader.stop();
  await until(async () => expect((await increment()).body).toMatchObject({ value: 1 }));
  expect((await increment()).body).toMatchObject({ value: 1 });
});

test("a listed route that no service has is a mistake, and a member runs without it", async () => {
  const PUBLIC_ROUTES = "POST /login,GET /backup,POST /incremnt,GET /health";
  const { node, request } = await servePublic({ PUBLIC_ROUTES });
  const problem = /POST \/login, GET \/backup, POST \/incremnt cannot be public/;
  await expect(loadConfiguredServices(node.config, null)).rejects.toThrow(problem);
  expect(node.lines.map(({ sentence }) => sentence)).toContainEqual(expect.stringMatching(problem));
  expect((await request("GET /health")).status).toBe(200);
  expect((await request("POST /login")).status).toBe(404);
});
