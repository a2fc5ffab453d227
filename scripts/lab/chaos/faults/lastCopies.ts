/**
 * Damage, lag, a transfer and restarts together. Each of a set of values is damaged at all nodes but one, just before a
 * follower returns that needs a snapshot. Every node must then serve every value.
 *
 * The follower lags because it gets an older copy of its disk, and the others have dropped their older entries in a
 * rolling restart. Keeping it down for long enough would take five times as many writes.
 *
 * Only the fault's own values are damaged, so it knows that an intact copy of each is left.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { versionAt } from "../../../../node/src/store/keyspace.ts";
import { unavailableValueText } from "../../../../node/src/store/storedValues.ts";
import { pollUntil } from "../../../lib/wait.ts";
import { readDirectory } from "../../../store/directory.ts";
import { damageValues } from "../../diskFaults/damageValues.ts";
import { whilePaused } from "../../faultInjector.ts";
import { callEtcd } from "../clients/etcd.ts";
import { type Fault, type FaultContext, never, nodeNumbers, otherNodes } from "./fault.ts";

const put = { path: "kv/put", request: schema.putRequest, response: schema.putResponse };
const range = { path: "kv/range", request: schema.rangeRequest, response: schema.rangeResponse };

const allKeys = { key: toBytes("chaos/copies/"), range_end: toBytes("chaos/copies0") };
const valueCount = 27;
const valueBytes = 1_000;
const writesMax = 20_000;
const writerCount = 50;
const timeoutMs = 60_000;

export const lastCopies: Fault = {
  name: "last-copies",
  description:
    "each value is damaged at all nodes but one, while a restarted node needs a snapshot",
  needs: [],
  nodesMin: 3,
  targets: ["follower"],
  holdMs: [10_000, 10_000],
  writesContinue: never,
  async inject(context) {
    const { testCluster, target, random } = context;
    const { nodes, disks } = testCluster.cluster;
    const allNodes = nodeNumbers(testCluster);
    const values = await writeValues(context);
    await writeUntilSnapshots(context);
    await whilePaused(testCluster.cluster, target, () => disks.save(target));
    await writeUntilSnapshots(context);
    await restartOthers(context);
    await context.readLogs();
    const losses: string[] = [];
    await nodes.kill(target);
    let damaged = 0;
    try {
      await disks.restore(target);
      const salted = readSaltedValues(testCluster.diskFolder(target));
      for (const node of allNodes) {
        const doomed = salted.filter((_, index) => (index % allNodes.length) + 1 !== node);
        damaged += await damageValues(testCluster.diskFolder(node), doomed, random);
      }
    } catch (error) {
      await nodes.start(target);
      throw error;
    }
    return {
      affected: allNodes,
      detail: `${damaged} copies of ${valueCount} values`,
      losses,
      async heal() {
        await nodes.start(target);
        await context.waitUntilHealthy();
        losses.push(...(await findLosses(context, values)));
      },
    };
  },
};

/** @returns the values in the order of their keys */
async function writeValues(context: FaultContext): Promise<string[]> {
  const round = context.random.integer(0, 2 ** 31);
  const writes = Array.from({ length: valueCount }, async (_, index) => {
    const key = formatKey(index);
    const value = `${key} ${round}`.padEnd(valueBytes, ".");
    await write(context, key, value);
    return value;
  });
  return await Promise.all(writes);
}

function formatKey(index: number): string {
  return `${allKeys.key}${String(index).padStart(2, "0")}`;
}

/** A masked value can be found in a file only with its salt. @param folder that of a stopped node */
function readSaltedValues(folder: string): Buffer[] {
  const { data } = readDirectory(folder, true);
  return Array.from({ length: valueCount }, (_, index) => {
    const version = versionAt(data, toBytes(formatKey(index)), Number.POSITIVE_INFINITY);
    if (version === null) throw new Error(`expected ${formatKey(index)} in ${folder}`);
    return Buffer.from(version.salt + version.value, "latin1");
  });
}

/** Writes until every node has taken another snapshot. */
async function writeUntilSnapshots(context: FaultContext): Promise<void> {
  const { testCluster } = context;
  const readTimes = () =>
    nodeNumbers(testCluster).map((node) => {
      const path = join(testCluster.diskFolder(node), "snapshot");
      return statSync(path, { throwIfNoEntry: false })?.mtimeMs;
    });
  const before = readTimes();
  for (let count = 0; readTimes().some((time, at) => time === before[at]); count += writerCount) {
    if (count >= writesMax) throw new Error(`a node took no snapshot within ${count} writes`);
    await Promise.all(Array.from({ length: writerCount }, () => write(context, "chaos/lag", "")));
  }
}

async function write(context: FaultContext, key: string, value: string): Promise<void> {
  const fields = { key: toBytes(key), value: toBytes(value) };
  const isWritten = async () =>
    (await callEtcd(getNode(context, context.currentLeader()), put, fields)).outcome === "ok";
  if (!(await pollUntil(isWritten, timeoutMs))) throw new Error(`${key} could not be written`);
}

/** This also empties the caches, which hide damage. */
async function restartOthers(context: FaultContext): Promise<void> {
  const { testCluster, target, waitUntilHealthy, readLogs } = context;
  await waitUntilHealthy();
  for (const node of otherNodes(testCluster, target)) {
    await readLogs();
    await testCluster.cluster.nodes.kill(node);
    await testCluster.cluster.nodes.start(node);
    await waitUntilHealthy();
  }
}

/** @throws Error if a node does not respond */
async function findLosses(context: FaultContext, values: readonly string[]): Promise<string[]> {
  const reads = nodeNumbers(context.testCluster).map(async (node) => {
    let found: readonly string[] = [];
    let failure = "";
    const isRead = await pollUntil(async () => {
      const reply = await callEtcd(getNode(context, node), range, allKeys);
      if (reply.outcome === "ok") found = reply.response.kvs.map(({ value }) => value);
      else failure = JSON.stringify(reply);
      return reply.outcome === "ok";
    }, timeoutMs);
    if (isRead) return found.join() === values.join() ? [] : [`node${node} returned other values`];
    if (!failure.includes(unavailableValueText))
      throw new Error(`node${node} could not be read: ${failure}`);
    return [`node${node} has lost a value of which one node had an intact copy`];
  });
  return (await Promise.all(reads)).flat();
}

/** Private values stay in memory, so this fault writes ordinary keys at the nodes, also in the production shape. */
function getNode({ testCluster }: FaultContext, node: number) {
  return testCluster.nodes[node - 1] ?? { url: "" };
}
