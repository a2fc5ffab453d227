/** Faults of the chain, of its answers to nodes, and of the guest agents. */
import { becomes } from "../../../lib/wait.ts";
import type { LeverRequest } from "../../../local/control/words.ts";
import { lieNames } from "../../../local/network/lies.ts";
import { always, atFollowers, type Fault, never, others, type Stage } from "./fault.ts";

const chainStop: Fault = {
  name: "chain-stop",
  about: "the chain is away",
  needs: [],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [1_500, 3_500],
  writesGoOn: always,
  async strike({ subject }) {
    const { chain } = subject.cluster;
    await chain.stop();
    return { affected: [], heal: chain.start };
  },
};

function slowBlocks(seconds: number, holdMs: readonly [number, number]): Fault {
  return {
    name: `blocks-${seconds}s`,
    about: `a block every ${seconds} s, while the leader is killed`,
    needs: [],
    nodesMin: 3,
    targets: ["leader"],
    holdMs,
    writesGoOn: never,
    async strike({ subject, target }) {
      const { chain, nodes } = subject.cluster;
      await chain.setBlockTime(seconds);
      await nodes.kill(target);
      return {
        affected: [target],
        async heal() {
          await nodes.start(target);
          await chain.setBlockTime(null);
        },
      };
    },
  };
}

const blocksMax = 3;

function takenBack(how: "reorg" | "rollback", about: string): Fault {
  return {
    name: `chain-${how}`,
    about,
    needs: [],
    nodesMin: 2,
    targets: ["leader"],
    holdMs: [3_000, 6_000],
    writesGoOn: never,
    async strike(stage) {
      const { subject, random } = stage;
      const { chain } = subject.cluster;
      await changeLeader(stage);
      const taken = await chain.takeBack(how, random.integer(1, blocksMax));
      const detail = `${taken} ${taken === 1 ? "block" : "blocks"}`;
      // The next block shows the nodes what became of the last ones.
      return { affected: [], detail, heal: () => chain.mine(1) };
    },
  };
}

const changesWithinMs = 8_000;

/** Gives the chain a term to take back. @throws Error if no leader could be asked to go */
async function changeLeader({ subject, random, leaderNow, untilLeads }: Stage): Promise<void> {
  let refusal: unknown = null;
  let successor = 0;
  const changed = await becomes(async () => {
    const leader = leaderNow();
    successor = random.pick(others(subject, leader));
    try {
      await subject.cluster.handOver(leader, successor);
      return true;
    } catch (error) {
      // By now another node leads than the nodes said.
      refusal = error;
      return false;
    }
  }, changesWithinMs);
  if (!changed) throw refusal;
  await untilLeads(successor);
}

type Rpc = Extract<LeverRequest, { readonly kind: "rpc" }>;

function rpcFault(
  name: string,
  about: string,
  toldBy: (stage: Stage) => Pick<Rpc, "behaviour" | "nth">,
): Fault {
  const lies = name === "rpc-lies";
  return {
    name,
    about,
    needs: ["rpc"],
    nodesMin: 1,
    targets: ["leader", "follower"],
    holdMs: [1_500, 3_500],
    writesGoOn: lies ? never : always,
    async strike(stage) {
      const { subject, target } = stage;
      const { chain, releaseLevers } = subject.cluster;
      await subject.cluster.pull({ kind: "rpc", numbers: [target], ...toldBy(stage) });
      // A node asks for more than the newest block only when there is a new one.
      await chain.mine(1);
      return {
        affected: lies ? [target] : [],
        async heal() {
          await releaseLevers();
          await chain.mine(1);
        },
      };
    },
  };
}

const agentAway: Fault = {
  name: "agent-away",
  about: "a node restarts while its guest agent is away",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [1_000, 3_000],
  writesGoOn: atFollowers,
  async strike({ subject, target }) {
    const { agents, nodes } = subject.cluster;
    await agents.hide(target);
    await nodes.kill(target);
    await nodes.start(target);
    return { affected: [target], heal: async () => void (await agents.bringBack()) };
  },
};

const agentsKilled: Fault = {
  name: "agents-killed",
  about: "all guest agents are ended, and start again",
  needs: [],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [1_000, 3_000],
  writesGoOn: always,
  async strike({ subject }) {
    const { agents } = subject.cluster;
    await agents.stop();
    return { affected: [], heal: async () => void (await agents.bringBack()) };
  },
};

export const chainFaults: readonly Fault[] = [
  chainStop,
  slowBlocks(2, [3_000, 6_000]),
  slowBlocks(12, [14_000, 18_000]),
  takenBack("reorg", "the chain's last blocks, a change of leader in them, give way to empty ones"),
  takenBack("rollback", "the chain goes back by some blocks, a change of leader in them"),
  rpcFault("rpc-away", "a node's endpoint ends every connection", () => ({ behaviour: "away" })),
  rpcFault("rpc-hangs", "a node's endpoint never answers", () => ({ behaviour: "hangs" })),
  rpcFault("rpc-slow", "a node's endpoint takes 1.5 s for each answer", () => ({
    behaviour: "slow",
  })),
  rpcFault("rpc-lies", "a node's endpoint lies about mandate, leader or roster", ({ random }) => ({
    behaviour: `lies-${random.pick(lieNames)}`,
    nth: random.integer(0, 8),
  })),
  agentAway,
  agentsKilled,
];
