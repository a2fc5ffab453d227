import type { Layout } from "../clusterAccess/layout.ts";
import { optional } from "../optionalSystems.ts";

/** Loaded at once, because by the time of a call the files may be those of another release. */
const containers = optional.loadContainers?.();

/** Removes the containers of one stopped node, or of all. @returns the replicas that ran in them */
export async function removeWorkloads(layout: Layout, number?: number): Promise<readonly string[]> {
  return (await containers)?.removeWorkloads(layout, number) ?? [];
}
