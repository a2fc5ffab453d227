/**
 * Starts the cluster of `docker compose up` with what fault injection needs: a network for each pair of nodes,
 * adjustable clocks, and an RPC proxy.
 */
import { readdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createLayout, makeSocketDir, removeTemporarySockets } from "../../clusterAccess/layout.ts";
import { host } from "../../clusterAccess/ports.ts";
import { describeError, StartError } from "../../lib/failure.ts";
import { cloneName } from "../../local/control/faults.ts";
import { createClocks } from "../../local/network/clocks.ts";
import {
  type ClusterUnderTest,
  type ClusterUnderTestOptions,
  unseen,
  unsupportedInContainers,
  type Workloads,
} from "../clusterUnderTest.ts";
import { createDiskConditions } from "../diskFaults/conditions.ts";
import { openSmallDisks, type SmallDisks } from "../disks.ts";
import type { NodeReports } from "../nodeLogs.ts";
import { openCompose } from "./compose.ts";
import { readLogs } from "./containers.ts";
import { parseNodeReports } from "./evidence.ts";
import { type ContainerLayout, createContainerLayout, listLinks, makeFolders } from "./layout.ts";
import {
  buildImage,
  composeDown,
  composeUp,
  removeImage,
  saveLog,
  saveLogs,
  writeComposeFile,
} from "./lifecycle.ts";
import type { Project } from "./project.ts";
import { openRpcRoute, type RpcRoute } from "./rpcRoute.ts";
import { createWorkloads } from "./workloads.ts";

const rpcTimeoutMs = 10_000;

/** @throws StartError. Then nothing is left running, and the containers' logs are kept */
export async function startContainers(
  options: ClusterUnderTestOptions,
  signal: AbortSignal,
): Promise<ClusterUnderTest> {
  if (process.platform !== "linux") {
    throw new StartError("--docker needs Linux: guest agents are reached by sockets in a folder");
  }
  const cleanups: Cleanup[] = [];
  const layout = await prepareLayout(options, cleanups);
  try {
    const started = await startProject({ options, layout, cleanups, signal });
    return {
      ...(await toClusterUnderTest(started)),
      async stop(keepDisks) {
        const failures = await runCleanups(cleanups, keepDisks);
        if (failures.length > 0)
          throw new Error(`not everything was removed: ${failures.join("; ")}`);
      },
    };
  } catch (error) {
    const failures = await runCleanups(cleanups, false);
    const why = signal.aborted ? "the start was interrupted" : describeError(error);
    const hasLogs = readdirSync(layout.logs).length > 0;
    const logHint = hasLogs ? [`the containers' logs are in ${layout.logs}`] : [];
    throw new StartError([why, ...failures, ...logHint].join("\n"), { cause: error });
  }
}

type Cleanup = (keepDisks: boolean) => unknown;

/** Runs the cleanups in reverse order, and continues if one fails. Returns the failures. */
async function runCleanups(cleanups: Cleanup[], keepDisks: boolean): Promise<readonly string[]> {
  const failures: string[] = [];
  for (const cleanup of cleanups.splice(0).reverse()) {
    try {
      await cleanup(keepDisks);
    } catch (error) {
      failures.push(describeError(error));
    }
  }
  return failures;
}

async function prepareLayout(
  options: ClusterUnderTestOptions,
  cleanups: Cleanup[],
): Promise<ContainerLayout> {
  const { dataDir, nodeCount, basePort } = options;
  const sockets = await makeSocketDir(createLayout(join(dataDir, "cluster")));
  cleanups.push(() => removeTemporarySockets(sockets));
  // Copies of disks are in that folder as well.
  cleanups.push(() => rm(join(sockets, "faults"), { recursive: true, force: true }));
  const layout = createContainerLayout({ dataDir, nodeCount, basePort, sockets });
  await makeFolders(layout);
  return layout;
}

type StartedContainers = {
  readonly layout: ContainerLayout;
  readonly project: Project;
  readonly disks: SmallDisks;
  readonly rpcRoute: RpcRoute;
  readonly workloads: Workloads | null;
};

type StartContext = {
  readonly options: ClusterUnderTestOptions;
  readonly layout: ContainerLayout;
  readonly cleanups: Cleanup[];
  readonly signal: AbortSignal;
};

async function startProject({
  options,
  layout,
  cleanups,
  signal,
}: StartContext): Promise<StartedContainers> {
  const id = Math.random().toString(36).slice(2, 8);
  const image = `dstack-cluster:chaos-${id}`;
  await buildImage(image, signal);
  cleanups.push(() => removeImage(image));

  const rpcRoute = await openRpcRoute(chainUrl(layout), image);
  const { endpoints } = rpcRoute;
  cleanups.push(() => endpoints?.close());
  const project = await writeComposeFile({
    layout,
    project: `dstack-chaos-${id}`,
    image,
    nodeEnvironment: options.nodeEnvironment,
    nodeRpcUrl: endpoints?.nodeUrl ?? null,
  });

  const disks = await openSmallDisks(layout.nodes.map(({ disk }) => disk));
  cleanups.push((keep) => disks.close(keep ? join(options.dataDir, "disks") : null));
  cleanups.push(() => composeDown(project));
  cleanups.push(() => saveLogs(project, layout));
  await composeUp(project, layout, signal);
  return { layout, project, disks, rpcRoute, workloads: await createWorkloads(`${image}-testbed`) };
}

async function toClusterUnderTest(
  started: StartedContainers,
): Promise<Omit<ClusterUnderTest, "stop">> {
  const { layout, project, disks, rpcRoute, workloads } = started;
  const unsupported = new Map(unsupportedInContainers);
  if (disks.unfillableReason !== null) unsupported.set("mount", disks.unfillableReason);
  if (rpcRoute.unavailableReason !== null) unsupported.set("rpc", rpcRoute.unavailableReason);
  const cloneReports: NodeReports[] = [];
  const cluster = await openCompose(project.name, () => undefined, {
    meshes: listLinks(layout).map(({ key, numbers }) => ({
      network: project.networkName(key),
      numbers,
    })),
    rpc: createRpcEndpoint(chainUrl(layout), 0, rpcTimeoutMs),
    clocks: createClocks(layout.clocks),
    endpoints: rpcRoute.endpoints,
    async onCloneExit({ name, number }) {
      const output = await readLogs(name);
      const clone = `${cloneName(number)}${cloneReports.length + 1}`;
      cloneReports.push(parseNodeReports(clone, output));
      saveLog(layout, clone, output);
    },
  });
  return {
    cluster,
    nodes: layout.nodes.map(({ name, url }) => ({ name, url })),
    sidecars: [],
    trueChain: null,
    unsupported,
    workloads,
    fillDisk: disks.fill,
    impairDisk: createDiskConditions(layout.diskConditions).impair,
    diskFolder: (number) => layout.nodes[number - 1]?.disk ?? "",
    onDelivery() {
      throw new Error(unsupportedInContainers.get("shaping"));
    },
    async evidence() {
      await cluster.clones.endAll();
      const containers = await project.containers();
      const logs = [...cloneReports];
      for (const { name } of layout.nodes) {
        logs.push(parseNodeReports(name, await readLogs(containers.get(name) ?? "")));
      }
      return {
        elections: logs.flatMap(({ elections }) => elections),
        endings: logs.flatMap(({ endings }) => endings),
        mandates: await cluster.chain.mandates().catch(unseen),
      };
    },
  };
}

/** The chain's URL on the host. */
function chainUrl({ chainPort }: ContainerLayout): string {
  return `http://${host}:${chainPort}`;
}
