/** The clusters that `docker compose up` runs from this folder, as Docker describes them. */

import { createRetryingEndpoint } from "../lib/patientEndpoint.ts";
import { projectRoot } from "../lib/projectRoot.ts";
import type { ComposeCluster } from "./cluster.ts";
import { castEndpoint } from "./docker/cast.ts";
import { findContainers, listProjects, paths } from "./docker/clusterContainers.ts";
import { readContractAddress } from "./docker/contract.ts";
import { DockerError, docker } from "./docker/docker.ts";

/** Returns an empty list if Docker is unavailable. If COMPOSE_PROJECT_NAME is set, at most that project is returned. */
export function listComposeProjects(): Promise<readonly string[]> {
  return listProjects(projectRoot.replace(/\/$/, "")).catch(ifDockerFails([]));
}

/** Rejects with a ChangeError if the project's containers are not a cluster. */
export async function openComposeCluster(project: string): Promise<ComposeCluster> {
  const { chain, simulator, nodes } = await findContainers(project);
  const rpcUrl = await findPublishedChain(chain.name);
  const rootFile = `${paths.sockets}/attestation-root.pem`;
  return {
    kind: "compose",
    project,
    members: nodes.map(({ environment }) => environment.get("ENDPOINT") ?? ""),
    openChain: (timeoutMs) =>
      rpcUrl === null ? castEndpoint(chain.name) : createRetryingEndpoint(rpcUrl, timeoutMs),
    readContract: async () => (await readContractAddress(nodes)).toLowerCase(),
    readRoot: async () => Buffer.from(await docker(["exec", simulator.name, "cat", rootFile])),
  };
}

/** @returns `null` while the chain is stopped, or if its port is not published */
async function findPublishedChain(container: string): Promise<string | null> {
  const addresses = await docker(["port", container, "8545/tcp"]).catch(ifDockerFails(""));
  const port = /^(?:127\.0\.0\.1|0\.0\.0\.0):(\d+)$/m.exec(addresses)?.[1];
  return port === undefined ? null : `http://127.0.0.1:${port}`;
}

function ifDockerFails<Value>(fallback: Value): (error: unknown) => Value {
  return (error) => {
    if (error instanceof DockerError) return fallback;
    throw error;
  };
}
