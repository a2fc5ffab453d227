/**
 * The cluster that `docker compose up` runs from this folder. It publishes neither its chain nor
 * its simulator's root, so its own containers are asked for both.
 */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { UsageError } from "../lib/command.ts";
import { projectRoot } from "../testbed/cluster/programs.ts";
import { castEndpoint } from "../testbed/containers/cast.ts";
import { contractOf } from "../testbed/containers/chain.ts";
import { docker } from "../testbed/containers/docker.ts";
import { partsOf, paths, projectsIn } from "../testbed/containers/parts.ts";

export type Composed = {
  readonly endpoint: Endpoint;
  /** Lower case. */
  readonly contract: string;
  /** PEM: the root that its nodes trust instead of Intel's. */
  readonly root: Buffer;
  /** The origins of the nodes. */
  readonly origins: readonly string[];
};

/**
 * @param isNeeded whether nothing else names a cluster
 * @returns `null` unless exactly one runs
 * @throws UsageError if one is needed, and several run
 */
export async function composedCluster(isNeeded: boolean): Promise<Composed | null> {
  // Without docker, there are no containers either.
  const projects = await projectsIn(projectRoot.replace(/\/$/, "")).catch(() => []);
  const [project] = projects;
  if (isNeeded && projects.length > 1) {
    const names = projects.join(", ");
    throw new UsageError(
      `several compose projects of this folder run: ${names}; name one by COMPOSE_PROJECT_NAME`,
    );
  }
  if (project === undefined || projects.length > 1) return null;
  const { chain, simulator, nodes } = await partsOf(project);
  const root = ["exec", simulator.name, "cat", `${paths.sockets}/attestation-root.pem`];
  return {
    endpoint: castEndpoint(chain.name),
    contract: (await contractOf(nodes)).toLowerCase(),
    root: Buffer.from(await docker(root)),
    origins: nodes.map(({ environment }) => environment.get("ENDPOINT") ?? ""),
  };
}
