import { once } from "node:events";
import { createServer, request } from "node:http";
import { connect as connectPlain } from "node:net";
import { afterEach, expect, test } from "vitest";
import { WebSocket } from "ws";
import { bootKey } from "../../../../node/src/consensus/state/ids.ts";
import {
  isLiveStreamRequest,
  type LiveLimits,
  livePath,
  serveLive,
} from "../../../../node/src/http/routes/live.ts";
import { type HttpOptions, httpLimits, startHttp } from "../../../../node/src/http/server.ts";
import type { LiveReport } from "../../../../node/src/runtime/api/liveReport.ts";
import { createNodeApi } from "../../../../node/src/runtime/calls/createNodeApi.ts";
import { newNodeState } from "../../../../node/src/runtime/nodeState.ts";
import { certifyClient } from "../../../../node/src/transport/certificate.ts";
import { recordingCount, recordingLog } from "../../../support/recorders.ts";
import { listenLocally } from "../../../support/servers.ts";

const host = "127.0.0.1";
const neverMs = 3_600_000;
const cleanups: (() => unknown)[] = [];

afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end();
});

/** The service of a node that has just started. */
function newService() {
  const self = {
    bootKey: bootKey("22".repeat(32)),
    endpoint: null,
    version: "0",
    startedMs: 0,
    attestationRoot: "other" as const,
  };
  return createNodeApi({
    etcdVersion: "3.7.1",
    nodeState: newNodeState(self),
    nowMs: () => 1_000,
    callMsMax: 1_000,
    chainLagMsMax: null,
    admit: () => expect.unreachable(),
    appSecret: () => expect.unreachable(),
    attest: () => expect.unreachable(),
    metrics: () => expect.unreachable(),
    loopDelayMs: () => null,
    count: () => undefined,
  });
}

async function serve(overrides: Partial<LiveLimits>, live = newService().live) {
  const { count, counted } = recordingCount();
  const limits = { streamsMax: 8, missedMax: 3, everyMs: neverMs, pollIntervalMs: 5, ...overrides };
  const stream = serveLive({ live }, count, limits);
  const server = createServer({ shouldUpgradeCallback: isLiveStreamRequest });
  server.on("upgrade", stream.accept);
  const port = await listenLocally(server);
  return { stream, counted, open: () => connect(port) };
}

function connect(port: number): WebSocket {
  const socket = new WebSocket(`ws://${host}:${port}${livePath}`);
  cleanups.push(() => socket.terminate());
  return socket;
}

async function nextReport(socket: WebSocket): Promise<LiveReport> {
  const [data] = await once(socket, "message");
  return JSON.parse(String(data)) as LiveReport;
}

test("the live stream sends the first status immediately, and the next as soon as the leader changes", async () => {
  const baseReport = newService().live();
  let term = 1;
  const { open } = await serve({}, () => ({
    ...baseReport,
    status: { ...baseReport.status, term },
  }));
  const socket = open();
  expect((await nextReport(socket)).status.term).toBe(1);
  term = 2;
  expect((await nextReport(socket)).status.term).toBe(2);
});

test("the live stream of a client that reads nothing is closed", async () => {
  const baseReport = newService().live();
  const version = "0".repeat(4 * 1_024 * 1_024);
  const startNode = { ...baseReport.status.node, version };
  const { open, counted } = await serve({ everyMs: 5 }, () => ({
    ...baseReport,
    status: { ...baseReport.status, node: startNode },
  }));
  const socket = open();
  await once(socket, "open");
  socket.pause();
  const dropped = ["http_connections_dropped_total", { reason: "stalled" }];
  await expect.poll(() => counted).toContainEqual(dropped);
});

test("the client network with the most live streams loses its oldest stream when there are too many", async () => {
  const { open, counted } = await serve({ streamsMax: 2 });
  const sockets = [open()];
  for (const opened of sockets) {
    await nextReport(opened);
    if (sockets.length < 3) sockets.push(open());
  }
  const [oldest] = sockets;
  if (oldest !== undefined && oldest.readyState !== WebSocket.CLOSED) await once(oldest, "close");
  expect(counted).toContainEqual(["http_connections_dropped_total", { reason: "too-many" }]);
  expect(sockets.slice(1).map(({ readyState }) => readyState)).toEqual([1, 1]);
});

test("a client that sends a message is disconnected", async () => {
  const { open } = await serve({});
  const socket = open();
  await nextReport(socket);
  socket.send("more than nothing");
  expect(await once(socket, "close")).toEqual([1009, expect.anything()]);
});

async function startNode(options: Partial<HttpOptions> = {}) {
  const { log } = recordingLog();
  const { count, counted } = recordingCount();
  const appOptions = {
    services: [],
    callContract: async () => null,
    certifyClient,
    log,
    count,
    observe: () => undefined,
  };
  const fixed = { host, port: 0, tls: null, drainMs: 2_000 };
  const server = await startHttp({ service: newService(), ...appOptions, ...fixed, ...options });
  cleanups.push(() => server.close());
  return { server, counted };
}

test("a stopping node closes all streams with code 1001", async () => {
  const { server } = await startNode();
  const socket = connect(server.port);
  await nextReport(socket);
  const [[code]] = await Promise.all([once(socket, "close"), server.close()]);
  expect(code).toBe(1001);
});

test("a live stream is not closed when idle connections are evicted", async () => {
  const limits = { ...httpLimits, connectionsMax: 2, firstRequestMs: 0 };
  const { server, counted } = await startNode({ limits });
  const socket = connect(server.port);
  await nextReport(socket);
  for (const _ of ["takes the last place", "finds none"]) {
    const idle = connectPlain(server.port, host).on("error", () => undefined);
    cleanups.push(() => idle.destroy());
    await once(idle, "connect");
  }
  const madeRoom = ["http_connections_dropped_total", { reason: "idle" }];
  await expect.poll(() => counted).toContainEqual(madeRoom);
  await nextReport(socket);
  expect(socket.readyState).toBe(WebSocket.OPEN);
});

test("streams count towards their caller's rate limit", async () => {
  const { server, counted } = await startNode({ rateLimit: 0 });
  const headers = { upgrade: "websocket", connection: "upgrade" };
  const httpRequest = request({ host, port: server.port, path: livePath, headers }).end();
  const [response] = await once(httpRequest, "response");
  expect([response.statusCode, response.headers["retry-after"]]).toEqual([429, "1"]);
  response.resume();
  // The refusal is counted after it was sent.
  const refused = ["http_requests_total", { path: "other", status: "429" }];
  await expect.poll(() => counted).toContainEqual(refused);
});

test.each(["h2c", "websocket"])(
  "a request that offers an upgrade to %s gets an ordinary response",
  async (upgrade) => {
    const { server } = await startNode();
    const headers = { upgrade, connection: "upgrade" };
    const httpRequest = request({ host, port: server.port, path: "/status", headers }).end();
    const [response] = await once(httpRequest, "response");
    expect(response.statusCode).toBe(200);
    response.resume();
  },
);
