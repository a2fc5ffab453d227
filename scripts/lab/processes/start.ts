/** Starts the cluster of `npm start` with fault injection enabled. */
import { existsSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { createLayout, type Layout } from "../../clusterAccess/layout.ts";
import { getInitialNodeNumbers } from "../../clusterAccess/ports.ts";
import type { Cluster, Sidecar } from "../../local/clusterType.ts";
import type { AdaptNode } from "../../local/context.ts";
import { cloneName } from "../../local/control/faults.ts";
import { startCluster } from "../../local/launch.ts";
import { openFaultInjection } from "../../local/network/faultInjection.ts";
import {
  type ClusterUnderTest,
  type ClusterUnderTestOptions,
  type NodeExit,
  unseen,
  unsupportedWithoutProduction,
} from "../clusterUnderTest.ts";
import { createDiskConditions } from "../diskFaults/conditions.ts";
import { openSmallDisks } from "../disks.ts";
import { type NodeReports, readNodeLog } from "../nodeLogs.ts";
import { generatedPasswordEnvironment, startProductionApp } from "../productionApp.ts";
import type { SupervisorClient } from "./agents.ts";
import { openProcesses } from "./processes.ts";

type ProcessOptions = ClusterUnderTestOptions & {
  readonly production?: boolean;
  readonly blockTimeSeconds?: number;
};

const rpcTimeoutMs = 10_000;

/** @throws StartError. Then nothing is left running */
export async function startProcesses(
  { dataDir, ...options }: ProcessOptions,
  signal: AbortSignal,
): Promise<ClusterUnderTest> {
  const { nodeCount, report, production = false } = options;
  const nodeEnvironment = {
    ...options.nodeEnvironment,
    ...(production && generatedPasswordEnvironment),
  };
  const layout = createLayout(join(dataDir, "cluster"));
  const numbers = getInitialNodeNumbers(nodeCount);
  const faultInjection = await openFaultInjection(layout, report);
  const diskFolder = (number: number) => layout.nodeDir(nodeName(number));
  const disks = await openSmallDisks(numbers.map(diskFolder));
  const conditions = createDiskConditions(layout.faultsDir);
  const adaptNode: AdaptNode = (number, command) =>
    faultInjection.adaptNode(number, conditions.adapt(number, command));
  const shutDown = async (cluster: Cluster | null, keepDisks: boolean) => {
    await cluster?.stop();
    await faultInjection.close();
    await disks.close(keepDisks ? join(dataDir, "disks") : null);
    await rm(layout.savedDir, { recursive: true, force: true });
  };
  const started = await startCluster(
    { ...options, ...faultInjection, nodeEnvironment, adaptNode, dataDir: layout.dataDir },
    signal,
  ).catch(async (error: unknown) => {
    await shutDown(null, false);
    throw error;
  });
  const app = await (production ? startProductionApp(started) : Promise.resolve(null)).catch(
    async (error: unknown) => {
      await shutDown(started, false);
      throw error;
    },
  );
  const sidecars = app?.sidecars ?? [];
  const cluster = openProcesses(layout, inProcessSupervisor(started), () => undefined);
  return {
    cluster,
    nodes: started.nodes.map(({ name, url }) => ({ name, url, ...(app && { root: app.root }) })),
    sidecars: sidecars.map(({ name, url }) => ({ name, url })),
    trueChain: app && {
      rpc: createRpcEndpoint(started.rpcUrl, 0, rpcTimeoutMs),
      contract: started.deployment.contract,
    },
    workloads: null,
    unsupported: new Map([
      ...(disks.unfillableReason === null ? [] : [["mount", disks.unfillableReason] as const]),
      ...(production ? [] : unsupportedWithoutProduction),
    ]),
    fillDisk: disks.fill,
    impairDisk: conditions.impair,
    diskFolder,
    onDelivery: faultInjection.onDelivery,
    async evidence() {
      const logs = numbers.flatMap((number) => readNodeLogs(number, layout));
      return {
        elections: logs.flatMap(({ elections }) => elections),
        endings: [...logs.flatMap(({ endings }) => endings), ...sidecars.flatMap(findExit)],
        mandates: await cluster.chain.mandates().catch(unseen),
      };
    },
    stop: (keepDisks) => shutDown(started, keepDisks),
  };
}

/** Calls the supervisor directly, not over its socket: each fault has begun when the call returns. */
function inProcessSupervisor({ faults }: Cluster): SupervisorClient {
  return {
    execute: async (request) => void (await faults.execute(request)),
    notes: async () => faults.listLabels(),
  };
}

/** A sidecar must never exit. Its own exit code is in the launcher's notes. */
function findExit({ name, pid, logFile }: Sidecar): readonly NodeExit[] {
  return pid() === null ? [{ node: name, exitCode: 1, why: `see ${logFile}` }] : [];
}

function readNodeLogs(number: number, layout: Layout): readonly NodeReports[] {
  return [nodeName(number), cloneName(number)]
    .filter((name) => existsSync(layout.log(name)))
    .map((name) => readNodeLog(name, readFileSync(layout.log(name), "utf8")));
}
