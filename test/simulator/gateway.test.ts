/** The gateway's five hours pass on a fake clock. All sockets are real. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseCommandLine } from "../../simulator/src/cli.ts";
import { type GatewaySettings, gatewayServers } from "../../simulator/src/gateway.ts";
import { gatewayHost, gatewayLimits } from "../../simulator/src/gatewayRelay.ts";
import { close, listen } from "../../simulator/src/listen.ts";
import { alice, bob, eventually, startPeer } from "../node/transport/support.ts";
import { temporaryFolder } from "../support/folders.ts";
import { listenLocally, portOf } from "../support/servers.ts";

/** @returns the gateway's port for each target, and then for the app */
async function startGateway(targets: readonly number[], limits: Partial<GatewaySettings> = {}) {
  const routes = targets.map((target) => ({ port: 0, target }));
  const ports: number[] = [];
  const settings = { ...gatewayLimits, routes, appRoutes: [], sendsProxyHeader: false, ...limits };
  for (const { server } of gatewayServers(settings)) {
    await listen(server, { kind: "tcp", host: gatewayHost, port: 0 });
    onTestFinished(() => close(server));
    ports.push(portOf(server));
  }
  return ports;
}

async function startEcho(): Promise<number> {
  const server = createServer((socket) => socket.on("error", () => undefined).pipe(socket));
  return await listenLocally(server);
}

const dial = (port = 0) => connect(port, gatewayHost).on("error", () => undefined);

/** @returns false if the gateway has hung up */
function echoes(socket: Socket): Promise<boolean> {
  return new Promise((resolve) => {
    if (socket.destroyed) resolve(false);
    socket.once("data", () => resolve(true)).once("close", () => resolve(false));
    socket.write("x");
  });
}

test("the gateway closes a connection after five hours", async () => {
  const [port] = await startGateway([await startEcho()]);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const socket = dial(port);
  expect(await echoes(socket)).toBe(true);
  vi.advanceTimersByTime(5 * 3_600_000 - 1);
  expect(await echoes(socket)).toBe(true);
  vi.advanceTimersByTime(1);
  expect(await echoes(socket)).toBe(false);
});

test("the gateway closes an idle connection", async () => {
  const [port] = await startGateway([await startEcho()], { idleMs: 1 });
  const socket = dial(port).resume();
  await once(socket, "close");
  expect(await echoes(socket)).toBe(false);
});

test("the gateway counts the connections of all ports together", async () => {
  const echo = await startEcho();
  const [first, second] = await startGateway([echo, echo], { connectionsMax: 1 });
  expect(await echoes(dial(first))).toBe(true);
  expect(await echoes(dial(second))).toBe(false);
});

test("members reconnect each time the gateway closes their channel", async () => {
  const members = await Promise.all([startPeer(alice), startPeer(bob)]);
  const targets = members.map(({ address }) => Number(address.peerEndpoint.split(":")[1]));
  const ports = await startGateway(targets, { totalMs: 1_000 });
  const roster = members.map(({ address }, at) => ({
    ...address,
    peerEndpoint: `${gatewayHost}:${ports[at]}`,
  }));
  for (const { peers } of members) peers.setRoster(roster);
  await eventually(() => members.every(({ connected }) => connected.length >= 3));
  for (const { disconnected } of members) expect(disconnected.length).toBeGreaterThanOrEqual(2);
});

test("the gateway can name its client in a PROXY header", async () => {
  const [port = 0] = await startGateway([await startEcho()], { sendsProxyHeader: true });
  const socket = dial(port);
  await once(socket, "connect");
  const ports = [socket.localPort ?? 0, port].map((each) => each.toString(16).padStart(4, "0"));
  expect((await buffer(socket.end("x"))).toString("hex")).toBe(
    `0d0a0d0a000d0a515549540a2111000c7f0000017f000001${ports.join("")}78`,
  );
});

test("the app's port leads to healthy instances, and an instance's port is always open", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval", "Date"], now: 1_000_000 });
  onTestFinished(() => void vi.useRealTimers());
  const folder = temporaryFolder();
  async function startInstance(name: string) {
    const server = createServer((socket) => socket.on("error", () => undefined).end(name));
    return { server, port: 0, target: await listenLocally(server), healthFile: join(folder, name) };
  }
  const [a, b] = [await startInstance("a"), await startInstance("b")];
  const [portOfA, appPort] = await startGateway([a.target], { appRoutes: [a, b] });
  function reportAndDial(reportOfA: string, reportOfB: string): Promise<string> {
    writeFileSync(a.healthFile, reportOfA);
    writeFileSync(b.healthFile, reportOfB);
    vi.advanceTimersByTime(gatewayLimits.healthMs);
    return text(dial(appPort));
  }
  expect(await reportAndDial("healthy\n1000\n", "unhealthy\n1000\n")).toBe("a");
  expect(await reportAndDial("healthy\n940\n", "healthy\n1000\n")).toBe("b");
  expect(await reportAndDial("unhealthy\n1000\n", "healthy\n1000\n")).toBe("b");
  expect(await text(dial(portOfA))).toBe("a");
  a.server.close();
  // A healthy instance that refuses the connection is skipped. If none is healthy, all are tried.
  expect(await reportAndDial("healthy\n1000\n", "healthy\n1000\n")).toBe("b");
  expect(await reportAndDial("", "unhealthy\n1000\n")).toBe("b");
});

test("the command line sets routes and limits", () => {
  const args = ["--instances", "0", "--gateway-route", "9081:8081", "--gateway-idle-ms", "50"];
  const app = ["--gateway-app-route", "9080:8081=a=b", "--gateway-app-route", "9080:8082"];
  expect(parseCommandLine([...args, ...app, "--gateway-proxy-protocol"]).gateway).toEqual({
    appRoutes: [
      { port: 9_080, target: 8_081, healthFile: "a=b" },
      { port: 9_080, target: 8_082, healthFile: null },
    ],
    sendsProxyHeader: true,
    healthMs: 5_000,
    routes: [{ port: 9_081, target: 8_081 }],
    totalMs: 18_000_000,
    idleMs: 50,
    connectionsMax: 2_000,
  });
});
