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
  about: "one node is cut off from all others, both ways",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [1_200, 4_000],
  writesGoOn: ifTargetIsFollower,
  inject: ({ subject, target }) =>
    injectFault(subject, { kind: "partition", numbers: [target], oneWay: false }, [target]),
};

const split: Fault = {
  name: "split",
  about: "the leader is in a minority that cannot reach the majority",
  needs: [],
  nodesMin: 5,
  targets: ["leader"],
  holdMs: [1_500, 3_500],
  writesGoOn: never,
  async inject({ subject, target, random }) {
    const size = Math.floor((subject.nodes.length - 1) / 2);
    const minority = [target, ...shuffle(otherNodes(subject, target), random).slice(0, size - 1)];
    return injectFault(subject, { kind: "partition", numbers: minority, oneWay: false }, minority);
  },
};

/**
 * Creates a one-way partition fault.
 * @param chooseMuted returns the nodes whose outgoing messages reach only each other
 */
function oneWay(
  name: string,
  about: string,
  chooseMuted: (context: FaultContext) => readonly number[],
): Fault {
  return {
    name,
    about,
    needs: ["shaping"],
    nodesMin: 3,
    targets: ["leader", "follower"],
    holdMs: [1_200, 4_000],
    writesGoOn: ifTargetIsFollower,
    inject: (context) =>
      injectFault(
        context.subject,
        { kind: "partition", numbers: chooseMuted(context), oneWay: true },
        [context.target],
      ),
  };
}

const inboundBlocked = oneWay(
  "one-way-in",
  "one node hears nobody, and is heard by all",
  ({ subject, target }) => otherNodes(subject, target),
);

const outboundBlocked = oneWay(
  "one-way-out",
  "one node is heard by nobody, and hears all",
  ({ target }) => [target],
);

const bridge: Fault = {
  name: "bridge",
  about: "two halves reach each other through one node only",
  needs: [],
  nodesMin: 3,
  targets: ["follower"],
  holdMs: [1_500, 3_500],
  writesGoOn: always,
  async inject({ subject, target, leader, random }) {
    const rest = shuffle(
      otherNodes(subject, target).filter((number) => number !== leader),
      random,
    );
    const half = Math.ceil(rest.length / 2);
    // The target is connected to both halves, and forms a quorum together with the leader's half.
    const farSide = rest.slice(0, half);
    const leaderSide = [leader, ...rest.slice(half)];
    return injectFault(
      subject,
      { kind: "partition", numbers: farSide, from: leaderSide, oneWay: false },
      farSide,
    );
  },
};

const slow: Fault = {
  name: "slow-links",
  about: "every message takes 40 to 80 ms, and 250 kB pass a second",
  needs: ["shaping"],
  nodesMin: 2,
  targets: ["all"],
  holdMs: [1_500, 3_500],
  writesGoOn: always,
  inject({ subject }) {
    const slowness = { delayMs: 40, jitterMs: 40, bytesPerSecond: 250_000 };
    return injectFault(subject, { kind: "slow", numbers: nodeNumbers(subject), ...slowness }, []);
  },
};

const lossy: Fault = {
  name: "lossy-links",
  about: "one packet in twenty is lost: it comes 200 ms later, or 600",
  needs: ["shaping"],
  nodesMin: 2,
  targets: ["all"],
  holdMs: [1_500, 3_500],
  writesGoOn: never,
  inject: ({ subject }) =>
    injectFault(subject, { kind: "lossy", numbers: nodeNumbers(subject), lossPercent: 5 }, []),
};

const resetEveryMs = 300;

const resets: Fault = {
  name: "resets",
  about: "all connections of one node are reset, again and again",
  needs: ["shaping"],
  nodesMin: 2,
  targets: ["leader", "follower"],
  holdMs: [1_500, 3_500],
  writesGoOn: ifTargetIsFollower,
  async inject({ subject, target }) {
    const reset = () => subject.cluster.applyFault({ kind: "reset", numbers: [target] });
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
