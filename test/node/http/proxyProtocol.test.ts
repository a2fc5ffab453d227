/** The client port behind a proxy that names its clients. */
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { httpLimits } from "../../../node/src/http/server.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { connectForClient } from "../../support/proxyProtocol.ts";
import { recordingLog } from "../../support/recorders.ts";
import { host, nextResponse, readUntilClosed, start } from "./wire.ts";

const identity = { ...(await createTlsIdentity(host)), minVersion: "TLSv1.3" } as const;
const proxyProtocolFrom = [host];

async function isLimitedInHttp1(socket: Socket): Promise<boolean> {
  socket.write("GET /status HTTP/1.1\r\nhost: node\r\n\r\n");
  const response = await nextResponse(socket);
  expect(response).toMatch(/^HTTP\/1.1 (200|429) /);
  return response.startsWith("HTTP/1.1 429");
}

async function requestInHttp2(socket: Socket, headers: Record<string, string>, body?: Buffer) {
  const session = connectHttp2("http://node", { createConnection: () => socket });
  onTestFinished(() => session.destroy());
  const [response] = await once(session.request(headers).end(body), "response");
  return response;
}

async function isLimitedInHttp2(socket: Socket): Promise<boolean> {
  return (await requestInHttp2(socket, { ":path": "/status" }))[":status"] === 429;
}

async function isLimitedInGrpc(socket: Socket): Promise<boolean> {
  const headers = {
    ":method": "POST",
    ":path": "/etcdserverpb.KV/Range",
    "content-type": "application/grpc",
  };
  const range = Buffer.of(0, 0, 0, 0, 3, 0x0a, 1, 0x6b);
  return (await requestInHttp2(socket, headers, range))["grpc-status"] === "8";
}

describe.each([
  ["without TLS", null],
  ["with TLS", identity],
])("%s", (_, tls) => {
  async function open(port: number, client: string, protocol = "http/1.1"): Promise<Socket> {
    const socket = await connectForClient(port, client);
    if (tls === null) return socket;
    const secure = connectTls({ socket, rejectUnauthorized: false, ALPNProtocols: [protocol] });
    await once(secure, "secureConnect");
    return secure.on("error", () => undefined);
  }

  test.each([
    ["HTTP/1.1", "http/1.1", isLimitedInHttp1],
    ["HTTP/2", "h2", isLimitedInHttp2],
    ["gRPC", "h2", isLimitedInGrpc],
  ])("each client of a proxy has its own rate limit in %s", async (_, protocol, isLimited) => {
    const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now());
    onTestFinished(() => clock.mockRestore());
    const { server } = await start({}, { tls, proxyProtocolFrom, rateLimit: 1 });
    const limited = [];
    for (const client of ["192.0.2.1", "192.0.2.1", "192.0.2.2"]) {
      limited.push(await isLimited(await open(server.port, client, protocol)));
    }
    expect(limited).toEqual([false, true, false]);
  });
});

test("a client with many idle connections loses its own, and not those of other clients", async () => {
  const limits = { ...httpLimits, connectionsMax: 80, firstRequestMs: 0 };
  const { server, counted } = await start({}, { proxyProtocolFrom, limits });
  const oldest = await connectForClient(server.port, "192.0.2.1");
  await isLimitedInHttp1(oldest);
  while (!counted.includes("http_connections_dropped_total idle")) {
    const socket = await connectForClient(server.port, "192.0.2.66");
    await Promise.race([isLimitedInHttp1(socket), once(socket, "close")]);
  }
  oldest.write("GET /status HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n");
  expect(await readUntilClosed(oldest)).toMatch(/^HTTP\/1.1 200 /);
});

test("a proxy that sends no header is counted each time, and logged once", async () => {
  const { log, lines } = recordingLog();
  const { server, counted } = await start({}, { proxyProtocolFrom, log });
  for (const _ of [1, 2]) {
    const socket = connect(server.port, host).on("error", () => undefined);
    expect(await readUntilClosed(socket.end("GET /status HTTP/1.0\r\n\r\n"))).toBe("");
  }
  expect(counted).toEqual(Array(2).fill("http_connections_dropped_total proxy-header"));
  expect(lines.filter(({ level }) => level === "warn")).toMatchObject([
    { fields: { address: host }, sentence: expect.stringContaining("PROXY_PROTOCOL_FROM") },
  ]);
});
