import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import { connect } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { host } from "../../../scripts/clusterAccess/ports.ts";
import { listPublishedPorts } from "../../../scripts/local/rehearsal/container.ts";
import { startGateway } from "../../../scripts/local/rehearsal/gateway.ts";
import { gatewayLimits } from "../../../simulator/src/gatewayRelay.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { listenLocally } from "../../support/servers.ts";

const appId = "ab".repeat(20);
const getId = (number: number) => `${number}`.repeat(40);

type InstanceOptions = {
  readonly domain?: string;
  readonly settings?: object;
  /** By default, the instance sends its number and closes. */
  readonly serve?: (socket: Socket) => void;
};

async function open() {
  const gateway = await startGateway(() => null);
  onTestFinished(gateway.close);
  const folder = temporaryFolder();
  async function add(number: number, options: InstanceOptions = {}) {
    const { domain = "a.localhost", settings = {} } = options;
    const { serve = (socket) => socket.resume().end(`${number}`) } = options;
    const server = createServer((socket) => serve(socket.on("error", () => undefined)));
    const port = await listenLocally(server);
    const healthFile = join(folder, `${number}`);
    await gateway.register({
      instanceId: getId(number),
      appId,
      domain,
      appCompose: JSON.stringify(settings),
      ports: new Map([80, 8_080].map((published) => [published, port])),
      healthFile,
    });
    return { server, healthFile };
  }
  /** The caller closes only when the test says so. */
  function dial(name: string, domain = "a.localhost") {
    const options = { host, port: gateway.port, ca: gateway.ca, allowHalfOpen: true };
    const socket = connect({ ...options, servername: `${name}.${domain}`, ALPNProtocols: ["h2"] });
    onTestFinished(() => void socket.destroy());
    return socket.on("error", () => undefined);
  }
  /** @returns "" if the gateway hangs up */
  const call = (name: string, domain?: string) => text(dial(name, domain)).catch(() => "");
  return { gateway, add, dial, call };
}

async function readToEnd(socket: Socket): Promise<void> {
  await once(socket.resume(), "end");
}

test("the gateway ends TLS 1.2 without ALPN, and its default port is 80", async () => {
  const { add, dial, call } = await open();
  await add(1);
  const socket = dial(getId(1));
  await once(socket, "secureConnect");
  expect([socket.authorized, socket.getProtocol(), socket.alpnProtocol]).toEqual([
    true,
    "TLSv1.2",
    false,
  ]);
  expect(await text(socket)).toBe("1");
  expect(await call(`${getId(1)}-80`)).toBe("1");
  expect(await call(`${getId(1)}-81`)).toBe("");
  expect(await call(getId(2))).toBe("");
});

test("a closed port is noticed after the handshake, and an unknown name before it", async () => {
  const { add, dial } = await open();
  await add(1);
  await expect(text(dial(`${getId(1)}-81`))).resolves.toBe("");
  await expect(once(dial(getId(2)), "secureConnect")).rejects.toMatchObject({ code: "ECONNRESET" });
});

test("the gateway passes TLS through under a name with the suffix s", async () => {
  const { add, dial } = await open();
  const { promise: hello, resolve } = Promise.withResolvers<Buffer>();
  await add(1, { serve: (socket) => socket.once("data", resolve) });
  dial(`${getId(1)}-8080s`);
  expect((await hello).includes(`${getId(1)}-8080s.a.localhost`)).toBe(true);
});

test("the app id leads to an instance that accepts, among three under the same gateway", async () => {
  const { gateway, add, call } = await open();
  await add(1);
  const [second, third] = [await add(2), await add(3)];
  const fourth = await add(4);
  await add(5, { domain: "b.localhost" });
  second.server.close();
  third.server.close();
  expect(await call(appId)).toBe("4");
  fourth.server.close();
  expect(await call(appId)).toBe("");
  gateway.deregister(getId(4));
  expect(await call(appId)).toBe("1");
  expect(await call(appId, "b.localhost")).toBe("5");
});

