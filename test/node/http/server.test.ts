import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Server } from "node:http";
import { expect, test } from "vitest";
import { service } from "../../../node/src/framework/service.ts";
import { httpLimits } from "../../../node/src/http/server.ts";
import { commandBytesMax } from "../../../node/src/stateMachine/limits.ts";
import { loneStore } from "../../support/loneStore.ts";
import {
  createBlockingService,
  host,
  increment,
  json,
  nextResponse,
  readUntilClosed,
  start,
} from "./wire.ts";

test.each<[name: string, status: number, headers: string[], body?: string]>([
  ["nothing", 200, []],
  ["a content length of zero", 200, ["content-length: 0"]],
  ["an amount", 200, [json], '{"by": 5}'],
  ["an amount and a key", 200, [json, "idempotency-key: k 1"], '{"by": 5}'],
  ["an empty key", 400, ["idempotency-key: "]],
  ["a key that is not ASCII", 400, ["idempotency-key: \u00e9"]],
  ["a fraction", 400, [json], '{"by": 0.5}'],
  ["an unknown field", 400, [json], '{"to": 5}'],
  ["broken JSON", 400, [json], '{"by": 5'],
  ["another type", 400, ["content-type: text/plain"], "5"],
  ["no type", 200, [], "{}"],
  ["the site of a page", 403, ["origin: http://localhost:3000"]],
  ["a compressed body", 415, [json, "content-encoding: gzip"], "\u001f\u008b"],
])("an increment with %s gets %i", async (_name, status, headers, body) => {
  const socket = await (await start()).open();
  socket.write(increment("/increment", [...headers, "connection: close"], body));
  const response = await readUntilClosed(socket);
  expect(response).toContain(`HTTP/1.1 ${status} `);
  expect(response).toMatch(/^content-length: [1-9]/im);
});

test("an increment that fails in the node gets 500", async () => {
  const { open } = await start({ command: () => Promise.reject(new Error("a bug")) });
  const socket = await open();
  socket.write(increment("/increment"));
  expect(await nextResponse(socket)).toMatch(/^HTTP\/1.1 500 .*"code":"node.failed"/s);
});

function failWithBug(): never {
  throw new Error("a bug");
}

test.each([
  ["no header", "host: node", {}, 200],
  ["a local page", "host: node\r\norigin: http://localhost:3000", {}, 200],
  ["the node's own site", "host: localhost\r\norigin: http://localhost", {}, 200],
  ["an impossible host", "host: a b", {}, 400],
  ["an impossible port", "host: node:99999", {}, 400],
  ["a bug in the node", "host: node", { status: failWithBug }, 500],
])(
  "/status with %s gets the same response from the fast path and the router",
  async (_name, headers, overrides, status) => {
    const responses: string[][] = [];
    for (const target of ["/status", "/status?"]) {
      const { open, counted } = await start(overrides);
      const socket = await open();
      socket.write(
        `GET ${target} HTTP/1.1\r\n${headers}\r\nx-request-id: a\r\nconnection: close\r\n\r\n`,
      );
      const lines = (await readUntilClosed(socket)).toLowerCase().split("\r\n");
      responses.push([...lines.filter((line) => !line.startsWith("date:")).sort(), ...counted]);
    }
    expect(responses[0]).toEqual(responses[1]);
    expect(responses[0]).toContainEqual(expect.stringContaining(`http/1.1 ${status}`));
  },
);

test("one connection carries many requests", async () => {
  const { open } = await start();
  const socket = await open();
  for (const target of ["/increment", "/increment?forward=false", "/increment"]) {
    socket.write(increment(target, [json], '{"by": 1}'));
    expect(await nextResponse(socket)).toMatch(/^HTTP\/1.1 200 .*"value":[123]/s);
  }
});

test("a body sent in chunks is read", async () => {
  const { open, asked } = await start();
  const socket = await open();
  const headers = [json, "transfer-encoding: chunked"];
  socket.write(`${increment("/increment", headers)}5\r\n{"by"\r\n4\r\n: 7}\r\n0\r\n\r\n`);
  expect(await nextResponse(socket)).toMatch(/"value":7/);
  expect(asked).toMatchObject([["command", { idempotencyKey: null, caller: null }, true]]);
});

test("a body whose Content-Length is too large is refused before it is sent", async () => {
  const { open, asked } = await start();
  const socket = await open();
  socket.write(increment("/increment", [json, `content-length: ${commandBytesMax + 1}`]));
  const response = await nextResponse(socket);
  expect(response).toMatch(/^HTTP\/1.1 413 .*connection: close.*"code":"request.tooLarge"/is);
  expect(asked).toEqual([]);
});

test("a body that grows too large in chunks is refused", async () => {
  const { open, asked } = await start();
  const socket = await open();
  socket.write(increment("/increment", [json, "transfer-encoding: chunked"]));
  const chunk = `4000\r\n${" ".repeat(0x4000)}\r\n`;
  for (let sent = 0; sent <= commandBytesMax; sent += 0x4000) socket.write(chunk);
  expect(await nextResponse(socket)).toMatch(/^HTTP\/1.1 413 .*"code":"request.tooLarge"/s);
  expect(asked).toEqual([]);
});

