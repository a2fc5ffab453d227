/** A running cluster, as a starter, a test or a benchmark controls it. */

import { nodeName, nodeUrl, rpcUrlOf } from "../target/addresses.ts";
import { numbersIn } from "../target/record.ts";
import { chainAnswers, chainService } from "./chain.ts";
import type { Cluster, ClusterNode } from "./clusterType.ts";
import type { Context } from "./context.ts";
import { createFaults } from "./control/faults.ts";
import { agentServiceOf } from "./members/change.ts";
import type { Changes } from "./members/changes.ts";
import { agentsName, startAgents, startNode, untilAnswers, waitUntilServing } from "./nodes.ts";

const chainGraceMs = 1_000;

export function handleOf(
  context: Context,
  deployment: Cluster["deployment"],
  changes: Changes,
  stop: () => Promise<void>,
): Cluster {
  const { supervisor, layout, record } = context;
  const positions = () => numbersIn(record()).map(positionOf);
  const cluster: Omit<Cluster, "faults"> = {
    layout,
    get nodes() {
      return Array.from({ length: record().lastNumber }, (_, at) => nodeOf(context, numberOf(at)));
    },
    rpcUrl: rpcUrlOf(record().basePort),
    deployment,
    positions,
    async kill(position, signal) {
      const name = nodeName(numberOf(position));
      supervisor.signal(name, signal);
      if (signal === "SIGKILL" || signal === "SIGTERM") await supervisor.ended(name);
    },
    restart: (position) => startNode(context, numberOf(position)),
    waitUntilServing: (timeoutMs, awaited = positions()) =>
      waitUntilServing(context, awaited.map(numberOf), timeoutMs),
    join: async (options = {}) => positionOf(await changes.join(options)),
    leave: (position, options = {}) => changes.leave(numberOf(position), options),
    async signalAgents(signal) {
      supervisor.signal(agentsName, signal);
      if (signal === "SIGKILL") await supervisor.ended(agentsName);
    },
    startAgents() {
      // A node that joined later has a process of its own for its guest agent.
      const lacking = (number: number) => !supervisor.isRunning(agentServiceOf(number));
      return startAgents(context, agentsName, numbersIn(record()).filter(lacking));
    },
    stopChain: () => supervisor.stop(["chain"], chainGraceMs),
    startChain: () => startChain(context),
    processes: () => supervisor.processes(),
    stop,
  };
  return Object.assign(cluster, { faults: createFaults(cluster, context) });
}

export async function startChain(context: Context): Promise<void> {
  const { basePort, blockTimeSeconds } = context.record();
  const rpcUrl = rpcUrlOf(basePort);
  const options = { basePort, blockTimeSeconds };
  await context.supervisor.start(chainService(context.programs, context.layout, options));
  await untilAnswers(context, "chain", () => chainAnswers(rpcUrl));
}

function positionOf(number: number): number {
  return number - 1;
}

function numberOf(position: number): number {
  return position + 1;
}

function nodeOf({ layout, supervisor, record }: Context, number: number): ClusterNode {
  const name = nodeName(number);
  return {
    name,
    url: nodeUrl(record(), number),
    logFile: layout.log(name),
    dataDir: layout.nodeDir(name),
    pid: () => supervisor.processes().find((process) => process.name === name)?.pid ?? null,
  };
}
