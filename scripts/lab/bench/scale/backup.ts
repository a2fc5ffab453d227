/** The part `backup` of `bench --scale`: the real commands back up a large store, and restore it into a new cluster. */
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { run } from "../../../lib/child.ts";
import { projectRoot } from "../../../lib/projectRoot.ts";
import type { AdaptNode } from "../../../local/context.ts";
import type { Cluster } from "./clusters.ts";
import { createDataset } from "./dataset.ts";
import { fillStore, getEndpoint, type Recorder, waitUntilIdle } from "./measure.ts";
import { measurePeakMemory } from "./members.ts";
import { pageCount, spreadEvenly, verifyPages } from "./storeCalls.ts";

export type BackupPartOptions = {
  /** A folder that outlasts both clusters. */
  readonly folder: string;
  /** Limits the memory of the nodes 1 to 3, and of the commands, which run as number 4. */
  readonly limitMemory: AdaptNode;
  readonly isLimited: boolean;
  /** Runs `work` on a new cluster, which is deleted afterwards. */
  readonly withCluster: (
    adaptNode: AdaptNode,
    work: (cluster: Cluster) => Promise<void>,
  ) => Promise<void>;
};

const commandNumber = 4;

export async function measureBackup(recorder: Recorder, options: BackupPartOptions): Promise<void> {
  const { folder, limitMemory, isLimited, withCluster } = options;
  const { record, announce } = recorder;
  const dataset = createDataset(recorder.sizes.large);
  const [file, identityFile] = [join(folder, "store.backup"), join(folder, "identity.txt")];
  const identity = await generateIdentity();
  writeFileSync(identityFile, identity);
  const env = { BACKUP_RECIPIENTS: await identityToRecipient(identity) };
  const adaptNode: AdaptNode = (number, command) =>
    limitMemory(number, { ...command, env: { ...command.env, ...env } });
  let isBackedUp = false;

  await withCluster(adaptNode, async (cluster) => {
    await fillStore(recorder, cluster, dataset);
    await waitUntilIdle(recorder, cluster);
    announce(cluster, "backing up");
    const peakMiB = await measurePeakMemory(cluster, async () => {
      record(cluster, "backup.seconds", await timeCommand(options, cluster, ["backup", file]));
    });
    record(cluster, "backup.size", statSync(file).size / 1e6);
    record(cluster, "backup.peak", peakMiB);
    isBackedUp = true;
  });
  if (!isBackedUp) return;

  await withCluster(adaptNode, async (cluster) => {
    announce(cluster, "restoring");
    const args = ["restore", file, "--identity", identityFile];
    const peakMiB = await measurePeakMemory(cluster, async () => {
      record(cluster, "backup.restoreSeconds", await timeCommand(options, cluster, args));
      await waitUntilIdle(recorder, cluster);
    });
    record(cluster, "backup.restorePeak", peakMiB);
    const total = pageCount(dataset);
    for (const [position, { name }] of cluster.members.entries()) {
      announce(cluster, `verifying values at ${name}`);
      const pages = spreadEvenly(position === 0 ? total : Math.ceil(total / 10), total);
      await verifyPages(getEndpoint(recorder, cluster, position), dataset, pages);
    }
    record(cluster, "backup.verified", dataset.keys, isLimited ? null : "unlimited");
  });
}

/** @returns seconds */
async function timeCommand(
  { folder, limitMemory }: BackupPartOptions,
  { urls }: Cluster,
  args: readonly string[],
): Promise<number> {
  const logFile = join(folder, `${args[0]}.log`);
  const script = join(projectRoot, "scripts/dstack-cluster.js");
  const command = {
    program: process.execPath,
    args: [script, ...args, "--cluster", urls.join()],
    env: {},
    logFile,
  };
  const startedMs = performance.now();
  const { exited } = await run(limitMemory(commandNumber, command));
  const { code, signal } = await exited;
  if (code === 0) return (performance.now() - startedMs) / 1_000;
  throw new Error(
    `${args[0]} ended with ${signal ?? code}: ${readFileSync(logFile, "utf8").trim()}`,
  );
}
