/** Starts fresh clusters for one part of `bench --scale`, and removes them afterwards. */
import { copyFileSync, globSync, rmSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { basename, join } from "node:path";
import { describeError } from "../../../lib/failure.ts";
import { rejectOnAbort } from "../../../lib/interruption.ts";
import { printError } from "../../../lib/terminal.ts";
import type { AdaptNode } from "../../../local/context.ts";
import { startDstackCluster } from "../dstackCluster.ts";
import { startEtcd } from "../etcd.ts";
import type { GrowableBenchSystem } from "../subject.ts";
import type { Side } from "./report.ts";

export type Cluster = GrowableBenchSystem & { readonly side: Side };

export type ClustersOptions = {
  readonly withOurs: boolean;
  /** The path of the etcd binary, or null to start no etcd cluster. */
  readonly etcd: string | null;
  readonly adaptNode: AdaptNode;
  readonly dataDir: string;
  /** The folder to which the members' logs are copied after a failure. */
  readonly logDir: string;
  readonly signal: AbortSignal;
};

/**
 * By default, etcd 3.5 limits its store to 2 GiB. It also keeps the last 100,000 log entries in memory and replays them
 * at a restart, and in this benchmark those entries contain the whole store.
 */
const etcdFlags = { "quota-backend-bytes": String(8 * 1_024 ** 3), "snapshot-count": "10000" };

/** @throws Error that names the members that have exited, and the folder with their logs */
export async function withClusters(
  options: ClustersOptions,
  work: (clusters: readonly Cluster[]) => Promise<void>,
): Promise<void> {
  const { withOurs, etcd, adaptNode, dataDir, logDir, signal } = options;
  signal.throwIfAborted();
  const clusters: Cluster[] = [];
  try {
    if (withOurs) {
      const settings = { withProxy: false, tls: false, adaptNode, report: reportExits };
      clusters.push({
        ...(await startDstackCluster(join(dataDir, "ours"), settings)),
        side: "ours",
      });
    }
    if (etcd !== null) {
      const settings = { withProxy: false, flags: etcdFlags };
      clusters.push({ ...(await startEtcd(etcd, join(dataDir, "etcd"), settings)), side: "etcd" });
    }
    await Promise.race([work(clusters), rejectOnAbort(signal)]);
  } catch (error) {
    signal.throwIfAborted();
    const exitedMembers = clusters
      .flatMap(({ members }) => members)
      .filter((member) => member.pid() === null);
    const exitMessages = exitedMembers.map(({ name }) => `${name} has exited`);
    await copyLogs(dataDir, logDir);
    throw new Error(
      [describeError(error), ...exitMessages, `the logs are in ${logDir}`].join("; "),
      {
        cause: error,
      },
    );
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.stop()));
    rmSync(dataDir, { recursive: true, force: true });
  }
}

/**
 * Prints only the messages about a process that exited, which are the only ones that name a log file. Start-up progress
 * would bury the results.
 */
export function reportExits(line: string): void {
  if (line.includes(".log")) printError(line);
}

export async function copyLogs(dataDir: string, logDir: string): Promise<void> {
  await mkdir(logDir, { recursive: true });
  for (const file of globSync(["ours/logs/*.log", "etcd/*.log"], { cwd: dataDir })) {
    copyFileSync(join(dataDir, file), join(logDir, basename(file)));
  }
}