test("a client that disconnects in the middle of its body changes nothing", async () => {
  const { open, asked, logged } = await start();
  const gone = await open();
  gone.write(increment("/increment", [json, "content-length: 9"]));
  gone.write('{"by"');
  gone.destroy();
  const other = await open();
  other.write(increment("/increment"));
  expect(await nextResponse(other)).toMatch(/^HTTP\/1.1 200/);
  expect(asked).toHaveLength(1);
  expect(logged).toEqual([]);
});

test.each([
  ["bytes that are not HTTP", "\u0016\u0003\u0001 hello\r\n\r\n", 400, "request.malformed"],
  ["an unknown method", "BREW / HTTP/1.1\r\nhost: node\r\n\r\n", 400, "request.malformed"],
  ["no host", "GET /status HTTP/1.1\r\n\r\n", 400, "request.malformed"],
  ["no host", "POST /increment HTTP/1.1\r\n\r\n", 400, "request.malformed"],
  ["an impossible host", "GET / HTTP/1.1\r\nhost: a b\r\n\r\n", 400, "request.malformed"],
  [
    "headers over 16 KiB",
    `GET / HTTP/1.1\r\nhost: node\r\nx: ${"y".repeat(16 * 1024)}\r\n\r\n`,
    431,
    "request.headersTooLarge",
  ],
])("%s are refused with a problem document", async (_case, bytes, status, code) => {
  const { open } = await start();
  const socket = await open();
  socket.write(bytes, "latin1");
  const response = await nextResponse(socket);
  expect(response).toMatch(new RegExp(`^HTTP/1.1 ${status} `));
  expect(response).toMatch(/content-type: application\/problem\+json/i);
  expect(response).toContain(`"code":"${code}"`);
});

test("an impossible host is refused with what was expected", async () => {
  const { open } = await start();
  const socket = await open();
  socket.write("GET / HTTP/1.1\r\nhost: a b\r\n\r\n");
  expect(await nextResponse(socket)).toContain("expected a Host header with a name");
});

test.each([
  "/a/../increment",
  "/a/%2e%2E/increment",
  "/a/.%2e/increment?forward=true",
  "/%2e/increment",
  "/a\\..\\increment",
  "http://node/a/%2e./increment",
])(
  "the target %s is refused, although the URL standard resolves it to a command",
  async (target) => {
    const { open, asked } = await start();
    const socket = await open();
    socket.write(increment(target));
    expect(await nextResponse(socket)).toMatch(/^HTTP\/1.1 400/);
    expect(asked).toEqual([]);
  },
);

/**
 * The Node.js server that gets the next request. Tests shorten its limits after they have connected, because a slow
 * machine would exceed short limits during the handshake.
 */
async function nextServer(): Promise<Server> {
  const started = Promise.withResolvers<unknown>();
  subscribe("http.server.request.start", started.resolve);
  const { server } = (await started.promise) as { readonly server: Server };
  unsubscribe("http.server.request.start", started.resolve);
  expect(server.headersTimeout).toBe(httpLimits.headersMs);
  expect(server.requestTimeout).toBe(httpLimits.requestMs);
  return server;
}

test("a client that stalls in its headers gets 408 and loses its connection", async () => {
  const { open } = await start({}, { limits: { ...httpLimits, checkMs: 20 } });
  const [server, socket] = [nextServer(), await open()];
  socket.write("GET /status HTTP/1.1\r\nhost: node\r\n\r\n");
  await nextResponse(socket);
  (await server).headersTimeout = 1;
  socket.write("GET /status HTTP/1.1\r\nhost:");
  const response = await readUntilClosed(socket);
  expect(response).toMatch(/^HTTP\/1.1 408 .*"code":"request.timeout"/s);
  expect(response).toContain(`expected the headers within ${httpLimits.headersMs} ms`);
});

test("a client that stalls in its body loses its connection, and nothing is executed", async () => {
  const limits = { ...httpLimits, headersMs: 50, requestMs: 60, checkMs: 20 };
  const { open, asked } = await start({}, { limits });
  const socket = await open();
  socket.write(increment("/increment", [json, "content-length: 9"]));
  await readUntilClosed(socket);
  expect(asked).toEqual([]);
});

test("reading a stalled body fails, even if the client never reads the error response", async () => {
  const readOutcome = Promise.withResolvers<unknown>();
  const next = nextServer();
  const reader = service("reader", {}).raw("POST /read", { open: true }, async ({ read }) => {
    const reading = read(100).catch((error: unknown) => error);
    const server = await next;
    server.headersTimeout = 1;
    server.requestTimeout = 1;
    readOutcome.resolve(await reading);
    return new Response();
  });
  const limits = { ...httpLimits, checkMs: 20 };
  const { open } = await start(
    { getServiceContext: () => ({}) as never },
    { limits, services: [reader] },
  );
  const socket = await open();
  socket.pause();
  socket.write(increment("/read", ["content-length: 9"]));
  socket.write("x");
  expect(await readOutcome.promise).toMatchObject({
    message: expect.stringContaining("closed before it was complete"),
  });
});

