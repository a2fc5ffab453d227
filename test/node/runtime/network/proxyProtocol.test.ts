import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  acceptProxyProtocol,
  getRemoteAddress,
  type ProxyProtocolOptions,
  proxyHeaderMs,
} from "../../../../node/src/runtime/network/proxyProtocol.ts";
import { formatProxyHeader } from "../../../support/proxyProtocol.ts";
import { listenLocally } from "../../../support/servers.ts";
import { holdTimeouts } from "../../../support/timeouts.ts";

/** The server responds with the client's address, and echoes what it received. */
async function start(options: Partial<ProxyProtocolOptions> = {}) {
  const refusals: string[] = [];
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.write(`${getRemoteAddress(socket)} `);
    socket.pipe(socket);
  });
  const closeWaiting = acceptProxyProtocol(server, {
    proxies: ["127.0.0.0/8"],
    onRefused: (proxy, reason) => refusals.push(`${proxy}: ${reason}`),
    ...options,
  });
  const port = await listenLocally(server);
  async function open() {
    const socket = connect(port, "127.0.0.1").on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    const [accepted] = (await once(server, "connection")) as [Socket];
    return { socket, accepted };
  }
  return { open, refusals, closeWaiting };
}

const header = formatProxyHeader("192.0.2.9");

test("a header may arrive in pieces, and the bytes after it are kept", async () => {
  const { socket, accepted } = await (await start()).open();
  socket.write(header.slice(0, 9));
  await once(accepted, "readable");
  expect(await text(socket.end(`${header.slice(9)}hello`))).toBe("192.0.2.9 hello");
});

test("a client's own header after the proxy's header is ordinary data", async () => {
  const { socket } = await (await start()).open();
  const second = formatProxyHeader("192.0.2.66");
  expect(await text(socket.end(header + second))).toBe(`192.0.2.9 ${second}`);
});

test.each([[["10.0.0.0/8"]], [[]]])(
  "a header from an address that is not in %j is ordinary data",
  async (proxies) => {
    const { socket } = await (await start({ proxies })).open();
    expect(await text(socket.end(header))).toBe(`127.0.0.1 ${header}`);
  },
);

test("a header that names no client leaves the proxy's address", async () => {
  const { socket } = await (await start()).open();
  expect(await text(socket.end("PROXY UNKNOWN\r\nhello"))).toBe("127.0.0.1 hello");
});

test("a proxy's connection without a header is reset, which frees its slot at the gateway", async () => {
  const { open, refusals } = await start();
  const { socket } = await open();
  socket.write("G");
  expect(await once(socket.resume(), "error")).toMatchObject([{ code: "ECONNRESET" }]);
  expect(refusals).toEqual(["127.0.0.1: the connection does not begin with a PROXY header"]);
});

test("the time limit applies to the whole header, and ends with it", async () => {
  const { open, refusals } = await start();
  holdTimeouts();
  const [slow, fast] = [await open(), await open()];
  await once(fast.socket.end(header).resume(), "close");
  vi.advanceTimersByTime(proxyHeaderMs - 1);
  slow.socket.write("PROXY");
  await once(slow.accepted, "readable");
  expect(slow.accepted.destroyed).toBe(false);
  vi.advanceTimersByTime(1);
  expect(slow.accepted.destroyed).toBe(true);
  expect(refusals).toEqual(["127.0.0.1: no PROXY header within 3000 ms"]);
});

test("a proxy that hangs up before its header is not reported", async () => {
  const { open, refusals } = await start();
  holdTimeouts();
  const { socket, accepted } = await open();
  socket.end();
  await once(accepted, "close");
  vi.advanceTimersByTime(proxyHeaderMs);
  expect(refusals).toEqual([]);
});

test("the oldest waiting connection makes room, and shutting down closes the rest", async () => {
  const { open, refusals, closeWaiting } = await start({ waitingMax: 2 });
  holdTimeouts();
  const connections = [await open(), await open(), await open()];
  const listClosed = () => connections.map(({ accepted }) => accepted.destroyed);
  expect(listClosed()).toEqual([true, false, false]);
  expect(refusals).toEqual(["127.0.0.1: too many connections wait for their PROXY header"]);
  closeWaiting();
  expect(listClosed()).toEqual([true, true, true]);
});
