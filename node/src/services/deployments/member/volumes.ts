/** The engine's volumes for a member's replicas. */
import type { Template } from "../spec.ts";
import type { Volume } from "../tables.ts";
import type { Mount } from "./containerConfig.ts";
import type { WorkloadHost } from "./containers.ts";
import { ignoreStatus } from "./networks.ts";

type Host = Pick<WorkloadHost, "engine" | "label">;

/** Label with the volume's `NAME/ID`. */
const volumeLabel = "dstack-cluster.volume";

/** The time keeps a new cluster from finding the data of an earlier one that had the same folder. */
function engineVolumeName({ label }: Host, { deployment, id, createdMs }: Volume): string {
  return `${deployment}-${id}-${createdMs.toString(36)}-${label.split("=")[1]}`;
}

/**
 * Makes the volumes that are new.
 *
 * @throws Error if one that was used is missing, or another container still runs with it
 */
export async function mountVolumes(
  host: Host,
  { volumes: wanted = [] }: Pick<Template, "volumes">,
  volumes: readonly Volume[],
): Promise<readonly Mount[]> {
  const mounts: Mount[] = [];
  for (const { name, path } of wanted) {
    const volume = volumes.find((each) => each.name === name && each.wanted);
    if (volume === undefined) throw new Error(`its volume ${name} was removed`);
    await requireVolume(host, volume);
    mounts.push({ volume: engineVolumeName(host, volume), path });
  }
  return mounts;
}

async function requireVolume(host: Host, volume: Volume): Promise<void> {
  const { engine, label } = host;
  const { deployment, id, wasUsed } = volume;
  const Name = engineVolumeName(host, volume);
  if ((await engine.json("GET", `/volumes/${Name}`).catch(ignoreStatus(404))) === null) {
    if (wasUsed) {
      const remedy = `\`deployment remove-volume ${deployment} ${id} --force\` goes on without its data`;
      throw new Error(`its volume ${Name} is missing on this machine: restore it, or ${remedy}`);
    }
    const [owner = "", node = ""] = label.split("=");
    const Labels = { [owner]: node, [volumeLabel]: `${deployment}/${id}` };
    await engine.json("POST", "/volumes/create", { body: { Name, Labels } });
  }
  // A node that ran without its engine for a while may have left a container that the cluster has forgotten.
  const query = { filters: JSON.stringify({ volume: [Name], label: [label] }) };
  const running = await engine.json<readonly object[]>("GET", "/containers/json", { query });
  if (running.length > 0) throw new Error(`another container still runs with its volume ${id}`);
}

/** @returns whether it is gone: engines keep a volume while a container has it */
export async function deleteVolume(host: Host, volume: Volume): Promise<boolean> {
  const path = `/volumes/${engineVolumeName(host, volume)}`;
  await host.engine.bytes("DELETE", path).catch(ignoreStatus(404, 409));
  return (await host.engine.json("GET", path).catch(ignoreStatus(404))) === null;
}
