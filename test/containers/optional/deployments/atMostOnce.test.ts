/**
 * A workload that may run only once never runs twice, whatever happens to its member. A counter that every writer can
 * reach would hear two of them take turns.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createLayout } from "../../../../scripts/clusterAccess/layout.ts";
import { buildReservationMs, findBasePort } from "../../../../scripts/clusterAccess/ports.ts";
import type { ClusterUnderTest } from "../../../../scripts/lab/clusterUnderTest.ts";
import { startProcesses } from "../../../../scripts/lab/processes/start.ts";
import { printNodeLogsOnFailure } from "../../failureLogs.ts";
import { docker } from "../../project.ts";
import { engineSocket, listContainers, tagLocally, unique } from "./members.ts";

type Replica = { readonly id: string; readonly state: string };
type Deployment = { readonly replicas: readonly Replica[] };

/** Each replacement waits until the previous one has certainly ended. */
const patience = { timeout: 150_000, interval: 250 };
/** Sends the fence that its member reports, twenty times a second. */
const program = `
  const member = { socketPath: "/run/dstack-cluster/member.sock", path: "/" };
  require("node:http").get(member, (answer) => answer.on("data", (said) => {
    const { fence } = JSON.parse(said);
    setInterval(() => fetch(process.env.COUNTER + fence).catch(() => {}), 50);
  }));`;

const name = unique("writer");
let dataDir: string;
let subject: ClusterUnderTest;
let counter: Server;
/** This machine's address from inside containers. */
let host: string;
/** Fences in the order in which they were heard, without repetitions. */
const turns: number[] = [];

beforeAll(async () => {
  const format = "{{(index .IPAM.Config 0).Gateway}}";
  host = (await docker(["network", "inspect", "bridge", "--format", format])).trim();
  counter = createServer((request, response) => {
    const fence = Number(request.url?.slice(1));
    if (turns.at(-1) !== fence) turns.push(fence);
    response.end();
  });
  await new Promise<void>((resolve) => counter.listen(0, host, resolve));

  dataDir = await mkdtemp(join(tmpdir(), "dstack-once-"));
  printNodeLogsOnFailure(join(dataDir, "cluster"));
  // Allows for a slow leader on a busy machine: changes of leader do not matter here.
  const nodeEnvironment = { DOCKER_SOCKET: engineSocket, SUSPECT_AFTER_MS: "3000" };
  const options = {
    dataDir,
    nodeCount: 3,
    basePort: await findBasePort(3, buildReservationMs),
    nodeEnvironment,
  };
  subject = await startProcesses(
    { ...options, report: () => undefined },
    new AbortController().signal,
  );
});

afterAll(async () => {
  await subject?.stop(false);
  counter?.close();
  await rm(dataDir, { recursive: true, force: true });
});

test("an at-most-once deployment starts one replica", async () => {
  const { port } = counter.address() as AddressInfo;
  const writer = {
    name,
    image: await tagLocally("node:24-bookworm-slim"),
    command: ["node", "--eval", program],
    env: { COUNTER: `http://${host}:${port}/` },
    egress: true,
    resources: { cpu: 0.1 },
    // With a limit below the default, a slow leader would end a replica whose member has no fault.
    policy: { atMostOnce: true },
  };
  const headers = { "content-type": "application/json" };
  const asked = { method: "POST", headers, body: JSON.stringify(writer) };
  const deploy = async () => (await fetch(`${subject.nodes[0]?.url}/deploy`, asked)).status;
  await expect.poll(deploy, patience).toBe(200);
  await expect.poll(() => turns.length, patience).toBe(1);
});

