/** The workloads of nodes in containers, which run on the same engine as the nodes. */
import { randomUUID } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { docker } from "../../target/docker/docker.ts";
import type { Workloads } from "../clusterUnderTest.ts";

/** Nodes see it at this path as well. */
export const engineSocket = "/var/run/docker.sock";

/** The group that may use the socket besides root; null: there is no socket here. */
export function engineGroup(): string | null {
  return existsSync(engineSocket) ? String(statSync(engineSocket).gid) : null;
}

const label = "dstack-cluster.replica";

/** @param image one that the engine has, with Node.js in it */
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
    containers: () => listContainers(),
    left: () => listContainers("--all"),
  };
}
