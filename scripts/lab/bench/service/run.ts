/**
 * Runs `bench --service`. Both sizes have their own cluster, so that they can take turns, and so that a cost that grows
 * with the whole store shows too.
 */
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { getNodePorts, host } from "../../../clusterAccess/ports.ts";
import { describeError, StartError } from "../../../lib/failure.ts";
import { printError } from "../../../lib/terminal.ts";
import { readProcessUsage } from "../../../lib/usage.ts";
import { startDstackCluster } from "../dstackCluster.ts";
import { findEtcdOnPath, startEtcd } from "../etcd.ts";
import { forkWorker } from "../load/workers.ts";
import type { Timing } from "../production/measure.ts";
import { copyLogs, reportExits } from "../scale/clusters.ts";
import { awaitLeader } from "../scale/members.ts";
import { fill, type ServiceLoad, type ServiceLoadName, serviceLoads } from "./loads.ts";
import { type Measurement, measureServiceLoad, type Side } from "./measure.ts";

export type ServiceOptions = Timing & {
  readonly loads: readonly ServiceLoadName[];
  /** Multiplies the usual size. */
  readonly size: number;
  /** How many times more data the larger cluster has. With 1 there is no such cluster. */
  readonly growth: number;
  /** The path of the etcd program, or null to run no baseline. */
  readonly etcd: string | null;
  readonly dataDir: string;
  /** The folder to which the logs are copied if a load fails. */
  readonly logDir: string;
};

export type ServiceFigures = {
  /** The rows of the table at the usual size. */
  readonly rows: number;
  readonly growth: number;
  readonly loads: (Measurement & { readonly load: ServiceLoadName })[];
  readonly failures: { readonly load: ServiceLoadName; readonly error: string }[];
};

const usualRows = 5_000;
/** By default, pages come from a thousand rows and from this many. */
const indexedRowsMax = 1_000_000;
const environment = {
  SERVICES: fileURLToPath(new URL("./seats.ts", import.meta.url)),
  PUBLIC_ROUTES: "open",
  SITES: "https://seats.example",
};
const baselineProgram = fileURLToPath(new URL("./baseline.ts", import.meta.url));
/** Every system gets these writes before its first load. With fewer, a round still measures V8's compiler. */
const firstWarmUpCount = 20_000;

/**
 * @returns the path of etcd, or null if the baseline cannot run
 * @throws StartError instead, if the baseline is required
 */
export function findBaseline(
  path: string | undefined,
  { isRequired }: { readonly isRequired: boolean },
): string | null {
  const etcd = findEtcdOnPath(path);
  if (etcd !== null && hasEtcdClient()) return etcd;
  const missing =
    etcd === null
      ? "the program etcd on the PATH"
      : "the package etcd3; run `npm install --no-save etcd3` where dstack-cluster is installed";
  if (isRequired) throw new StartError(`the baseline needs ${missing}`);
  printError(`warning: the service is measured alone, because the baseline needs ${missing}`);
  return null;
}

/** Only a clone installs it. */
function hasEtcdClient(): boolean {
  try {
    import.meta.resolve("etcd3");
    return true;
  } catch {
    return false;
  }
}

/** If a load fails, the others still run. @throws StartError without Linux; the signal's reason once it is aborted */
export async function runService(options: ServiceOptions): Promise<ServiceFigures> {
  if (readProcessUsage({ pid: () => process.pid }) === null)
    throw new StartError("--service needs Linux: it reads processor times from /proc");
  const { growth, dataDir, signal } = options;
  const rows = Math.ceil(usualRows * options.size);
  const figures: ServiceFigures = { rows, growth, loads: [], failures: [] };
  await using started = new AsyncDisposableStack();
  const sides = await startSides(options, rows, started);
  printError("filling the tables, and warming up");
  const firstWarmUp: ServiceLoad = {
    label: "the first writes",
    warmUpCount: firstWarmUpCount,
    open: (target) => fill(target, "seats").then(() => serviceLoads.write.open(target)),
  };
  const first = await measureServiceLoad(sides, firstWarmUp, { ...options, rounds: 0 });
  for (const [name, load] of Object.entries(serviceLoads) as [ServiceLoadName, ServiceLoad][]) {
    if (!options.loads.includes(name)) continue;
    const measured = sides.filter((side) => side.name !== "baseline" || load.hasBaseline);
    try {
      const { rounds, warnings } = await measureServiceLoad(measured, load, options);
      const inherited = figures.loads.length === 0 ? first.warnings : [];
      figures.loads.push({
        load: name,
        rounds,
        warnings: [...new Set([...inherited, ...warnings])],
      });
    } catch (cause) {
      signal.throwIfAborted();
      const logDir = join(options.logDir, name);
      for (const side of measured)
        await copyLogs(join(dataDir, side.name), join(logDir, side.name));
      const error = `${describeError(cause)}; the logs are in ${logDir}`;
      printError(`${name} failed: ${error}`);
      figures.failures.push({ load: name, error });
    }
  }
  return figures;
}

async function startSides(
  { loads, growth, etcd, dataDir, signal }: ServiceOptions,
  rows: number,
  started: AsyncDisposableStack,
): Promise<readonly Side[]> {
  async function startOurs(name: Side["name"], size: number): Promise<Side> {
    printError(`starting a cluster for ${size} rows`);
    const { cluster, basePort, ...system } = await startDstackCluster(join(dataDir, name, "ours"), {
      withProxy: false,
      tls: false,
      adaptNode: (_, command) => ({ ...command, env: { ...command.env, ...environment } }),
      report: reportExits,
    });
    started.defer(system.stop);
    signal.throwIfAborted();
    const { chainId, contract } = cluster.deployment;
    const chain = { chainId, contract, rpc: cluster.rpcUrl, endpoints: system.urls };
    const indexedSize = Math.min(Math.ceil(rows / 5) * (size / rows) ** 3, indexedRowsMax);
    function locate(leader: number) {
      const publicUrl = `http://${host}:${getNodePorts(basePort, leader + 1).public}`;
      return { url: system.urls[leader] ?? "", publicUrl, size, indexedSize, chain };
    }
    return { name, system, locate };
  }

  async function startBaseline(program: string, usual: Side): Promise<Side> {
    printError("starting the baseline");
    const system = await startEtcd(program, join(dataDir, "baseline", "etcd"), {
      withProxy: false,
    });
    started.defer(system.stop);
    const server = started.adopt(forkWorker(baselineProgram), (child) => void child.kill());
    const exited = new AbortController();
    server.once("exit", () => exited.abort(new Error("the baseline's server has exited")));
    server.send(system.urls[await awaitLeader(system, signal)] ?? "");
    const [port] = await once(server, "message", {
      signal: AbortSignal.any([signal, exited.signal]),
    });
    const members = [...system.members, { name: "the server", pid: () => server.pid ?? null }];
    const target = { ...usual.locate(0), url: `http://${host}:${port}` };
    return { name: "baseline", system: { ...system, members }, locate: () => target };
  }

  const usual = await startOurs("usual", rows);
  const needsBaseline = loads.some((name) => "hasBaseline" in serviceLoads[name]);
  const baseline = etcd !== null && needsBaseline ? [await startBaseline(etcd, usual)] : [];
  const larger = growth > 1 ? [await startOurs("larger", rows * growth)] : [];
  // In this order, each round of the usual size is next to those with which it is compared.
  return [...baseline, usual, ...larger];
}
