/** Faults of the chain, of the nodes' RPC endpoints, and of the guest agents. */
import { pollUntil } from "../../../lib/wait.ts";
import type { EnvironmentFaultRequest } from "../../../local/control/messages.ts";
import { lieNames } from "../../../local/network/lies.ts";
import {
  always,
  type Fault,
  type FaultContext,
  ifTargetIsFollower,
  never,
  otherNodes,
} from "./fault.ts";

const chainStop: Fault = {
  name: "chain-stop",
  description: "the chain is unreachable",
  needs: [],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [1_500, 3_500],
  writesContinue: always,
  async inject({ testCluster }) {
    const { chain } = testCluster.cluster;
    await chain.stop();
    return { affected: [], heal: chain.start };
  },
};

const chainStopAndKill: Fault = {
  name: "chain-stop-kill",
  description: "the chain is unreachable, while the leader is killed",
  needs: [],
  nodesMin: 3,
  targets: ["leader"],
  // Longer than the pause in writes that the judge tolerates, so that an election after the healing comes too late.
  holdMs: [5_500, 8_000],
  writesContinue: always,
  async inject({ testCluster, target }) {
    const { chain, nodes } = testCluster.cluster;
    await chain.stop();
    await nodes.kill(target);
    return {
      affected: [target],
      async heal() {
        await chain.start();
        await nodes.start(target);
      },
    };
  },
};

export function slowBlocks(
  seconds: number,
  { holdMs, writesContinue }: Pick<Fault, "holdMs" | "writesContinue">,
): Fault {
  return {
    name: `blocks-${seconds}s`,
    description: `a block every ${seconds} s, while the leader is killed`,
    needs: [],
    nodesMin: 3,
    targets: ["leader"],
    holdMs,
    writesContinue,
    async inject({ testCluster, target }) {
      const { chain, nodes } = testCluster.cluster;
      await chain.setBlockTime(seconds);
      await nodes.kill(target);
      return {
        affected: [target],
        async heal() {
          await nodes.start(target);
          await chain.setBlockTime(chain.blockTimeSeconds);
        },
      };
    },
  };
}

const blocksMax = 3;

function revertBlocksFault(how: "reorg" | "rollback", description: string): Fault {
  return {
    name: `chain-${how}`,
    description,
    needs: [],
    nodesMin: 2,
    targets: ["leader"],
    holdMs: [3_000, 6_000],
    writesContinue: never,
    async inject(context) {
      const { testCluster, random } = context;
      const { chain } = testCluster.cluster;
      await changeLeader(context);
      const reverted = await context.revertBlocks(how, random.integer(1, blocksMax));
      const detail = `${reverted} ${reverted === 1 ? "block" : "blocks"}`;
      // Nodes notice the reverted blocks when the next block is mined.
      return { affected: [], detail, heal: () => chain.mine(1) };
    },
  };
}

const leaderChangeTimeoutMs = 8_000;

/**
 * Changes the leader, so that the blocks to be reverted include a leader change.
 * @throws Error if no leader accepted the request to hand over
 */
async function changeLeader({
  testCluster,
  random,
  currentLeader,
  waitForLeader,
}: FaultContext): Promise<void> {
  let lastError: unknown = null;
  let successor = 0;
  const changed = await pollUntil(async () => {
    const leader = currentLeader();
    successor = random.pick(otherNodes(testCluster, leader));
    try {
      await testCluster.cluster.handOver(leader, successor);
      return true;
    } catch (error) {
      // The leader has changed since the nodes last reported it.
      lastError = error;
      return false;
    }
  }, leaderChangeTimeoutMs);
  if (!changed) throw lastError;
  await waitForLeader(successor);
}

type RpcFaultRequest = Extract<EnvironmentFaultRequest, { readonly kind: "rpc" }>;

function rpcFault(
  name: string,
  description: string,
  chooseBehaviour: (context: FaultContext) => Pick<RpcFaultRequest, "behaviour" | "nth">,
): Fault {
  const lies = name === "rpc-lies";
  return {
    name,
    description,
    needs: ["rpc"],
    nodesMin: 1,
    targets: ["leader", "follower"],
    holdMs: [1_500, 3_500],
    writesContinue: lies ? never : always,
    async inject(context) {
      const { testCluster, target } = context;
      const { chain, clearFaults } = testCluster.cluster;
      await testCluster.cluster.applyFault({
        kind: "rpc",
        numbers: [target],
        ...chooseBehaviour(context),
      });
      // A node reads the contracts only when it sees a new block, so mine one.
      await chain.mine(1);
      return {
        affected: lies ? [target] : [],
        async heal() {
          await clearFaults();
          await chain.mine(1);
        },
      };
    },
  };
}

const agentUnreachable: Fault = {
  name: "agent-away",
  description: "a node restarts while its guest agent is unreachable",
  needs: [],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [1_000, 3_000],
  writesContinue: ifTargetIsFollower,
  async inject({ testCluster, target }) {
    const { agents, nodes } = testCluster.cluster;
    await agents.hide(target);
    await nodes.kill(target);
    await nodes.start(target);
    return { affected: [target], heal: async () => void (await agents.restore()) };
  },
};

const agentsKilled: Fault = {
  name: "agents-killed",
  description: "all guest agents are killed and restarted",
  needs: [],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [1_000, 3_000],
  writesContinue: always,
  async inject({ testCluster }) {
    const { agents } = testCluster.cluster;
    await agents.stop();
    return { affected: [], heal: async () => void (await agents.restore()) };
  },
};

export const chainFaults: readonly Fault[] = [
  chainStop,
  chainStopAndKill,
  // The judge tolerates a pause of more than one such block, so it could not tell whether the election waited for it.
  slowBlocks(2, { holdMs: [3_000, 6_000], writesContinue: never }),
  slowBlocks(12, { holdMs: [12_500, 18_000], writesContinue: always }),
  revertBlocksFault(
    "reorg",
    "a reorg replaces the last blocks, which include a leader change, by empty ones",
  ),
  revertBlocksFault("rollback", "the chain rolls back some blocks, which include a leader change"),
  rpcFault("rpc-away", "a node's RPC endpoint closes every connection", () => ({
    behaviour: "away",
  })),
  rpcFault("rpc-hangs", "a node's RPC endpoint never responds", () => ({ behaviour: "hangs" })),
  rpcFault("rpc-slow", "a node's RPC endpoint takes 1.5 s for each response", () => ({
    behaviour: "slow",
  })),
  rpcFault(
    "rpc-lies",
    "a node's RPC endpoint reports a false mandate, leader or roster",
    ({ random }) => ({
      behaviour: `lies-${random.pick(lieNames)}`,
      nth: random.integer(0, 8),
    }),
  ),
  agentUnreachable,
  agentsKilled,
];
