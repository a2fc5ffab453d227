/** The cluster of `docker compose up`, and what faults need: a network a pair, clocks, a proxy. */
import { readdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { rpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { reasonOf, StartError } from "../../lib/failure.ts";
import { cloneName } from "../../local/control/faults.ts";
import { createClocks } from "../../local/network/clocks.ts";
import { layoutOf, makeSocketDir, removeFarSockets } from "../../target/layout.ts";
import { host } from "../../target/ports.ts";
import { createDiskConditions } from "../diskFaults/conditions.ts";
import { openSmallDisks, type SmallDisks } from "../disks.ts";
import type { NodeReports } from "../nodeLogs.ts";
import {
  containersLack,
  type Subject,
  type SubjectOptions,
  unseen,
  type Workloads,
} from "../subject.ts";
import { openCompose } from "./compose.ts";
import { readLogs } from "./containers.ts";
import { parseNodeReports } from "./evidence.ts";
import { linksIn, makeFolders, type Place, placeOf } from "./place.ts";
import type { Project } from "./project.ts";
import { openRpcRoute, type RpcRoute } from "./rpcRoute.ts";
import {
  bringDown,
  bringUp,
  buildImage,
  keepLog,
  keepLogs,
  removeImage,
  writeModel,
} from "./underTest.ts";
import { workloadsOn } from "./workloads.ts";

const rpcTimeoutMs = 10_000;

/** @throws StartError. Then nothing is left running, and the containers' logs are kept */
export async function startContainers(
  options: SubjectOptions,
  signal: AbortSignal,
): Promise<Subject> {
  if (process.platform !== "linux") {
    throw new StartError("--docker needs Linux: guest agents are reached by sockets in a folder");
  }
  const undoing: Undo[] = [];
  const place = await makePlace(options, undoing);
  try {
    const parts = await startParts({ options, place, undoing, signal });
    return {
      ...(await subjectOf(parts)),
      async stop(keepDisks) {
        const left = await undoAll(undoing, keepDisks);
        if (left.length > 0) throw new Error(`not everything was removed: ${left.join("; ")}`);
      },
    };
  } catch (error) {
    const left = await undoAll(undoing, false);
    const why = signal.aborted ? "the start was interrupted" : reasonOf(error);
    const hasLogs = readdirSync(place.logs).length > 0;
    const where = hasLogs ? [`what the containers said is in ${place.logs}`] : [];
    throw new StartError([why, ...left, ...where].join("\n"), { cause: error });
  }
}

type Undo = (keepDisks: boolean) => unknown;

/** Undoes all steps in reverse. After a failure, the rest still follows. Returns the failures. */
async function undoAll(undoing: Undo[], keepDisks: boolean): Promise<readonly string[]> {
  const left: string[] = [];
  for (const undo of undoing.splice(0).reverse()) {
    try {
      await undo(keepDisks);
    } catch (error) {
      left.push(reasonOf(error));
    }
  }
  return left;
}

async function makePlace(options: SubjectOptions, undoing: Undo[]): Promise<Place> {
  const { dataDir, nodeCount, basePort } = options;
  const sockets = await makeSocketDir(layoutOf(join(dataDir, "cluster")));
  undoing.push(() => removeFarSockets(sockets));
  // Copies of disks are in that folder as well.
  undoing.push(() => rm(join(sockets, "faults"), { recursive: true, force: true }));
  const place = placeOf({ dataDir, nodeCount, basePort, sockets });
  await makeFolders(place);
  return place;
}

type Parts = {
  readonly place: Place;
  readonly project: Project;
  readonly disks: SmallDisks;
  readonly rpcRoute: RpcRoute;
  readonly workloads: Workloads | null;
};

type Starting = {
  readonly options: SubjectOptions;
  readonly place: Place;
  readonly undoing: Undo[];
  readonly signal: AbortSignal;
};

async function startParts({ options, place, undoing, signal }: Starting): Promise<Parts> {
  const id = Math.random().toString(36).slice(2, 8);
  const image = `dstack-cluster:chaos-${id}`;
  await buildImage(image, signal);
  undoing.push(() => removeImage(image));

  const rpcRoute = await openRpcRoute(rpcUrlOf(place), image);
  const { endpoints } = rpcRoute;
  undoing.push(() => endpoints?.close());
  const project = await writeModel({
    place,
    project: `dstack-chaos-${id}`,
    image,
    nodeEnvironment: options.nodeEnvironment,
    rpcUrlOf: endpoints?.urlOf ?? null,
  });

  const disks = await openSmallDisks(place.nodes.map(({ disk }) => disk));
  undoing.push((keep) => disks.settle(keep ? join(options.dataDir, "disks") : null));
  undoing.push(() => bringDown(project));
  undoing.push(() => keepLogs(project, place));
  await bringUp(project, place, signal);
  return { place, project, disks, rpcRoute, workloads: await workloadsOn(`${image}-testbed`) };
}

async function subjectOf(parts: Parts): Promise<Omit<Subject, "stop">> {
  const { place, project, disks, rpcRoute, workloads } = parts;
  const lacks = new Map(containersLack);
  if (disks.unfillable !== null) lacks.set("mount", disks.unfillable);
  if (rpcRoute.lacking !== null) lacks.set("rpc", rpcRoute.lacking);
  const cloneReports: NodeReports[] = [];
  const cluster = await openCompose(project.name, () => undefined, {
    meshes: linksIn(place).map(({ key, numbers }) => ({
      network: project.networkOf(key),
      numbers,
    })),
    rpc: rpcEndpoint(rpcUrlOf(place), 0, rpcTimeoutMs),
    clocks: createClocks(place.clocks),
    endpoints: rpcRoute.endpoints,
    async cloneEnded({ name, number }) {
      const printed = await readLogs(name);
      const clone = `${cloneName(number)}${cloneReports.length + 1}`;
      cloneReports.push(parseNodeReports(clone, printed));
      keepLog(place, clone, printed);
    },
  });
  return {
    cluster,
    nodes: place.nodes.map(({ name, url }) => ({ name, url })),
    lacks,
    workloads,
    fillDisk: disks.fill,
    impairDisk: createDiskConditions(place.diskConditions).impair,
    diskFolder: (number) => place.nodes[number - 1]?.disk ?? "",
    onDelivery() {
      throw new Error(containersLack.get("shaping"));
    },
    async evidence() {
      await cluster.clones.endAll();
      const containers = await project.containers();
      const logs = [...cloneReports];
      for (const { name } of place.nodes) {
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
function rpcUrlOf({ chainPort }: Place): string {
  return `http://${host}:${chainPort}`;
}
