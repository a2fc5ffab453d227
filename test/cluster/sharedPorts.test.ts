/** Programs beside three nodes reach each other through shared ports. Each node has entrances of its own. */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { connectClient, readAll } from "../node/transport/streams/support.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

const positions = [0, 1, 2];
const folder = mkdtempSync(join(tmpdir(), "shared-ports-"));
/** Each says its position, and then repeats what it gets. */
const programs = await Promise.all(
  positions.map(async (position) => {
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      socket.on("error", () => undefined).write(`${position}:`);
      socket.pipe(socket);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    return { server, port: (server.address() as AddressInfo).port };
  }),
);
const port = programs[0]?.port ?? 0;
const getNetwork = (position: number) => `127.77.${position + 1}`;
afterAll(() => {
  for (const { server } of programs) server.close();
  rmSync(folder, { recursive: true });
});

const cluster = useCluster({
  adaptNode: (number, command) => ({
    ...command,
    env: {
      ...command.env,
      SHARED_PORTS: `echo:${port}=${programs[number - 1]?.port}`,
      SHARED_PORTS_NETWORK: getNetwork(number - 1),
      SHARED_PORTS_FILE: join(folder, String(number - 1)),
    },
  }),
});

const soon = <Result>(check: () => Promise<Result>) => vi.waitFor(check, patienceMs);

/** The slot that a node has told its own program. */
async function readSlot(position: number): Promise<string | undefined> {
  const content = await soon(() => readFile(join(folder, String(position)), "utf8"));
  return /^MEMBER_SLOT=(\d+)$/m.exec(content)?.[1];
}

async function connectFrom(from: number, to: number) {
  return connectClient(port, `${getNetwork(from)}.${await readSlot(to)}`);
}

function expectRefused(from: number, slot: string | undefined): Promise<void> {
  return soon(async () => {
    expect(await readAll(connectClient(port, `${getNetwork(from)}.${slot}`))).toBe(
      "<ECONNREFUSED>",
    );
  });
}

function expectReached(from: number, to: number): Promise<void> {
  return soon(async () => {
    expect(await readAll((await connectFrom(from, to)).end("hello"))).toBe(`${to}:hello`);
  });
}

async function openStream(from: number, to: number): Promise<{ outcome: Promise<string> }> {
  const socket = await connectFrom(from, to);
  const outcome = readAll(socket);
  await once(socket, "data");
  return { outcome };
}

// Other systems have only one loopback address.
const onLinux = test.runIf(process.platform === "linux");

onLinux("every program reaches every other by its member's slot", async () => {
  for (const from of positions) for (const to of positions) await expectReached(from, to);
  const metrics = await (await fetch(`${cluster.nodes[0]?.url}/metrics`)).text();
  expect(metrics).toContain(
    `dstack_cluster_streams_total{name="echo:${port}",side="exit",outcome="opened"} 2`,
  );
});

onLinux("a member that restarts loses its streams, and its new boot gets new ones", async () => {
  const { outcome } = await openStream(0, 2);
  await cluster.kill(2, "SIGKILL");
  expect(await outcome).toBe("2:<ECONNRESET>");
  await expectRefused(0, await readSlot(2));
  await cluster.restart(2);
  await cluster.waitUntilServing(60_000);
  await expectReached(0, 2);
  await expectReached(2, 1);
  await expectReached(1, 2);
});

onLinux("a member that leaves loses its streams and its entrances", async () => {
  const slot = await readSlot(2);
  const { outcome } = await openStream(1, 2);
  await cluster.leave(2);
  expect(await outcome).toBe("2:<ECONNRESET>");
  await expectRefused(1, slot);
  await expectReached(1, 0);
});
