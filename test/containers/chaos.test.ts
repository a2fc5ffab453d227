/** The faults that `dstack-cluster chaos --docker` causes in containers have the intended effects. */
import { readdirSync, readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { docker } from "../../scripts/clusterAccess/docker/docker.ts";
import { buildReservationMs, findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { chaosEnvironment } from "../../scripts/lab/chaos/main.ts";
import type { ClusterUnderTest } from "../../scripts/lab/clusterUnderTest.ts";
import { inspectContainer } from "../../scripts/lab/containers/containers.ts";
import { openProject } from "../../scripts/lab/containers/project.ts";
import { startContainers } from "../../scripts/lab/containers/start.ts";
import { whilePaused } from "../../scripts/lab/faultInjector.ts";
import { clonedLabel, cloneName } from "../../scripts/local/control/faults.ts";
import { isHealthy, whyNotServing } from "../../scripts/local/node.ts";
import { printProjectLogsOnFailure } from "./failureLogs.ts";

const never = new AbortController().signal;
const hourMs = 3_600_000;
/** Several times the interval at which nodes under test poll the chain. */
const tooOldMs = 3_000;
const slow = { timeout: 60_000, interval: 200 };
let dataDir: string;
let subject: ClusterUnderTest;

beforeAll(async () => {
  dataDir = await mkdtemp(join(tmpdir(), "dstack-chaos-"));
  const options = { dataDir, nodeCount: 3, basePort: await findBasePort(3, buildReservationMs) };
  const report = () => undefined;
  subject = await startContainers({ ...options, nodeEnvironment: chaosEnvironment, report }, never);
  printProjectLogsOnFailure(projectName());
});

afterAll(async () => {
  await subject?.stop(false);
  await rm(dataDir, { recursive: true, force: true });
});

const serving = () => Promise.all(subject.nodes.map(({ url }) => isHealthy(url)));
const allServe = () => expect.poll(serving, slow).toEqual([true, true, true]);

test("only the partitioned node stops serving, and it stays reachable for clients", async () => {
  await subject.cluster.applyFault({ kind: "partition", numbers: [2], oneWay: false });
  await expect.poll(serving, slow).toEqual([true, false, true]);
  expect((await fetch(`${subject.nodes[1]?.url}/status`)).ok).toBe(true);
  await subject.cluster.clearFaults();
  await allServe();
});

test("a paused node does not respond, and continues when it is resumed", async () => {
  await subject.cluster.nodes.pause(1);
  await expect.poll(serving, slow).toEqual([false, true, true]);
  await subject.cluster.nodes.resume(1);
  await allServe();
});

test("a killed node stays down despite Compose's restart policy", async () => {
  await subject.cluster.nodes.kill(3);
  await expect.poll(serving, slow).toEqual([true, true, false]);
  expect(await getContainerStatus("node3")).toBe("exited");
  await subject.cluster.nodes.start(3);
  await allServe();
});

test("a member's clone starts from a copy of its disk, and is removed completely", async () => {
  const { cluster } = subject;
  await whilePaused(cluster, 1, () => cluster.clones.prepare(1));
  await cluster.clones.start(1);
  expect((await cluster.observe()).nodes[0]?.marks).toEqual([clonedLabel]);
  // On a busy machine `start` returns before the clone answers.
  const output = () => docker(["logs", `${projectName()}-${cloneName(1)}`]);
  await expect.poll(output, { ...slow, timeout: 180_000 }).toContain("the disk was read");
  await cluster.clones.endAll();
  await cluster.nodes.start(1);
  expect((await cluster.observe()).nodes[0]?.marks).toEqual([]);
  const [log] = readdirSync(join(dataDir, "cluster", "logs"));
  expect(readFileSync(join(dataDir, "cluster", "logs", log ?? ""), "utf8")).toContain(
    "the disk was read",
  );
  await allServe();
});

test("a node cannot restart without its guest agent, and recovers once the agent is back", async () => {
  await subject.cluster.agents.hide(2);
  await subject.cluster.nodes.kill(2);
  await subject.cluster.nodes.start(2);
  const why = () => whyNotServing(subject.nodes[1]?.url ?? "");
  await expect.poll(why, slow).toContain("it waits for the guest agent");
  await expect.poll(serving, slow).toEqual([true, false, true]);
  await subject.cluster.agents.restore();
  await allServe();
});

test("a node's wall clock shifts by the given offset", async () => {
  await subject.cluster.applyFault({ kind: "clock", numbers: [1], offMs: hourMs });
  await subject.cluster.nodes.kill(1);
  await subject.cluster.nodes.start(1);
  await expect.poll(() => lastStartMs("node1"), slow).toBeGreaterThan(Date.now() + hourMs / 2);
  await subject.cluster.clearFaults();
  await allServe();
});

test("the disk-filling fault leaves no free space until it is healed", async (context) => {
  context.skip(subject.unsupported.has("mount"), subject.unsupported.get("mount"));
  // A running node frees a block whenever it has replaced a file.
  await whilePaused(subject.cluster, 3, async () => {
    const free = await subject.fillDisk(3);
    expect(await countFreeBlocks("node3").finally(free)).toBe(0);
  });
  expect(await countFreeBlocks("node3")).toBeGreaterThan(0);
  await allServe();
});

test("a node reports a full disk, and serves again afterwards", async () => {
  const heal = await subject.impairDisk(3, { delayMs: 0, isFull: true });
  await fetch(`${subject.nodes[0]?.url}/increment`, { method: "POST" });
  await expect.poll(() => whyNotServing(subject.nodes[2]?.url ?? ""), slow).toContain("ENOSPC");
  await heal();
  await allServe();
});

test("only the node whose RPC endpoint is unreachable has a stale view of the chain", async (context) => {
  context.skip(subject.unsupported.has("rpc"), subject.unsupported.get("rpc"));
  await subject.cluster.applyFault({ kind: "rpc", numbers: [1], behaviour: "away" });
  await expect.poll(() => chainAgeMs(0), slow).toBeGreaterThan(tooOldMs);
  expect(await chainAgeMs(1)).toBeLessThan(tooOldMs);
  await subject.cluster.clearFaults();
  await expect.poll(() => chainAgeMs(0), slow).toBeLessThan(tooOldMs);
});

test("the chain's container stops, and resumes from its state", async () => {
  const { chain } = subject.cluster;
  const mandates = await chain.mandates();
  await chain.stop();
  expect(await getContainerStatus("chain")).toBe("exited");
  await chain.start();
  expect((await chain.mandates()).slice(0, mandates.length)).toEqual(mandates);
});

function projectName(): string {
  const file = readFileSync(join(dataDir, "cluster", "compose.json"), "utf8");
  return (JSON.parse(file) as { readonly name: string }).name;
}

const findContainer = (service: string) =>
  openProject({ name: projectName() }).findContainer(service);

async function getContainerStatus(service: string): Promise<string> {
  return (await inspectContainer(await findContainer(service))).status;
}

/** The start of a node's last boot, by its own clock. */
async function lastStartMs(service: string): Promise<number> {
  const log = await docker(["logs", await findContainer(service)]);
  const starts = log.split("\n").filter((line) => line.includes('"msg":"starting"'));
  const { time } = JSON.parse(starts.at(-1) ?? "{}") as { readonly time: string };
  return Date.parse(time);
}

/** How long the node at that position has not read the chain. */
async function chainAgeMs(position: number): Promise<number> {
  const response = await fetch(`${subject.nodes[position]?.url}/status`);
  const { chain } = (await response.json()) as { readonly chain: { readonly ageMs: number } };
  return chain.ageMs;
}

/** The free blocks of the disk that is mounted in the container, which may be paused. */
async function countFreeBlocks(service: string): Promise<number> {
  const run = ["run", "--rm", "--network=none", "--volumes-from", await findContainer(service)];
  const stat = ["stat", "--file-system", "--format=%a", "/data"];
  return Number.parseInt(await docker([...run, "debian:bookworm-slim", ...stat]), 10);
}
