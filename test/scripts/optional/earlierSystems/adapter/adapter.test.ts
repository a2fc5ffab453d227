/** The adapter's guards: access to its key, its budget, and the claims that it renews. */
import { once } from "node:events";
import { createServer as createHttpServer, request } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { withBudget } from "../../../../../scripts/optional/earlierSystems/adapter/budget.ts";
import { refuse } from "../../../../../scripts/optional/earlierSystems/adapter/fields.ts";
import { createLeaseRenewer } from "../../../../../scripts/optional/earlierSystems/adapter/leases.ts";
import { reportHalfPostedJobs } from "../../../../../scripts/optional/earlierSystems/adapter/posts.ts";
import { createServer } from "../../../../../scripts/optional/earlierSystems/adapter/server.ts";
import type { WriteHandler } from "../../../../../scripts/optional/earlierSystems/adapter/writes.ts";
import { listenLocally } from "../../../../support/servers.ts";

const frontend = "http://localhost:3000";

async function serve({
  extraWrites = {},
  isFirstCutOff = false,
  members = null as readonly string[] | null,
} = {}) {
  const [written, forwarded]: [unknown[], unknown[]] = [[], []];
  const member = createHttpServer(({ url, headers }, response) => {
    if (url !== "/members") forwarded.push([url, headers.authorization]);
    response.setHeader("content-type", "application/json").end('[{"image":"a"},{"image":"b"}]');
  });
  new WebSocketServer({ server: member }).on("connection", (client) => client.send('{"atMs":1}'));
  const cutOff = createHttpServer((_request, response) => response.writeHead(503).end());
  const keys: unknown[] = [];
  for (const server of [member, cutOff]) {
    server.on("request", ({ method, headers }) => {
      if (method === "POST") keys.push(headers["idempotency-key"]);
    });
  }
  const shutdown = new AbortController();
  onTestFinished(() => shutdown.abort());
  const servers = isFirstCutOff ? [cutOff, member] : [member];
  const adapter = createServer({
    members:
      members ??
      (await Promise.all(
        servers.map(async (one) => `http://127.0.0.1:${await listenLocally(one)}`),
      )),
    token: "secret",
    origin: [frontend],
    address: "0xab",
    image: "a",
    writes: {
      ...extraWrites,
      "POST /api/v1/jobs": async (input) => ({ count: written.push(input) }),
    },
    onPoll: async () => void written.push("poll"),
    stopSignal: shutdown.signal,
  });
  const port = await listenLocally(adapter);
  async function sendRequest(route: string, headers = {}, body = "") {
    const [method, path] = route.split(" ");
    const sent = request({ host: "127.0.0.1", port, method, path, headers }).end(body);
    const [response] = await once(sent, "response");
    const text = Buffer.concat(await response.toArray()).toString();
    return { status: response.statusCode, headers: response.headers, text };
  }
  const open = (headers = {}) =>
    new WebSocket(`ws://127.0.0.1:${port}/api/v1/jobs/live`, { headers });
  return { ask: sendRequest, open, port, written, passedOn: forwarded, keys };
}

test.each([
  { origin: "http://localhost:3001" },
  { origin: "null" },
  { "sec-fetch-site": "cross-site" },
  { "sec-fetch-site": "same-origin" },
  { host: "rebound.example:8000" },
  { host: "localhost.rebound.example", origin: frontend },
])(
  "a request with the headers %j can use neither the adapter's key nor its token",
  async (headers) => {
    const { ask: sendRequest, open, written, passedOn: forwarded } = await serve();
    for (const route of ["POST /api/v1/jobs", "GET /api/v1/jobs/available?worker=0xab"]) {
      expect(await sendRequest(route, headers)).toMatchObject({ status: 403 });
    }
    expect(String(await once(open(headers), "error"))).toContain("403");
    expect([written, forwarded]).toEqual([[], []]);
  },
);

test("a write keeps its idempotency key on failover, and the next write gets a new one", async () => {
  const { ask: sendRequest, keys } = await serve({ isFirstCutOff: true });
  await sendRequest("POST /api/jobs/query");
  await sendRequest("POST /api/jobs/query");
  await sendRequest("POST /api/jobs/query", { "idempotency-key": "own" });
  const [first, , second] = keys;
  // The member that failed is not asked first again.
  expect(keys).toEqual([first, first, second, "own"]);
  expect(first).not.toBe(second);
});

test("an empty Idempotency-Key counts as none", async () => {
  const keys: unknown[] = [];
  const write: WriteHandler = async (_input, _id, key) => ({ count: keys.push(key) });
  const { ask: sendRequest } = await serve({ extraWrites: { "POST /stake": write } });
  for (const key of ["", "a"]) await sendRequest("POST /stake", { "idempotency-key": key });
  expect(keys).toEqual([undefined, "a"]);
});

test("a WebSocket goes to the next member if one refuses it", async () => {
  const { open } = await serve({ isFirstCutOff: true });
  for (const _ of [1, 2]) expect(String((await once(open(), "message"))[0])).toContain("atMs");
});

