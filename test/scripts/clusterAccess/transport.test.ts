import { once } from "node:events";
import { createServer } from "node:https";
import { createServer as createTcpServer } from "node:net";
import { text as readText } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { get, postPinned } from "../../../scripts/clusterAccess/request.ts";
import { PinMismatchError } from "../../../scripts/clusterAccess/tls.ts";
import { createTransport, defaultTransport } from "../../../scripts/clusterAccess/transport.ts";
import { listenLocally, serveHttp } from "../../support/servers.ts";

test("a member that accepts the connection and never responds is named in the error", async () => {
  const late = new AbortController();
  const timeout = vi.spyOn(AbortSignal, "timeout").mockReturnValue(late.signal);
  onTestFinished(() => timeout.mockRestore());
  const member = await serveHttp(() => late.abort());
  await expect(
    postPinned(new URL("/login", member), {}, { pin: null }, z.unknown()),
  ).rejects.toThrow(`${member}: no response in`);
});

test("a pinned transport reuses its connection, and a transport with another pin never uses that connection", async () => {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity("127.0.0.1");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const ports: (number | undefined)[] = [];
  const server = createServer({ cert, key }, (request, response) => {
    ports.push(request.socket.remotePort);
    response.end("ok");
  });
  const url = `https://127.0.0.1:${await listenLocally(server)}/`;
  const pin = `sha256//${Buffer.from(tlsKey, "hex").toString("base64")}`;
  const pinned = createTransport({ pin, keepAlive: true });
  onTestFinished(pinned.close);
  expect(await (await pinned.fetch(url)).text()).toBe("ok");
  expect(await (await pinned.fetch(url)).text()).toBe("ok");
  const other = createTransport({ pin: "sha256//other", keepAlive: true });
  await expect(other.fetch(url)).rejects.toThrow(PinMismatchError);
  await expect(defaultTransport.fetch(url)).rejects.toThrow("self-signed certificate");
  expect(ports).toEqual([ports[0], ports[0]]);
  expect((await get(url, 30_000, { pin })).peer?.key).toBe(tlsKey);
  expect((await get(url, 30_000, { pin: `sha256//other;${pin}` })).peer?.key).toBe(tlsKey);
  await expect(get(url, 30_000, { pin: `sha256//other;${pin}x` })).rejects.toThrow(
    PinMismatchError,
  );
});

test("a signal aborts a TLS handshake that never ends", async () => {
  const abort = new AbortController();
  const server = createTcpServer((socket) => {
    socket.on("error", () => undefined).resume();
    abort.abort(new Error("given up"));
  });
  const url = `https://127.0.0.1:${await listenLocally(server)}/`;
  await expect(defaultTransport.fetch(url, { signal: abort.signal })).rejects.toThrow("given up");
});

test("fetch sends the method, headers and body, and follows no redirect", async () => {
  const member = await serveHttp((request, response) => {
    const { method, headers } = request;
    request.pipe(response.writeHead(307, { location: `/${method}/${headers.authorization}` }));
  });
  const init = { method: "PUT", headers: { authorization: "token" }, body: "value" };
  const response = await defaultTransport.fetch(member, init);
  expect([response.status, response.headers.get("location")]).toEqual([307, "/PUT/token"]);
  expect(await response.text()).toBe("value");
});

test("cancelling a streamed response closes its connection", async () => {
  let closed: Promise<unknown> | undefined;
  const member = await serveHttp((_request, response) => {
    closed = once(response, "close");
    response.write("first");
  });
  const reader = (await defaultTransport.fetch(member)).body?.getReader();
  expect(Buffer.from((await reader?.read())?.value ?? []).toString()).toBe("first");
  await reader?.cancel();
  await expect(closed).resolves.toEqual([]);
});

test.each(["POST", "PUT", "PATCH", "DELETE"])(
  "the body of a %s request arrives",
  async (method) => {
    const url = await serveHttp(async (request, response) => {
      response.end(await readText(request));
    });
    const response = await defaultTransport.fetch(url, { method, body: "größer" });
    expect(await response.text()).toBe("größer");
  },
);
