/** Removes deployments and volumes. A volume is deleted only if the command names it, or says `--volumes`. */
import { setTimeout as pause } from "node:timers/promises";
import { RefusedError } from "../../../node/client/index.ts";
import { setProgress } from "../../lib/progress.ts";
import { memberName } from "./memberName.ts";
import type { Cluster } from "./open.ts";
import { waitUntilGone } from "./wait.ts";

const pollIntervalMs = 500;

type Removal = { readonly name: string; readonly timeout: number };

export async function removeDeployment(
  cluster: Cluster,
  { name, timeout, volumes: withVolumes = false }: Removal & { readonly volumes?: boolean },
) {
  const ids = (await fetchVolumes(cluster, name)).map(({ id }) => id);
  await cluster.call("DELETE /api/v1/deployments/:name", { params: { name } }).catch((error) => {
    // The deployment may have been removed earlier, leaving only its volumes.
    if (!(withVolumes && ids.length > 0 && isNotFound(error))) throw error;
  });
  await waitUntilGone(cluster, name, timeout * 1_000);
  if (ids.length === 0) return { document: { name }, text: `${name} was removed.` };
  if (withVolumes) {
    const { document, text } = await removeVolumes(cluster, { name, ids, timeout, force: true });
    return { document, text: `${name} was removed. ${text}` };
  }
  return {
    document: { name, kept: ids },
    text: `${name} was removed. Its volumes stay for the next deployment of that name: ${ids.join(", ")}. \`deployment remove ${name} --volumes\` deletes them.`,
  };
}

export async function removeVolumes(
  cluster: Cluster,
  {
    name,
    ids,
    timeout,
    force = false,
  }: Removal & { readonly ids: readonly string[]; readonly force?: boolean },
) {
  for (const id of ids) {
    const request = { params: { name, id }, query: { force: force ? "true" : "false" } } as const;
    await cluster.call("DELETE /api/v1/deployments/:name/volumes/:id", request);
  }
  const document = { name, removed: ids };
  const names = await cluster.names();
  setProgress("Waiting for the members to delete the volumes");
  for (const startMs = performance.now(); ; await pause(pollIntervalMs)) {
    const remainingVolumes = (await fetchVolumes(cluster, name)).filter(({ id }) =>
      ids.includes(id),
    );
    if (remainingVolumes.length === 0) return { document, text: `Removed: ${ids.join(", ")}.` };
    const machines = await cluster.call("GET /api/v1/machines");
    const isUnreachable = (member: string) =>
      machines.some((machine) => machine.member === member && machine.lost);
    const locations = remainingVolumes
      .map((volume) => `${volume.id} at ${memberName(volume, names)}`)
      .join(", ");
    if (remainingVolumes.every(({ member }) => isUnreachable(member))) {
      return { document, text: `Removed. Members delete these when they are back: ${locations}.` };
    }
    if (performance.now() - startMs > timeout * 1_000) {
      throw new Error(`removed, and not deleted yet: ${locations}. Members keep retrying`);
    }
  }
}

async function fetchVolumes(cluster: Cluster, name: string) {
  return (await fetchAllVolumes(cluster)).filter(({ deployment }) => deployment === name);
}

export function fetchAllVolumes({ call }: Pick<Cluster, "call">) {
  return call("GET /api/v1/volumes", { consistency: "linearizable" });
}

const isNotFound = (error: unknown) => error instanceof RefusedError && error.status === 404;