test("streams end when their member becomes unhealthy, and new ones go to another", async () => {
  async function startMember(name: string, health: number): Promise<string> {
    const server = createHttpServer(({ url }, response) => {
      if (url === "/health") response.writeHead(health).end('{"health":"true"}');
      else response.writeHead(200, { "content-type": "text/event-stream" }).write(name);
    });
    new WebSocketServer({ server }).on("connection", (client) => client.send(`"${name}"`));
    return `http://127.0.0.1:${await listenLocally(server)}`;
  }
  const { open, port } = await serve({
    members: [await startMember("cut off", 503), await startMember("healthy", 200)],
  });
  const socket = open();
  const events = fetch(`http://127.0.0.1:${port}/flags`).then((response) => response.text());
  await Promise.all([once(socket, "close"), expect(events).rejects.toThrow()]);
  expect(String((await once(open(), "message"))[0])).toBe('"healthy"');
  const { headers, body } = await fetch(`http://127.0.0.1:${port}/flags`);
  expect(headers.get("x-accel-buffering")).toBe("no");
  await body?.cancel();
});

test("local programs and the allowed frontend can write, and large rewards stay exact", async () => {
  const { ask: sendRequest, written } = await serve();
  const page = { origin: frontend, "sec-fetch-site": "same-site" };
  const admitted = { headers: { "access-control-allow-origin": frontend } };
  expect(await sendRequest("OPTIONS /api/v1/jobs", page)).toMatchObject({
    status: 204,
    ...admitted,
  });
  expect(await sendRequest("POST /api/v1/jobs/", page, "{}")).toMatchObject({
    status: 200,
    ...admitted,
  });
  await sendRequest("POST /api/v1/jobs", {}, '{"reward": 1000000000000000001, "cpu": 0.5}');
  expect(written).toEqual([{}, { reward: "1000000000000000001", cpu: 0.5 }]);
});

test.each([
  ["POST /v3/kv/put", "{}", 404],
  ["POST /api/v1/jobs", "[]", 400],
  ["POST /api/v1/jobs", "{", 400],
  ["POST /api/v1/jobs", " ".repeat(65_537), 413],
])("%s is refused for another call or a bad body (%#)", async (route, body, status) => {
  const { ask: sendRequest, written, passedOn: forwarded } = await serve();
  expect(await sendRequest(route, {}, body)).toMatchObject({
    status,
    text: expect.stringContaining("detail"),
  });
  expect([written, forwarded]).toEqual([[], []]);
});

test("a worker that polls the adapter counts as online, and sees the jobs for its program", async () => {
  const { ask: sendRequest, written, passedOn: forwarded } = await serve();
  const path = "/api/v1/jobs/available?worker_address=0xAB";
  expect((await sendRequest(`GET ${path}`)).text).toBe('[{"image":"a"}]');
  expect([written, forwarded]).toEqual([["poll"], [[`${path}&skip=0&limit=200`, "secret"]]]);
});

test("a WebSocket's messages get names in snake_case", async () => {
  const [message] = await once((await serve()).open(), "message");
  expect(JSON.parse(String(message))).toEqual({ atMs: 1, at_ms: 1 });
});

test("rewards, gas and transactions with an unknown outcome all use up the budget, even when they are concurrent", async () => {
  let balance = 1_000n;
  const account = withBudget(
    {
      address: "0xab",
      balance: async () => balance,
      async send(purpose, { value = 0n }) {
        if (purpose === "lose") throw new Error("not mined yet");
        balance -= value + 5n;
        return { logs: [] };
      },
    },
    100n,
  );
  const send = (value: bigint, purpose = "fund") =>
    account.send(purpose, { to: "0xcd", data: "0x", value }).then(
      () => "sent",
      (error) => error.code ?? error.message,
    );
  const outcomes = [
    send(60n),
    send(36n),
    send(30n, "lose"),
    send(6n),
    send(5n),
    send(1n),
    send(0n),
  ];
  const over = "budget.spent";
  expect(await Promise.all(outcomes)).toEqual([
    "sent",
    over,
    "not mined yet",
    over,
    "sent",
    over,
    "sent",
  ]);
});

test("a read fails over from a partitioned member", async () => {
  const { ask: sendRequest } = await serve({ isFirstCutOff: true });
  expect(await sendRequest("GET /api/v1/jobs")).toMatchObject({ status: 200 });
});

test("the adapter reports at start-up the jobs that are funded but have no description", async () => {
  const reports: string[] = [];
  const jobs = [
    { id: "c1", kind: "docker" },
    { id: "c2", kind: null },
    { id: "c3", kind: null, isPostponed: true },
  ];
  await reportHalfPostedJobs({ address: "0xab", call: async () => jobs as never }, (one) =>
    reports.push(one),
  );
  expect(reports).toEqual([expect.stringContaining("job cancel c2")]);
});

test("a job claim is renewed every 10 s, even after an outage, until the cluster refuses the renewal", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let heartbeats = 0;
  async function signedCall(route: string): Promise<never> {
    if (route.includes("/jobs/")) heartbeats += 1;
    if (heartbeats === 2) throw new Error("no member answers");
    return heartbeats === 4 ? refuse(409, "job.state", "it is over") : ({ wanted: "run" } as never);
  }
  const { renew } = createLeaseRenewer(
    { signedCall },
    () => undefined,
    new AbortController().signal,
  );
  renew("c1", 7);
  renew("c1", 7);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(heartbeats).toBe(3);
  await vi.advanceTimersByTimeAsync(60_000);
  expect([heartbeats, vi.getTimerCount()]).toEqual([4, 0]);
});
