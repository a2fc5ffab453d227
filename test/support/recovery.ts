/** Backs up and recovers the cluster of `useCluster`. For single steps, use `cluster.recovery`. */
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import type { RestoreResult } from "../../scripts/backup/restore.ts";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import { runCli } from "./commandLine.ts";

/** @returns a new file in the data directory */
export async function takeBackup({ layout: { dataDir }, rootPassword }: Cluster): Promise<string> {
  const file = join(dataDir, `${randomUUID()}.backup`);
  const args = ["backup", file, "--data-dir", dataDir];
  if (rootPassword === null) await runCli(args);
  else await runCli([...args, "--user", "root"], { ETCDCTL_PASSWORD: rootPassword });
  return file;
}

export async function recoverCluster({ recovery }: Cluster, file: string): Promise<RestoreResult> {
  await recovery.declare({ file });
  await recovery.replaceMembers();
  return await recovery.restore({ file });
}
