import { join } from "node:path";
import { onTestFinished } from "vitest";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import type { ClusterOptions } from "../../../scripts/local/context.ts";
import { startCluster } from "../../../scripts/local/launch.ts";

/** Starts today's members on the folder's `.cluster`, which may be new, and on free ports. They stop when the test ends. */
export async function startIn(
  folder: string,
  options: Partial<ClusterOptions> = {},
): Promise<Cluster> {
  const dataDir = join(folder, ".cluster");
  const cluster = await startCluster({ dataDir, basePort: await findBasePort(3), ...options });
  onTestFinished(cluster.stop);
  return cluster;
}
