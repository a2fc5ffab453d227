/** Starts the cluster of `npm start` with fault injection enabled. */
import { existsSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { createLayout, type Layout } from "../../clusterAccess/layout.ts";
import { getInitialNodeNumbers } from "../../clusterAccess/ports.ts";
import type { Cluster } from "../../local/clusterType.ts";
import type { AdaptNode } from "../../local/context.ts";
import { cloneName } from "../../local/control/faults.ts";
import { startCluster } from "../../local/launch.ts";
import { openFaultInjection } from "../../local/network/faultInjection.ts";
import {
  type ClusterUnderTest,
  type ClusterUnderTestOptions,
  unseen,
} from "../clusterUnderTest.ts";
import { createDiskConditions } from "../diskFaults/conditions.ts";
import { openSmallDisks } from "../disks.ts";
import { type NodeReports, readNodeLog } from "../nodeLogs.ts";
import type { SupervisorClient } from "./agents.ts";
import { openProcesses } from "./processes.ts";

/** @throws StartError. Then nothing is left running */
export async function startProcesses(
  { dataDir, ...options }: ClusterUnderTestOptions,
  signal: AbortSignal,
): Promise<ClusterUnderTest> {
  const { nodeCount, report } = options;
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
    { ...options, ...faultInjection, adaptNode, dataDir: layout.dataDir },
    signal,
  ).catch(async (error: unknown) => {
    await shutDown(null, false);
    throw error;
  });
  const cluster = openProcesses(layout, inProcessSupervisor(started), () => undefined);
  return {
    cluster,
    nodes: started.nodes.map(({ name, url }) => ({ name, url })),
    workloads: null,
    unsupported: new Map(
      disks.unfillableReason === null ? [] : [["mount", disks.unfillableReason]],
    ),
    fillDisk: disks.fill,
    impairDisk: conditions.impair,
    diskFolder,
    onDelivery: faultInjection.onDelivery,
    async evidence() {
      const logs = numbers.flatMap((number) => readNodeLogs(number, layout));
      return {
        elections: logs.flatMap(({ elections }) => elections),
        endings: logs.flatMap(({ endings }) => endings),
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

function readNodeLogs(number: number, layout: Layout): readonly NodeReports[] {
  return [nodeName(number), cloneName(number)]
    .filter((name) => existsSync(layout.log(name)))
    .map((name) => readNodeLog(name, readFileSync(layout.log(name), "utf8")));
}
