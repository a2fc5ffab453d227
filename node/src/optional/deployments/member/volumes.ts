/** The engine's volumes for a member's replicas. */
import type { Template } from "../spec.ts";
import type { Volume } from "../tables.ts";
import type { Mount } from "./containerConfig.ts";
import type { WorkloadHost } from "./containers.ts";
import { ignoreStatus } from "./networks.ts";

type Host = Pick<WorkloadHost, "engine" | "label">;

/** Label with the volume's `NAME/ID`. */
const volumeLabel = "dstack-cluster.volume";

/**
 * The name includes the creation time, so that a new cluster does not pick up the data of an earlier cluster that used
 * the same folder.
 */
function engineVolumeName({ label }: Host, { deployment, id, createdMs }: Volume): string {
  return `${deployment}-${id}-${createdMs.toString(36)}-${label.split("=")[1]}`;
}

/**
 * Creates any volumes that are new, and returns the mounts.
 *
 * @throws Error if a previously used volume is missing, or if another running container still uses a volume
 */
export async function mountVolumes(
  host: Host,
  { volumes: declaredVolumes = [] }: Pick<Template, "volumes">,
  volumes: readonly Volume[],
): Promise<readonly Mount[]> {
  const mounts: Mount[] = [];
  for (const { name, path, readOnly } of declaredVolumes) {
    const volume = volumes.find((candidate) => candidate.name === name && candidate.wanted);
    if (volume === undefined) throw new Error(`its volume ${name} was removed`);
    await requireVolume(host, volume);
    mounts.push({ volume: engineVolumeName(host, volume), path, ...(readOnly && { readOnly }) });
  }
  return mounts;
}

async function requireVolume(host: Host, volume: Volume): Promise<void> {
  const { engine, label } = host;
  const { deployment, id, wasUsed } = volume;
  const Name = engineVolumeName(host, volume);
  if ((await engine.json("GET", `/volumes/${Name}`).catch(ignoreStatus(404))) === null) {
    if (wasUsed) {
      const remedy = `\`deployment remove-volume ${deployment} ${id} --force\` continues without its data`;
      throw new Error(`its volume ${Name} is missing on this machine: restore it, or ${remedy}`);
    }
    const [labelName = "", nodeId = ""] = label.split("=");
    const Labels = { [labelName]: nodeId, [volumeLabel]: `${deployment}/${id}` };
    await engine.json("POST", "/volumes/create", { body: { Name, Labels } });
  }
  // A node that ran without its engine for a while may have left a container that the cluster has forgotten.
  const query = { filters: JSON.stringify({ volume: [Name], label: [label] }) };
  const running = await engine.json<readonly object[]>("GET", "/containers/json", { query });
  if (running.length > 0) throw new Error(`another container still runs with its volume ${id}`);
}

/** @returns whether the volume is gone. Engines keep a volume as long as a container uses it */
export async function deleteVolume(host: Host, volume: Volume): Promise<boolean> {
  const path = `/volumes/${engineVolumeName(host, volume)}`;
  await host.engine.bytes("DELETE", path).catch(ignoreStatus(404, 409));
  return (await host.engine.json("GET", path).catch(ignoreStatus(404))) === null;
}
