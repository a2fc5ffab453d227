/** Runs `bench --production --vs-etcd`. If a row fails, the following rows still run, on new clusters. */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { describeError, StartError } from "../../../lib/failure.ts";
import { printError } from "../../../lib/terminal.ts";
import { readProcessUsage } from "../../../lib/usage.ts";
import type { VerifyOptions } from "../../../verify/options.ts";
import { startDstackCluster } from "../dstackCluster.ts";
import { copyLogs, reportExits } from "../scale/clusters.ts";
import { measureSidecars, type SidecarFigures } from "../sidecars/measure.ts";
import { createProviderCalls } from "../sidecars/providerCalls.ts";
import type { BenchSystem } from "../subject.ts";
import {
  type IdleFigures,
  type LoadFigures,
  measureIdle,
  measureLoad,
  roundFactors,
  type Timing,
  warmUpSystems,
} from "./measure.ts";
import { loadRows, type RowName, rowNames } from "./rows.ts";
import { type Pair, type SecuredSystem, startSystems } from "./systems.ts";

export type ComparisonOptions = Timing & {
  readonly rows: readonly RowName[];
  /** The number of sidecars in the row `sidecars`. */
  readonly sidecars: number;
  /** The path of the etcd program. */
  readonly etcd: string;
  readonly dataDir: string;
  /** The folder to which the logs are copied if a row fails. */
  readonly logDir: string;
  /** The defaults with which sidecars verify a local cluster. */
  readonly verifyOptions: VerifyOptions;
};

/** A row that was not selected, or has failed, is absent. */
export type Comparison = {
  idle?: IdleFigures;
  sidecars?: SidecarFigures;
  readonly loads: LoadFigures[];
  readonly failures: { readonly row: RowName; readonly error: string }[];
};

/** The clusters that consecutive rows share. */
type Stage = {
  readonly systems: Pair<SecuredSystem>;
  readonly withRelay: boolean;
  /** The result of the first warm-up, once that has run. */
  isWarm?: boolean;
};

/** @throws StartError without Linux; the signal's reason once it is aborted */
export async function compareProduction(options: ComparisonOptions): Promise<Comparison> {
  if (readProcessUsage({ pid: () => process.pid }) === null)
    throw new StartError("--production --vs-etcd needs Linux: it reads processor times from /proc");
  const { dataDir, signal } = options;
  const comparison: Comparison = { loads: [], failures: [] };
  const started: BenchSystem[] = [];
  let stage: Stage | null = null;

  async function stopClusters(): Promise<void> {
    stage = null;
    await Promise.all(started.splice(0).map((system) => system.stop()));
  }

  async function clearStage(): Promise<void> {
    await stopClusters();
    await rm(dataDir, { recursive: true, force: true });
    signal.throwIfAborted();
    await mkdir(dataDir, { recursive: true });
  }

  async function obtainStage(withRelay: boolean): Promise<Stage> {
    if (stage?.withRelay === withRelay) return stage;
    await clearStage();
    printError(`starting both systems${withRelay ? ", with a relay between their members" : ""}`);
    stage = { withRelay, systems: await startSystems({ ...options, withRelay }, started) };
    return stage;
  }

  async function measureRow(row: RowName): Promise<void> {
    if (row === "idle") {
      comparison.idle = await measureIdle((await obtainStage(false)).systems, options);
    } else if (row === "sidecars") {
      await clearStage();
      comparison.sidecars = await runSidecars(options, started);
    } else {
      const current = await obtainStage((loadRows[row].roundTripMs ?? 0) > 0);
      printError(`${row}: warming up`);
      current.isWarm ??= await warmUpSystems(current.systems, options);
      const figures = await measureLoad(current.systems, row, options);
      comparison.loads.push({ ...figures, isWarm: current.isWarm && figures.isWarm });
    }
  }

  for (const row of rowNames.filter((name) => options.rows.includes(name))) {
    try {
      signal.throwIfAborted();
      await measureRow(row);
    } catch (error) {
      await stopClusters();
      signal.throwIfAborted();
      const logDir = join(options.logDir, row);
      await copyLogs(dataDir, logDir);
      const failure = { row, error: `${describeError(error)}; the logs are in ${logDir}` };
      printError(`${row} failed: ${failure.error}`);
      comparison.failures.push(failure);
    }
  }
  await stopClusters();
  return comparison;
}

/** This row kills a member, and has no counterpart in etcd, so it gets its own cluster. */
async function runSidecars(
  options: ComparisonOptions,
  started: BenchSystem[],
): Promise<SidecarFigures> {
  const { sidecars: count, rounds, seconds, verifyOptions, signal } = options;
  printError(`sidecars: starting a cluster. Its ${count} sidecars start up to a minute later`);
  const providerCalls = createProviderCalls();
  const { cluster, ...system } = await startDstackCluster(join(options.dataDir, "ours"), {
    withProxy: false,
    tls: true,
    production: true,
    withSidecars: false,
    onProviderCall: providerCalls.record,
    report: reportExits,
  });
  started.push(system);
  signal.throwIfAborted();
  const idleMs = 1_000 * rounds * seconds * roundFactors.idle;
  return measureSidecars({ cluster, count, idleMs, providerCalls, verifyOptions, signal });
}
