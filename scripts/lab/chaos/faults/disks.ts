/** Faults of disks. */
import { setTimeout as delay } from "node:timers/promises";
import { flipBit } from "../../diskFaults/flipBit.ts";
import { whilePaused } from "../../faultInjector.ts";
import { always, type Fault, ifTargetIsFollower, never, nodeNumbers } from "./fault.ts";

const oldDisk: Fault = {
  name: "old-disk",
  description: "kill -9 of a node, and a restart on an older copy of its disk",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [1_000, 3_000],
  writesContinue: ifTargetIsFollower,
  async inject({ testCluster: { cluster }, target, holdMs }) {
    const { nodes, disks } = cluster;
    await whilePaused(cluster, target, () => disks.save(target));
    await delay(holdMs / 2);
    await nodes.kill(target);
    return {
      affected: [target],
      async heal() {
        await disks.restore(target);
        await nodes.start(target);
      },
    };
  },
};

const emptyDisk: Fault = {
  name: "empty-disk",
  description: "kill -9 of a node, and a restart with an empty disk",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [300, 2_000],
  writesContinue: ifTargetIsFollower,
  async inject({ testCluster, target }) {
    const { nodes, disks } = testCluster.cluster;
    await nodes.kill(target);
    return {
      affected: [target],
      async heal() {
        await disks.wipe(target);
        await nodes.start(target);
      },
    };
  },
};

const flippedBit: Fault = {
  name: "flipped-bit",
  description:
    "kill -9 of a node, and a restart with one flipped bit in its log, snapshot or values",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [300, 2_000],
  writesContinue: ifTargetIsFollower,
  async inject({ testCluster, target, random }) {
    const { nodes } = testCluster.cluster;
    await nodes.kill(target);
    const heal = () => nodes.start(target);
    try {
      const detail = await flipBit(testCluster.diskFolder(target), random);
      return { affected: [target], detail, heal };
    } catch (error) {
      await heal();
      throw error;
    }
  },
};

const slowDisk: Fault = {
  name: "slow-disk",
  description: "each write to a node's disk takes 0.2 to 2 s",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [3_000, 8_000],
  writesContinue: always,
  async inject({ testCluster, target, random }) {
    const delayMs = random.integer(200, 2_000);
    const heal = await testCluster.impairDisk(target, { delayMs, isFull: false });
    return { affected: [target], detail: `${delayMs} ms per write`, heal };
  },
};

const fullDisk: Fault = {
  name: "full-disk",
  description: "each write to a node's disk fails for lack of space",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  // A leader whose disk is full hands over leadership after five seconds.
  holdMs: [3_000, 9_000],
  writesContinue: always,
  async inject({ testCluster, target }) {
    const heal = await testCluster.impairDisk(target, { delayMs: 0, isFull: true });
    return { affected: [target], heal };
  },
};

const fullFileSystem: Fault = {
  name: "full-filesystem",
  description: "a node's file system is filled up, so that no file can grow (must run as root)",
  needs: ["mount"],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [2_000, 4_000],
  writesContinue: ifTargetIsFollower,
  async inject({ testCluster, target }) {
    return { affected: [target], heal: await testCluster.fillDisk(target) };
  },
};

/**
 * This fault is outside the fault model (protocol, section 1), in which fewer than a quorum of members are rolled back
 * before a cold start. The last anchor limits how much is lost: if the disks are older than the anchor, the cluster
 * waits for an operator instead of continuing.
 */
const allOldDisks: Fault = {
  name: "all-old-disks",
  description: "kill -9 of all nodes, and a restart on older copies of their disks",
  needs: [],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [1_000, 3_000],
  isBeyondFaultModel: true,
  writesContinue: never,
  async inject({ testCluster, holdMs }) {
    const { cluster } = testCluster;
    const { nodes, disks } = cluster;
    const allNodes = nodeNumbers(testCluster);
    await Promise.all(
      allNodes.map((number) => whilePaused(cluster, number, () => disks.save(number))),
    );
    await delay(holdMs / 2);
    await Promise.all(allNodes.map(nodes.kill));
    return {
      affected: allNodes,
      async heal() {
        await Promise.all(allNodes.map(disks.restore));
        await Promise.all(allNodes.map(nodes.start));
      },
    };
  },
};

export const diskFaults: readonly Fault[] = [
  oldDisk,
  emptyDisk,
  flippedBit,
  slowDisk,
  fullDisk,
  fullFileSystem,
  allOldDisks,
];
