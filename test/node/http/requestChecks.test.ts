import { expect, test } from "vitest";
import type { HttpOptions } from "../../../node/src/http/server.ts";
import type { NodeApi } from "../../../node/src/runtime/nodeApi.ts";
import { services } from "../../../node/src/services/registry.ts";
import { fixture, live, status } from "./fixture.ts";
import { host, start as startWith } from "./wire.ts";

const endpoint = "https://node.example";
const listed = "https://app.example";
const node = { ...status.node, endpoint };
const committed = { index: 9, term: status.term, result: '200{"value":1}' };
const stubs = {
  status: () => ({ ...status, node }),
  command: async () => committed,
} as unknown as Partial<NodeApi>;

async function start(options: Partial<HttpOptions> = {}, overrides: Partial<NodeApi> = {}) {
  const more = { services, origins: [listed], ...options };
  const started = await startWith({ ...stubs, ...overrides }, more);
  const origin = `http://${host}:${started.server.port}`;
  const ask = (path: string, init: RequestInit = {}) => fetch(`${origin}${path}`, init);
  return { ...started, origin, ask };
}

const writeRequests = [
  ["POST", "/increment"],
  ["POST", "/increment?forward=true"],
  ["DELETE", "/flags/dark"],
] as const;

test.each(writeRequests)(
  "only the node's own and listed origins may %s %s",
  async (method, path) => {
    const { ask, origin } = await start();
    const port = origin.replace(/^.*:/, "");
    const statusFor = async (of: string) => {
      const { status, headers } = await ask(path, { method, headers: { origin: of } });
      return [status, headers.get("access-control-allow-origin")];
    };
    for (const allowed of [origin, endpoint, listed])
      expect(await statusFor(allowed)).toEqual([200, allowed]);
    const others = [
      ...["https://elsewhere.example", "null", `https://${host}:${port}`, `http://${host}:1`],
      ...["http://node.example", `${listed}.evil.example`, "http://app.example"],
    ];
    for (const other of others) expect(await statusFor(other)).toEqual([403, null]);
  },
);

test("the pages of admitted members may write, and those of other registered nodes may not", async () => {
  const members = [
    { endpoint: "https://admitted.example" },
    { endpoint: "http://127.0.0.1:2" },
    { endpoint: "https://pending.example", role: "pending" },
    { endpoint: "https://refused.example", attestation: "refused" },
    { endpoint: "https://revoked.example", slot: 3 },
    { endpoint: "data:,x" },
  ];
  const report = { ...live, members, contract: { revoked: [3] } } as unknown as typeof live;
  const { ask } = await start({}, { live: () => report });
  const statusFor = async (origin: string) =>
    (await ask("/increment", { method: "POST", headers: { origin } })).status;
  for (const origin of ["https://admitted.example", "http://127.0.0.1:2", "http://localhost:2"])
    expect(await statusFor(origin), origin).toBe(200);
  const others = ["pending", "refused", "revoked"].map((name) => `https://${name}.example`);
  for (const origin of [...others, "null", "http://admitted.example", "http://localhost:3"])
    expect(await statusFor(origin), origin).toBe(403);
});

test("a page under a DNS-rebound name is refused, whatever it sends", async () => {
  const { open, server } = await start();
  const name = `rebound.example:${server.port}`;
  const socket = await open();
  const head = ["POST /increment HTTP/1.1", `host: ${name}`, `origin: http://${name}`];
  const json = ["content-type: application/json", "content-length: 2", "connection: close"];
  socket.write(`${[...head, ...json].join("\r\n")}\r\n\r\n{}`);
  let text = "";
  for await (const piece of socket) text += String(piece);
  expect(text).toMatch(/^HTTP\/1.1 403 .*"code":"request.origin"/s);
});

test("a preflight request is granted only for listed origins", async () => {
  const { ask } = await start();
  const preflight = async (origin: string) => {
    const { headers } = await ask("/v3/kv/put", { method: "OPTIONS", headers: { origin } });
    return headers.get("access-control-allow-headers");
  };
  expect(await preflight(listed)).toBe("*, authorization");
  expect(await preflight("https://elsewhere.example")).toBeNull();
});

test.each(["/increment", "/increment?forward=true"])(
  "a request to %s keeps its client's id in the response, the problem document and the log",
  async (path) => {
    const lines: object[] = [];
    const log = { ...fixture().log, error: (fields: object) => void lines.push(fields) };
    const command = () => Promise.reject(new Error("a bug"));
    const { ask } = await start({ log }, { command });
    const headers = { "x-request-id": "order/17" };
    const response = await ask(path, { method: "POST", headers });
    expect(response.headers.get("x-request-id")).toBe("order/17");
    const instance = "urn:dstack-cluster:request:order/17";
    expect(await response.json()).toMatchObject({ code: "node.failed", instance });
    expect(lines).toMatchObject([{ requestId: "order/17" }]);
  },
);

test("a request without a valid id gets a new one", async () => {
  const { ask } = await start();
  const ids = [];
  for (const requestId of ['"},{"', "x".repeat(129), ""]) {
    const { headers } = await ask("/status", { headers: { "x-request-id": requestId } });
    ids.push(headers.get("x-request-id"));
  }
  for (const id of ids) expect(id).toMatch(/^[0-9a-f-]{36}$/);
  expect(new Set(ids).size).toBe(3);
});

test("a caller over the rate limit is refused before its body is read, but may still check /health", async () => {
  const { ask } = await start({ rateLimit: 1 });
  // Two of these may pass, if they fall into different seconds. Three cannot in the time that this takes.
  const responses = await Promise.all([1, 2, 3, 4].map(() => ask("/status")));
  const refused = responses.find(({ status }) => status === 429);
  expect(refused?.headers.get("retry-after")).toBe("1");
  expect(await refused?.json()).toMatchObject({ code: "request.tooMany", outcome: "definite" });
  expect((await ask("/health")).status).toBe(200);
});