test("garbage after a request in flight closes the connection without an error response", async () => {
  const { service, arrived } = createBlockingService();
  const { open } = await start(service);
  const socket = await open();
  socket.write(increment("/increment"));
  await arrived;
  socket.write("garbage\r\n\r\n");
  expect(await readUntilClosed(socket)).toBe("");
});

test("a body with broken chunks is refused with 400", async () => {
  const { open, asked, logged } = await start();
  const broken = [
    "transfer-encoding: xchunked\r\n\r\n",
    "transfer-encoding: chunked\r\n\r\nno size\r\n",
    "transfer-encoding: chunked\r\n\r\n1\r\nab\r\n",
  ];
  for (const target of ["/increment", "/increment?forward=true"]) {
    for (const rest of broken) {
      const socket = await open();
      socket.write(`POST ${target} HTTP/1.1\r\nhost: node\r\n${rest}`);
      expect(await readUntilClosed(socket)).toMatch(/^HTTP\/1.1 400 .*"code":"request.malformed"/s);
    }
  }
  expect(asked).toEqual([]);
  expect(logged).toEqual([]);
});

test("a client that disconnects in the middle of its chunks is not logged as a node failure", async () => {
  const { open, counted, logged } = await start();
  const gone = await open();
  gone.write(increment("/increment", [json, "transfer-encoding: chunked"]));
  gone.write("5\r\n{", () => gone.destroy());
  await expect.poll(() => counted).toContain("http_requests_total /increment 400");
  expect(logged).toEqual([]);
});

test("an unknown Expect header is ignored", async () => {
  const { open } = await start();
  const socket = await open();
  socket.write("GET /status HTTP/1.1\r\nhost: node\r\nexpect: a miracle\r\n\r\n");
  expect(await nextResponse(socket)).toMatch(/^HTTP\/1.1 200 .*"role":"leader"/s);
});

test("connections over the limit are dropped and counted", async () => {
  const limits = { ...httpLimits, connectionsMax: 1 };
  const { open, counted } = await start({}, { limits });
  const first = await open();
  const second = await open();
  expect(await readUntilClosed(second)).toBe("");
  expect(counted).toEqual(["http_connections_dropped_total too-many"]);
  first.write(increment("/increment"));
  expect(await nextResponse(first)).toMatch(/^HTTP\/1.1 200/);
});

test("idle connections that fill the limit do not block new clients", async () => {
  const { open } = await start(
    {},
    { limits: { ...httpLimits, connectionsMax: 1, firstRequestMs: 0 } },
  );
  const idle = await open();
  idle.write(increment("/increment"));
  expect(await nextResponse(idle)).toMatch(/^HTTP\/1.1 200/);
  const ended = readUntilClosed(idle);
  await readUntilClosed(await open());
  await ended;
  const next = await open();
  next.write(increment("/increment"));
  expect(await nextResponse(next)).toMatch(/^HTTP\/1.1 200/);
});

test.each([
  ["nothing", ""],
  ["half a request", "GET /hea"],
  ["half of what HTTP/2 begins with", "PRI * HT"],
  ["what HTTP/2 begins with", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"],
])("connections that have sent no more than %s do not block new clients", async (_what, sent) => {
  const { open } = await start(
    {},
    { limits: { ...httpLimits, connectionsMax: 1, firstRequestMs: 0 } },
  );
  const silent = await open();
  silent.write(sent);
  const ended = readUntilClosed(silent);
  await readUntilClosed(await open());
  await ended;
  const next = await open();
  next.write(increment("/increment"));
  expect(await nextResponse(next)).toMatch(/^HTTP\/1.1 200/);
});

test("listening on an address that is in use fails with an error that names the address", async () => {
  const { server } = await start();
  await expect(start({}, { port: server.port })).rejects.toMatchObject({
    message: `${host}:${server.port} is in use: expected a free address for HTTP`,
    fault: { code: "http.addressInUse", address: `${host}:${server.port}` },
  });
});

test("listening on an address that is not this machine's fails with an error that names the address", async () => {
  await expect(start({}, { host: "192.0.2.1" })).rejects.toMatchObject({
    fault: { code: "http.cannotListen", address: "192.0.2.1:0" },
  });
});

test("web pages of other sites cannot change anything, however the browser sends their requests", async () => {
  const { open } = await start({ store: loneStore() });
  const send = async (path: string, headers: readonly string[]) => {
    const socket = await open();
    socket.write(increment(path, headers, '{"key": "YQ=="}'));
    return Number((await nextResponse(socket)).split(" ")[1]);
  };
  const form = ["content-type: text/plain"];
  const page = [...form, "origin: http://localhost:3000"];
  expect([await send("/v3/kv/put", page), await send("/v3/kv/put", form)]).toEqual([400, 200]);
  expect([await send("/increment", page), await send("/increment", form)]).toEqual([403, 400]);
});
