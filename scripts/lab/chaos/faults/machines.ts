/** Machine faults: processes are killed, paused or cloned, and clocks jump. */
import { setTimeout as delay } from "node:timers/promises";
import { whilePaused } from "../../faultInjector.ts";
import {
  always,
  type Fault,
  type FaultContext,
  ifTargetIsFollower,
  injectFault,
  never,
  nodeNumbers,
  otherNodes,
} from "./fault.ts";

const hourMs = 3_600_000;

const kill: Fault = {
  name: "kill",
  description: "kill -9 of a node, and a restart on the same disk",
  needs: [],
  nodesMin: 1,
  targets: ["leader", "follower"],
  holdMs: [300, 2_500],
  writesContinue: ifTargetIsFollower,
  async inject({ testCluster, target }) {
    const { nodes } = testCluster.cluster;
    await nodes.kill(target);
    return { affected: [target], heal: () => nodes.start(target) };
  },
};

const pause: Fault = {
  name: "pause",
  description: "SIGSTOP of a node, then SIGCONT",
  needs: [],
  nodesMin: 1,
  targets: ["leader", "follower"],
  holdMs: [300, 2_000],
  writesContinue: ifTargetIsFollower,
  async inject({ testCluster, target }) {
    const { nodes } = testCluster.cluster;
    await nodes.pause(target);
    return { affected: [target], heal: () => nodes.resume(target) };
  },
};

const freeze: Fault = {
  ...pause,
  name: "freeze",
  description: "SIGSTOP of a node until its clients have moved to other nodes, then SIGCONT",
  // A sidecar closes a member's connections after two health checks, which take up to 8 s.
  holdMs: [10_000, 12_000],
  isFeatured: true,
};

const pauseAtQuorum: Fault = {
  name: "pause-at-quorum",
  description: "SIGSTOP of the leader just before it reads a quorum's acks of a write",
  needs: ["shaping"],
  nodesMin: 3,
  targets: ["leader"],
  holdMs: [1_500, 3_000],
  writesContinue: never,
  async inject(context) {
    const { testCluster, target } = context;
    const detail = await pauseLeaderAtAcks(context);
    return { affected: [target], detail, heal: () => testCluster.cluster.nodes.resume(target) };
  },
};

const ackTimeoutMs = 2_000;

/**
 * Pauses the leader just as a quorum's acks of a write reach it. This is best effort: the traffic is encrypted, so the
 * next bytes that the followers send to the leader are assumed to be those acks.
 */
async function pauseLeaderAtAcks({ testCluster, target, write }: FaultContext): Promise<string> {
  const acksWanted = Math.floor(testCluster.nodes.length / 2);
  const acked = new Set<number>();
  const { promise: stopped, resolve, reject } = Promise.withResolvers<string>();
  const unsubscribes = otherNodes(testCluster, target).map((follower) =>
    testCluster.onDelivery(follower, target, () => {
      acked.add(follower);
      if (acked.size < acksWanted) return;
      // The leader is paused before it reads the acks, and reads them when it resumes.
      testCluster.cluster.nodes
        .pause(target)
        .then(() => resolve("stopped as the acks arrived"), reject);
    }),
  );
  void write(target);
  const timeout = delay(ackTimeoutMs, "no acks were seen: stopped anyway");
  const detail = await Promise.race([stopped, timeout]);
  for (const unsubscribe of unsubscribes) unsubscribe();
  await testCluster.cluster.nodes.pause(target);
  return detail;
}

const killAll: Fault = {
  name: "kill-all",
  description: "kill -9 of all nodes at once, and a restart of all",
  needs: [],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [200, 2_000],
  writesContinue: never,
  async inject({ testCluster }) {
    const { nodes } = testCluster.cluster;
    const allNodes = nodeNumbers(testCluster);
    await Promise.all(allNodes.map(nodes.kill));
    return {
      affected: allNodes,
      heal: async () => void (await Promise.all(allNodes.map(nodes.start))),
    };
  },
};

const clone: Fault = {
  name: "clone",
  description: "a second process of a member runs with the same key and a copy of its disk",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [1_500, 3_500],
  writesContinue: never,
  async inject({ testCluster: { cluster }, target, holdMs }) {
    const { clones, nodes } = cluster;
    await whilePaused(cluster, target, () => clones.prepare(target));
    await clones.start(target);
    // The fault's duration counts from when the clone is running, however long it takes to start.
    await delay(holdMs);
    return {
      affected: [target],
      async heal() {
        await clones.endAll();
        // The clone and the original replace each other whenever one restarts, so the original may now be down.
        await nodes.start(target);
      },
    };
  },
};

function clockJump(name: string, offsetMs: number, description: string): Fault {
  return {
    name,
    description,
    needs: [],
    nodesMin: 1,
    targets: ["leader", "follower"],
    holdMs: [1_500, 3_500],
    writesContinue: always,
    inject: ({ testCluster, target }) =>
      injectFault(testCluster, { kind: "clock", numbers: [target], offMs: offsetMs }, []),
  };
}

const handOverEveryMs = 1_000;

const handOver: Fault = {
  name: "hand-over",
  description: "the leadership is handed over every second",
  needs: [],
  nodesMin: 2,
  targets: ["all"],
  holdMs: [3_000, 6_000],
  writesContinue: never,
  async inject(context) {
    const stopController = new AbortController();
    const running = keepHandingOver(context, stopController.signal);
    return {
      affected: [],
      async heal() {
        stopController.abort();
        await running;
      },
    };
  },
};

async function keepHandingOver(
  { testCluster, random, currentLeader }: FaultContext,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const leader = currentLeader();
    const successor = random.pick(otherNodes(testCluster, leader));
    // This fails if the leader has changed in the meantime. The loop tries again a second later.
    await testCluster.cluster.handOver(leader, successor).catch(() => undefined);
    await delay(handOverEveryMs, undefined, { signal }).catch(() => undefined);
  }
}

export const machineFaults: readonly Fault[] = [
  kill,
  pause,
  freeze,
  pauseAtQuorum,
  killAll,
  clone,
  clockJump("clock-ahead", hourMs, "a node's wall clock jumps an hour ahead, and back"),
  clockJump("clock-behind", -hourMs, "a node's wall clock jumps an hour back, and ahead again"),
  handOver,
];
