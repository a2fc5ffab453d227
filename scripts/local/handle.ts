/** The handle through which the `start` command, a test or a benchmark controls a running cluster. */

import { listRpcUrls, localRpcUrl, nodeName, nodeUrl } from "../clusterAccess/addresses.ts";
import { nodeNumbers } from "../clusterAccess/record.ts";
import { startSidecar } from "./app/sidecar.ts";
import { chainService, isChainReachable } from "./chain.ts";
import type { Cluster, ClusterNode } from "./clusterType.ts";
import type { Context } from "./context.ts";
import { createFaults } from "./control/faults.ts";
import { agentServiceName } from "./members/change.ts";
import type { Changes } from "./members/changes.ts";
import type { ProviderSet } from "./network/providerSet.ts";
import {
  agentsName,
  startAgents,
  startNode,
  waitUntilReachable,
  waitUntilServing,
} from "./nodes.ts";

const chainGraceMs = 1_000;

type ClusterParts = Pick<Cluster, "deployment" | "contracts" | "stop"> & {
  readonly changes: Changes;
  readonly providers: ProviderSet | null;
};

export function createClusterHandle(
  context: Context,
  { deployment, contracts, changes, providers, stop }: ClusterParts,
): Cluster {
  const { supervisor, layout, record } = context;
  const positions = () => nodeNumbers(record()).map(toPosition);
  // Loaded only when it is needed, because it would delay the start.
  const loadRecovery = async () =>
    (await import("./recovery/steps.ts")).createRecoverySteps(context);
  const cluster: Omit<Cluster, "faults"> = {
    layout,
    get nodes() {
      return Array.from({ length: record().lastNumber }, (_, position) =>
        toClusterNode(context, toNumber(position)),
      );
    },
    rpcUrl: localRpcUrl(record().basePort),
    clientRpcUrls: listRpcUrls(record(), "clients"),
    production: record().production ?? false,
    rootPassword: context.rootPassword,
    deployment,
    contracts,
    positions,
    async kill(position, signal) {
      const name = nodeName(toNumber(position));
      supervisor.signal(name, signal);
      if (signal === "SIGKILL" || signal === "SIGTERM") await supervisor.waitForExit(name);
    },
    restart: (position) => startNode(context, toNumber(position)),
    waitUntilServing: (timeoutMs, awaited = positions()) =>
      waitUntilServing(context, awaited.map(toNumber), timeoutMs),
    join: async (options = {}) => toPosition(await changes.join(options)),
    leave: (position, options = {}) => changes.leave(toNumber(position), options),
    async signalAgents(signal) {
      supervisor.signal(agentsName, signal);
      if (signal === "SIGKILL") await supervisor.waitForExit(agentsName);
    },
    startAgents() {
      // A node that joined later has a process of its own for its guest agent.
      const needsAgent = (number: number) => !supervisor.isRunning(agentServiceName(number));
      return startAgents(context, agentsName, nodeNumbers(record()).filter(needsAgent));
    },
    stopChain: () => supervisor.stop(["chain"], chainGraceMs),
    startChain: () => startChain(context),
    startSidecar: (request) => startSidecar(context, request),
    recovery: {
      declare: async (backup) => (await loadRecovery()).declare(backup),
      replaceMembers: async (options) => (await loadRecovery()).replaceMembers(options),
      restore: async (backup) => (await loadRecovery()).restore(backup),
    },
    processes: () => supervisor.processes(),
    stop,
    [Symbol.asyncDispose]: stop,
  };
  return Object.assign(cluster, { faults: createFaults(cluster, { ...context, providers }) });
}

export async function startChain(context: Context): Promise<void> {
  const { basePort, blockTimeSeconds } = context.record();
  const rpcUrl = localRpcUrl(basePort);
  const options = { basePort, blockTimeSeconds };
  await context.supervisor.start(chainService(context.programs, context.layout, options));
  await waitUntilReachable(context, "chain", () => isChainReachable(rpcUrl));
}

function toPosition(number: number): number {
  return number - 1;
}

function toNumber(position: number): number {
  return position + 1;
}

function toClusterNode({ layout, supervisor, record }: Context, number: number): ClusterNode {
  const name = nodeName(number);
  return {
    name,
    url: nodeUrl(record(), number),
    logFile: layout.log(name),
    dataDir: layout.nodeDir(name),
    pid: () => supervisor.processes().find((process) => process.name === name)?.pid ?? null,
  };
}
