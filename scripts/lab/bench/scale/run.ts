/**
 * Runs the chosen parts of `bench --scale` one after another. If a part fails, the figures that it has measured so far
 * are kept.
 */
import { statfsSync } from "node:fs";
import { mkdtempDisposable } from "node:fs/promises";
import { join } from "node:path";
import { describeError, StartError } from "../../../lib/failure.ts";
import { printError } from "../../../lib/terminal.ts";
import { measureBackup } from "./backup.ts";
import { type Cluster, type ClustersOptions, withClusters } from "./clusters.ts";
import {
  measureEndurance,
  measureLeases,
  measurePuts,
  measureStore,
  measureWatchers,
  type Recorder,
} from "./measure.ts";
import { createMemoryLimit, type MemoryLimit } from "./memoryLimit.ts";
import { checkDiskSpace, memoryLimitBytes, type Part, scaleSizes } from "./plan.ts";
import {
  compareFigures,
  type Failure,
  type Figure,
  formatScale,
  type ScaleFigures,
} from "./report.ts";
import { formatNumber } from "./rows.ts";

export type ScaleOptions = {
  readonly parts: readonly Part[];
  readonly size: number;
  /** Duration of each round of puts. */
  readonly seconds: number;
  readonly warmUp: number;
  /** The path of the etcd binary, or null to measure only dstack-cluster. */
  readonly etcd: string | null;
  readonly dataDir: string;
  /** The folder to which the members' logs are copied if a part fails. */
  readonly logDir: string;
  readonly signal: AbortSignal;
};

/** Runs `work` on fresh clusters, and records a failure instead of throwing it. */
type Attempt = (
  overrides: Partial<ClustersOptions>,
  work: (clusters: readonly Cluster[]) => Promise<void>,
) => Promise<void>;

/** Three initial members and one that is added. */
const nodeCountMax = 4;

/** @throws StartError if there is not enough disk space, or the signal's reason if the run is aborted */
export async function runScale(options: ScaleOptions): Promise<ScaleFigures> {
  const { parts, size, etcd, dataDir } = options;
  const { bavail, bsize } = statfsSync(dataDir);
  const shortage = checkDiskSpace(parts, scaleSizes(size), bavail * bsize);
  if (shortage !== null) throw new StartError(shortage);
  const notes = [
    ...(etcd === null ? ["etcd is not on the PATH, so this cluster is measured alone."] : []),
    ...(size < 1 ? [`Sizes are ${size} of those that the goals are set for.`] : []),
  ];
  for (const note of notes) printError(note);
  const results: ScaleFigures[] = [];
  for (const part of parts) {
    const result = await runPart(part, options);
    printError(`\n${formatScale(result)}\n`);
    results.push(result);
  }
  return {
    size,
    rows: results.flatMap((result) => result.rows),
    failures: results.flatMap((result) => result.failures),
    notes: [...notes, ...results.flatMap((result) => result.notes)],
  };
}

async function runPart(part: Part, options: ScaleOptions): Promise<ScaleFigures> {
  const { size, etcd, signal } = options;
  const figures: Figure[] = [];
  const failures: Failure[] = [];
  const notes: string[] = [];
  const failedCalls = new Map<string, number>();
  const recorder: Recorder = {
    sizes: scaleSizes(size),
    seconds: options.seconds,
    warmUpSeconds: options.warmUp,
    record: ({ side }, row, value, caveat = null) => figures.push({ row, side, value, caveat }),
    announce: ({ name }, step) =>
      printError(`${process.uptime().toFixed(0).padStart(4)} s  ${part}, ${name}: ${step}`),
    note: (text) => notes.push(`${part}: ${text}`),
    countFailedCalls({ name }, reason, count) {
      const description = `calls to ${name} failed (${reason})`;
      failedCalls.set(description, (failedCalls.get(description) ?? 0) + count);
    },
  };
  const defaults: ClustersOptions = {
    withOurs: true,
    etcd,
    adaptNode: (_, command) => command,
    dataDir: join(options.dataDir, part),
    logDir: join(options.logDir, part),
    signal,
  };
  const attempt: Attempt = (overrides, work) =>
    withClusters({ ...defaults, ...overrides }, work).catch((error: unknown) => {
      signal.throwIfAborted();
      const subject = overrides.withOurs === false ? "etcd: " : "";
      failures.push({ part, reason: subject + describeError(error) });
    });
  await measurePart(part, recorder, attempt, options);
  for (const [description, count] of failedCalls)
    recorder.note(`${formatNumber(count)} ${description}.`);
  return { size, rows: compareFigures(part, size, figures), failures, notes };
}

async function measurePart(
  part: Part,
  recorder: Recorder,
  attempt: Attempt,
  { etcd, dataDir }: ScaleOptions,
): Promise<void> {
  switch (part) {
    case "values":
    case "keys": {
      // One cluster runs at a time, so that each has the machine's memory and disk to itself.
      const work = forEachCluster((cluster) => measureStore(recorder, cluster, part));
      await attempt({ etcd: null }, work);
      if (etcd !== null) await attempt({ withOurs: false }, work);
      return;
    }
    case "watchers":
      return await attempt({}, (clusters) => measureWatchers(recorder, clusters));
    case "leases":
      return await attempt({}, (clusters) => measureLeases(recorder, clusters));
    case "puts":
      return await attempt({}, (clusters) => measurePuts(recorder, clusters));
    case "large": {
      const { refusal, adaptNode, remove } = limitMemory(recorder);
      const work = forEachCluster((cluster) =>
        measureEndurance(recorder, cluster, refusal === null),
      );
      return await attempt({ etcd: null, adaptNode }, work).finally(remove);
    }
    case "backup": {
      const limit = limitMemory(recorder);
      await using folder = await mkdtempDisposable(join(dataDir, "backup-file-"));
      return await measureBackup(recorder, {
        folder: folder.path,
        limitMemory: limit.adaptNode,
        isLimited: limit.refusal === null,
        withCluster: (adaptNode, work) => attempt({ etcd: null, adaptNode }, forEachCluster(work)),
      }).finally(limit.remove);
    }
    default:
      return part satisfies never;
  }
}

function limitMemory(recorder: Recorder): MemoryLimit {
  const limit = createMemoryLimit(memoryLimitBytes, nodeCountMax);
  if (limit.refusal !== null) {
    recorder.note(
      `the memory limit is not enforced (${limit.refusal}). It needs permission to create cgroups, which root has.`,
    );
  }
  return limit;
}

function forEachCluster(work: (cluster: Cluster) => Promise<void>) {
  return async (clusters: readonly Cluster[]): Promise<void> => {
    for (const cluster of clusters) await work(cluster);
  };
}
