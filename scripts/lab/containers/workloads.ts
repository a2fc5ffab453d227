/** The workloads of nodes in containers, which run on the same engine as the nodes. */
import { randomUUID } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { docker } from "../../clusterAccess/docker/docker.ts";
import type { Workloads } from "../clusterUnderTest.ts";

/** The socket is mounted into the nodes at the same path. */
export const engineSocket = "/var/run/docker.sock";

/** The id of the group that may use the Docker socket besides root, or null if this machine has no such socket. */
export function engineGroup(): string | null {
  return existsSync(engineSocket) ? String(statSync(engineSocket).gid) : null;
}

const label = "dstack-cluster.replica";

/** @param image an image that is present in the engine and contains Node.js */
export async function createWorkloads(image: string): Promise<Workloads | null> {
  if (engineGroup() === null) return null;
  const id = (await docker(["image", "inspect", "--format", "{{.Id}}", image])).trim();
  const name = `chaos-${randomUUID().slice(0, 8)}`;
  const listContainers = async (...args: readonly string[]) => {
    const format = `{{.Label "${label}"}} {{.ID}}`;
    const lines = (await docker(["ps", "--format", format, ...args])).split("\n");
    return lines.filter((line) => line.startsWith(`${name}/`));
  };
  return {
    name,
    image: id,
    listRunningContainers: () => listContainers(),
    listAllContainers: () => listContainers("--all"),
  };
}