test.each<readonly [string, (number: number) => Promise<void>, (number: number) => Promise<void>]>([
  [
    "is partitioned from the other members",
    (number) => subject.cluster.applyFault({ kind: "partition", numbers: [number], oneWay: false }),
    () => subject.cluster.clearFaults(),
  ],
  [
    "was killed, while its machine keeps running",
    (number) => subject.cluster.nodes.kill(number),
    (number) => subject.cluster.nodes.start(number),
  ],
  [
    "was killed together with its guard process, while its machine keeps running",
    async (number) => {
      await subject.cluster.nodes.kill(number);
      for (const pid of await guards()) process.kill(pid, "SIGKILL");
    },
    (number) => subject.cluster.nodes.start(number),
  ],
  [
    "is paused and later resumed",
    (number) => subject.cluster.nodes.pause(number),
    (number) => subject.cluster.nodes.resume(number),
  ],
])(
  "an at-most-once replica is replaced only after it has certainly stopped, if its member %s",
  async (_, injectFault, heal) => {
    const [before] = turns.slice(-1);
    const number = await findRunningMember();
    await injectFault(number);
    await expect.poll(() => turns.at(-1), patience).not.toBe(before);
    const [after] = turns.slice(-1);

    await heal(number);
    // Its own replica disappears from the list once it has reported that nothing is left of it.
    const url = subject.nodes[number - 1]?.url ?? "";
    await expect
      .poll(() => replicasAt(url), patience)
      .toEqual([{ fence: after, state: "healthy" }]);
    expect(turns).toEqual([...new Set(turns)].sort((a, b) => a - b));
    expect(turns.at(-1)).toBe(after);
    expect(await listContainers(name)).toHaveLength(1);
  },
);

test("a member's clone, which sees no container, does not start a duplicate of an at-most-once replica", async () => {
  const [before] = turns.slice(-1);
  const number = await findRunningMember();
  const { nodes, clones } = subject.cluster;
  await nodes.pause(number);
  await clones.prepare(number);
  await clones.start(number);
  // The counter could not tell two writers with the same fence apart.
  await expect.poll(() => turns.at(-1), patience).not.toBe(before);

  await clones.endAll();
  await nodes.resume(number);
  const url = subject.nodes[number - 1]?.url ?? "";
  const settled = () => [{ fence: turns.at(-1), state: "healthy" }];
  await expect
    .poll(async () => isDeepStrictEqual(await replicasAt(url), settled()), patience)
    .toBe(true);
  expect(turns).toEqual([...new Set(turns)].sort((a, b) => a - b));
});

test("removing an at-most-once deployment leaves no container and no guard process", async () => {
  const { nodes } = subject;
  await fetch(`${nodes[0]?.url}/api/v1/deployments/${name}`, { method: "DELETE" });
  await expect.poll(() => listContainers(name), patience).toEqual([]);
  const { nodeDir } = createLayout(join(dataDir, "cluster"));
  for (const node of nodes) {
    const socketPath = join(nodeDir(node.name), "services/deployments/guard.sock");
    await expect.poll(() => isListening(socketPath), patience).toBe(false);
  }
});

/** The replicas according to this node, once its state is as recent as that of the others. */
async function replicasAt(url: string): Promise<readonly object[]> {
  const response = await fetch(`${url}/api/v1/deployments/${name}`).catch(() => null);
  if (response?.ok !== true) return [];
  const { replicas } = (await response.json()) as Deployment;
  return replicas.map(({ id, state }) => ({ fence: Number.parseInt(id, 10), state }));
}

/** Process ids of the writer's own guards. Killing these looks to the engine as if they had ended by themselves. */
async function guards(): Promise<readonly number[]> {
  const format = '{{index .Config.Labels "dstack-cluster.node"}}';
  const node = await docker(["inspect", "--format", format, ...(await listContainers(name))]);
  const label = `label=dstack-cluster.guard=dstack-cluster.node=${node.trim()}`;
  const ids = await docker(["ps", "--quiet", "--filter", label]);
  const guardIds = ids.split("\n").filter((id) => id !== "");
  expect(guardIds).not.toEqual([]);
  const pids = await docker(["inspect", "--format", "{{.State.Pid}}", ...guardIds]);
  return pids.trim().split("\n").map(Number);
}

async function findRunningMember(): Promise<number> {
  const own = subject.nodes.map(async ({ url }) => {
    const response = await fetch(`${url}/containers`);
    return ((await response.json()) as readonly Replica[]).length;
  });
  return (await Promise.all(own)).indexOf(1) + 1;
}

function isListening(socketPath: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(socketPath, () => resolve(true));
    socket.on("error", () => resolve(false));
    socket.on("connect", () => socket.destroy());
  });
}
