/** What only servers with TLS encounter: handshakes, and clients that do not use TLS. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { httpLimits } from "../../../node/src/http/server.ts";
import type { ServerTls } from "../../../node/src/http/tls.ts";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { holdTimeouts } from "../../support/timeouts.ts";
import { host, increment, nextResponse, readUntilClosed, setServerTls, start } from "./wire.ts";

let serverTls: ServerTls;
beforeAll(async () => {
  const { certificate, privateKey } = await createTlsIdentity(host);
  serverTls = { certificate, privateKey, minVersion: "TLSv1.3" };
  setServerTls(serverTls);
});
afterAll(() => setServerTls(null));

/** A connection on which nothing has been sent yet. */
async function connectRaw(port: number): Promise<Socket> {
  const socket = connect(port, host);
  onTestFinished(() => void socket.destroy());
  socket.on("error", () => {});
  await once(socket, "connect");
  return socket;
}

/** The TLS version and ALPN protocol that a client negotiates with the server, or the error. */
function negotiate(port: number, options: ConnectionOptions): Promise<string> {
  const socket = connectTls({ port, host, rejectUnauthorized: false, ...options });
  onTestFinished(() => void socket.destroy());
  return new Promise((resolve) => {
    socket.once("secureConnect", () =>
      resolve(`${socket.getProtocol()} ${socket.alpnProtocol || "without ALPN"}`),
    );
    socket.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
  });
}

test("a client that speaks plain HTTP is told that this port uses TLS", async () => {
  const { server, counted, asked } = await start();
  const socket = await connectRaw(server.port);
  socket.write(increment("/increment"));
  const response = await readUntilClosed(socket);
  expect(response).toMatch(/^HTTP\/1.1 400 .*application\/problem\+json.*connection: close/s);
  expect(response).toContain("this port uses TLS: expected an https URL");
  expect(counted).toEqual(["http_requests_total other 400"]);
  expect(asked).toEqual([]);
});

test("a plain HTTP client that stays connected after its error response is disconnected", async () => {
  const { server } = await start();
  holdTimeouts();
  const socket = connect({ port: server.port, host, allowHalfOpen: true });
  onTestFinished(() => void socket.destroy());
  const failed = new Promise((resolve) => socket.once("error", resolve));
  socket.write("GET / HTTP/1.1\r\n");
  await nextResponse(socket);
  vi.advanceTimersByTime(httpLimits.headersMs);
  const writeTimer = setInterval(() => socket.write("x: y\r\n"), 5);
  onTestFinished(() => clearInterval(writeTimer));
  expect(await failed).toMatchObject({ code: expect.stringMatching(/^(ECONNRESET|EPIPE)$/) });
});

test.each([
  ["that sends nothing", Buffer.of()],
  ["that stalls in its handshake", Buffer.of(0x16, 3, 1, 2, 0, 1)],
])("a client %s loses its connection, and is counted", async (_, bytes) => {
  const limits = { ...httpLimits, headersMs: 60 };
  const { server, counted, open } = await start({}, { limits });
  const socket = await connectRaw(server.port);
  socket.write(bytes);
  await readUntilClosed(socket);
  await expect.poll(() => counted).toContain("http_connections_dropped_total handshake");
  // The short limit holds for every handshake, and Node.js times it by the real clock. So a client may have to dial again.
  const call = async () => {
    const other = await open();
    other.write(increment("/increment", ["connection: close"]));
    return readUntilClosed(other);
  };
  await expect.poll(call).toMatch(/^HTTP\/1.1 200/);
});

test("a broken handshake is counted, and a client that only probes the port is not", async () => {
  const { server, counted } = await start();
  const visitor = await connectRaw(server.port);
  visitor.destroy();
  const halfway = await connectRaw(server.port);
  halfway.write(Buffer.of(0x16, 3, 1, 2, 0, 1));
  halfway.end();
  await readUntilClosed(halfway);
  expect(counted).toEqual([]);
  const garbage = await connectRaw(server.port);
  garbage.write(Buffer.alloc(600, 0x16));
  await readUntilClosed(garbage);
  await expect.poll(() => counted).toEqual(["http_connections_dropped_total handshake"]);
});

test("closing the server drops clients that are still in their TLS handshake", async () => {
  const { server } = await start({}, { drainMs: 50 });
  const [silent, halfway] = [await connectRaw(server.port), await connectRaw(server.port)];
  halfway.write(Buffer.of(0x16, 3, 1, 2, 0, 1));
  const closed = Promise.all([readUntilClosed(silent), readUntilClosed(halfway)]);
  await server.close();
  await closed;
});

test("a key generated in the enclave is served with TLS 1.3 only, and with HTTP/2 to clients that offer it", async () => {
  const { server } = await start();
  const { port } = server;
  expect(await negotiate(port, {})).toBe("TLSv1.3 without ALPN");
  expect(await negotiate(port, { ALPNProtocols: ["h2", "http/1.1"] })).toBe("TLSv1.3 h2");
  expect(await negotiate(port, { ALPNProtocols: ["http/1.1"] })).toBe("TLSv1.3 http/1.1");
  expect(await negotiate(port, { maxVersion: "TLSv1.2" })).toMatch(/PROTOCOL_VERSION/);
  expect(await negotiate(port, { ALPNProtocols: ["h2"] })).toBe("TLSv1.3 h2");
  expect(await negotiate(port, { ALPNProtocols: ["spdy"] })).toMatch(/NO_APPLICATION_PROTOCOL/);
});

test("an ordinary certificate is served with TLS 1.2 as well", async () => {
  const { server } = await start({}, { tls: { ...serverTls, minVersion: "TLSv1.2" } });
  expect(await negotiate(server.port, { maxVersion: "TLSv1.2" })).toBe("TLSv1.2 without ALPN");
  expect(await negotiate(server.port, {})).toBe("TLSv1.3 without ALPN");
});

test.each([
  ["X25519:X25519MLKEM768", "X25519MLKEM768"],
  ["X25519:P-256:P-384", "X25519"],
  ["P-384", "secp384r1"],
])("a client that offers the key exchanges %s gets %s", async (ecdhCurve, name) => {
  const { server } = await start();
  const socket = connectTls({ port: server.port, host, rejectUnauthorized: false, ecdhCurve });
  onTestFinished(() => void socket.destroy());
  await once(socket, "secureConnect");
  expect(socket.getEphemeralKeyInfo()).toMatchObject({ name });
});
