/** Faults of the network between nodes. Clients can still reach every node during these faults. */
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

const isolate: Fault = {
  name: "isolate",
  description: "one node is cut off from all others, both ways",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [1_200, 4_000],
  writesContinue: ifTargetIsFollower,
  inject: ({ testCluster, target }) =>
    injectFault(testCluster, { kind: "partition", numbers: [target], oneWay: false }, [target]),
};

const split: Fault = {
  name: "split",
  description: "the leader is in a minority that cannot reach the majority",
  needs: [],
  nodesMin: 5,
  targets: ["leader"],
  holdMs: [1_500, 3_500],
  writesContinue: never,
  async inject({ testCluster, target, random }) {
    const size = Math.floor((testCluster.nodes.length - 1) / 2);
    const minority = [
      target,
      ...shuffle(otherNodes(testCluster, target), random).slice(0, size - 1),
    ];
    return injectFault(
      testCluster,
      { kind: "partition", numbers: minority, oneWay: false },
      minority,
    );
  },
};

/**
 * Creates a one-way partition fault.
 * @param chooseMuted returns the nodes whose outgoing messages reach only each other
 */
function oneWay(
  name: string,
  description: string,
  chooseMuted: (context: FaultContext) => readonly number[],
): Fault {
  return {
    name,
    description,
    needs: ["shaping"],
    nodesMin: 3,
    targets: ["leader", "follower"],
    holdMs: [1_200, 4_000],
    writesContinue: ifTargetIsFollower,
    inject: (context) =>
      injectFault(
        context.testCluster,
        { kind: "partition", numbers: chooseMuted(context), oneWay: true },
        [context.target],
      ),
  };
}

const inboundBlocked = oneWay(
  "one-way-in",
  "one node can send but not receive",
  ({ testCluster, target }) => otherNodes(testCluster, target),
);

const outboundBlocked = oneWay("one-way-out", "one node can receive but not send", ({ target }) => [
  target,
]);

const bridge: Fault = {
  name: "bridge",
  description: "two halves reach each other through one node only",
  needs: [],
  nodesMin: 3,
  targets: ["follower"],
  holdMs: [1_500, 3_500],
  writesContinue: always,
  async inject({ testCluster, target, leader, random }) {
    const rest = shuffle(
      otherNodes(testCluster, target).filter((number) => number !== leader),
      random,
    );
    const half = Math.ceil(rest.length / 2);
    // The target is connected to both halves, and forms a quorum together with the leader's half.
    const farSide = rest.slice(0, half);
    const leaderSide = [leader, ...rest.slice(half)];
    return injectFault(
      testCluster,
      { kind: "partition", numbers: farSide, from: leaderSide, oneWay: false },
      farSide,
    );
  },
};

const slow: Fault = {
  name: "slow-links",
  description: "every message takes 40 to 80 ms, and bandwidth is limited to 250 kB/s",
  needs: ["shaping"],
  nodesMin: 2,
  targets: ["all"],
  holdMs: [1_500, 3_500],
  writesContinue: always,
  inject({ testCluster }) {
    const slowness = { delayMs: 40, jitterMs: 40, bytesPerSecond: 250_000 };
    return injectFault(
      testCluster,
      { kind: "slow", numbers: nodeNumbers(testCluster), ...slowness },
      [],
    );
  },
};

const lossy: Fault = {
  name: "lossy-links",
  description: "one packet in twenty is lost, and is retransmitted after 200 or 600 ms",
  needs: ["shaping"],
  nodesMin: 2,
  targets: ["all"],
  holdMs: [1_500, 3_500],
  writesContinue: never,
  inject: ({ testCluster }) =>
    injectFault(
      testCluster,
      { kind: "lossy", numbers: nodeNumbers(testCluster), lossPercent: 5 },
      [],
    ),
};

const resetEveryMs = 300;

const resets: Fault = {
  name: "resets",
  description: "all connections of one node are reset repeatedly",
  needs: ["shaping"],
  nodesMin: 2,
  targets: ["leader", "follower"],
  holdMs: [1_500, 3_500],
  writesContinue: ifTargetIsFollower,
  async inject({ testCluster, target }) {
    const reset = () => testCluster.cluster.applyFault({ kind: "reset", numbers: [target] });
    await reset();
    const timer = setInterval(reset, resetEveryMs);
    return { affected: [target], heal: async () => clearInterval(timer) };
  },
};

export const networkFaults: readonly Fault[] = [
  isolate,
  split,
  inboundBlocked,
  outboundBlocked,
  bridge,
  slow,
  lossy,
  resets,
];

function shuffle(
  numbers: readonly number[],
  { integer }: { integer(min: number, max: number): number },
): readonly number[] {
  const remaining = [...numbers];
  return numbers.map(() => remaining.splice(integer(0, remaining.length - 1), 1)[0] ?? 0);
}
