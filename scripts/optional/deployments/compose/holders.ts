/** Lists the names that are in use on a cluster, with the Compose project of each. */
import type { DeploymentSpec, Project } from "../../../../node/src/optional/deployments/spec.ts";
import type { Cluster } from "../open.ts";
import { fetchAllVolumes } from "../remove.ts";

/** A deployment, or the volumes that a removed deployment left. */
export type Holder = {
  readonly name: string;
  readonly project: Project | null;
  /** null if only volumes are left. */
  readonly spec: DeploymentSpec | null;
  readonly volumes: readonly string[];
};

/** Deployments come first. */
export async function fetchHolders(cluster: Pick<Cluster, "call">): Promise<readonly Holder[]> {
  const deployments = await cluster.call("GET /api/v1/deployments", {
    consistency: "linearizable",
  });
  const allVolumes = (await fetchAllVolumes(cluster)).filter(({ wanted }) => wanted);
  const names = new Set([
    ...deployments.map(({ name }) => name),
    ...allVolumes.map(({ deployment }) => deployment),
  ]);
  return [...names].map((name) => {
    const spec = deployments.find((deployment) => deployment.name === name)?.spec ?? null;
    const volumes = allVolumes.filter(({ deployment }) => deployment === name);
    const project = (spec === null ? volumes[0]?.project : spec.project) ?? null;
    return { name, project, spec, volumes: volumes.map((volume) => volume.name) };
  });
}

/**
 * @param given a deployment's name, or PROJECT/SERVICE
 * @returns the deployment's name
 * @throws Error if the cluster has no such service
 */
export async function findServiceName(cluster: Pick<Cluster, "call">, given: string) {
  if (!given.includes("/")) return given;
  const services = (await fetchHolders(cluster)).flatMap(({ name, project }) =>
    project === null ? [] : { name, label: `${project.name}/${project.service}` },
  );
  const found = services.find(({ label }) => label === given);
  if (found !== undefined) return found.name;
  const labels = services.map(({ label }) => label).join(", ");
  throw new Error(`there is no service ${given}: expected ${labels || "a deployment's name"}`);
}