test("the app id avoids an unhealthy instance, if app-compose.json asks for that", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval", "Date"], now: 1_000_000 });
  onTestFinished(() => void vi.useRealTimers());
  const { add, call } = await open();
  const settings = { requirements: { health_check: true } };
  const [first, second] = [await add(1, { settings }), await add(2, { settings })];
  writeFileSync(first.healthFile, "unhealthy\n1000\n");
  writeFileSync(second.healthFile, "healthy\n1000\n");
  vi.advanceTimersByTime(gatewayLimits.healthMs);
  expect(await call(appId)).toBe("2");
  second.server.close();
  expect(await call(appId)).toBe("");
  expect(await call(getId(1))).toBe("1");
});

test("the gateway follows the port policy", async () => {
  const { add, dial, call } = await open();
  const ports = [{ port: 80, pp: true }];
  const serve = (socket: Socket) => socket.pipe(socket);
  await add(1, { serve, settings: { port_policy: { ports, restrict_mode: true } } });
  await add(2, { serve, settings: { port_policy: { ports, restrict_mode: false } } });
  const echoed = await buffer(dial(getId(1)).end("x"));
  expect(echoed.toString("hex")).toMatch(/^0d0a0d0a000d0a515549540a2111000c(7f000001){2}.{8}78$/);
  expect(await call(`${getId(1)}-8080`)).toBe("");
  expect(await text(dial(`${getId(2)}-8080`).end("x"))).toBe("x");
});

test("a connection that the instance has closed counts until the caller closes too", async () => {
  const { gateway, add, dial, call } = await open();
  gateway.setLimits({ connectionsMax: 1 });
  await add(1);
  await add(2);
  const socket = dial(getId(1));
  await readToEnd(socket);
  expect(await call(`${getId(1)}-8080`)).toBe("");
  // The app id's name counts its instances together.
  expect(await call(appId)).toBe("");
  expect(await call(getId(2))).toBe("2");
  socket.end();
  await expect.poll(() => gateway.countConnections(getId(1))).toBe(0);
  expect(await call(getId(1))).toBe("1");
});

test("a reset by the instance frees its slot", async () => {
  const { gateway, add, dial } = await open();
  await add(1, { serve: (socket) => socket.once("data", () => socket.resetAndDestroy()) });
  const socket = dial(getId(1));
  await expect.poll(() => gateway.countConnections(getId(1))).toBe(1);
  socket.write("x");
  await expect.poll(() => gateway.countConnections(getId(1))).toBe(0);
});

test.each(["idleMs", "totalMs"])(
  "%s ends a connection that the caller keeps open",
  async (limit) => {
    const { gateway, add, dial } = await open();
    gateway.setLimits({ [limit]: 50 });
    await add(1, { serve: (socket) => socket.resume() });
    await readToEnd(dial(getId(1)));
    await expect.poll(() => gateway.countConnections(getId(1))).toBe(0);
  },
);

test("one domain's gateway stops and starts, and a lost one stays down", async () => {
  const { gateway, add, dial, call } = await open();
  await add(1, { serve: (socket) => socket.pipe(socket) });
  await add(2);
  await add(3, { domain: "b.localhost" });
  const socket = dial(getId(1));
  socket.write("x");
  await once(socket, "data");
  gateway.stop("a.localhost");
  await readToEnd(socket);
  expect([await call(getId(2)), await call(getId(3), "b.localhost")]).toEqual(["", "3"]);
  gateway.start("a.localhost");
  expect(await call(getId(2))).toBe("2");
  gateway.lose("a.localhost");
  gateway.start("a.localhost");
  expect(await call(getId(2))).toBe("");
});

test("a CVM publishes the ports of all its services", () => {
  const services = { machine: { ports: ["80:8000", "9000-9009:9000-9009"] }, node: {} };
  const appCompose = { docker_compose_file: JSON.stringify({ services }), allowed_envs: [] };
  expect(listPublishedPorts(JSON.stringify(appCompose))).toEqual([{ outside: 80, inside: 8_000 }]);
});
