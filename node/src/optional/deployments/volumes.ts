/**
 * Named volumes: folders on a member's disk that outlive containers and deployments.
 *
 * Each replica has its own volumes, so a member runs at most one replica of a deployment with volumes. The deployment's
 * homes are the first members that received its volumes, one for each replica. Replicas run only on their homes. If a
 * home is unreachable, its replica waits, because its data exists nowhere else. A member stops being a home only when
 * the volume is removed.
 */
import type { Rows } from "../../framework/tables.ts";
import type { DeploymentSpec } from "./spec.ts";
import {
  type Deployment,
  type DeploymentTables,
  findSlot,
  type Member,
  type Replica,
  type Volume,
} from "./tables.ts";

type Volumes = { readonly volumes: Rows<Volume> };
type NamedSpec = Pick<Deployment, "name" | "spec">;

export const hasVolumes = ({ volumes = [] }: DeploymentSpec): boolean => volumes.length > 0;

/** The existing volumes that the specification names, the oldest first. */
function listNamedVolumes(context: Volumes, { name, spec }: NamedSpec): readonly Volume[] {
  return [...context.volumes.entries(`${name}/`)]
    .map(([, volume]) => volume)
    .filter(
      (volume) => volume.wanted && spec.volumes?.some((declared) => declared.name === volume.name),
    )
    .sort((a, b) => a.index - b.index);
}

/** @returns the homes, and in `spare` the members that still have volumes from before the deployment was scaled down */
export function findHomes(context: Volumes, deployment: NamedSpec) {
  const members = [...new Set(listNamedVolumes(context, deployment).map(({ member }) => member))];
  const { replicas } = deployment.spec;
  return { homes: members.slice(0, replicas), spare: members.slice(replicas) };
}

/** Finds the volumes for a new replica at its member, and adds those that are missing. @returns their ids */
export function assignVolumes(
  context: DeploymentTables,
  deployment: NamedSpec,
  { id: replica, member }: Pick<Replica, "id" | "member">,
): string[] {
  const existing = listNamedVolumes(context, deployment).filter(
    (volume) => volume.member === member,
  );
  return (deployment.spec.volumes ?? []).map(({ name }) => {
    const existingVolume = existing.find((volume) => volume.name === name);
    if (existingVolume !== undefined) return existingVolume.id;
    const id = `${name}-${replica}`;
    context.volumes.set(`${deployment.name}/${id}`, {
      id,
      deployment: deployment.name,
      name,
      member,
      index: context.index,
      createdMs: context.now,
      wasUsed: false,
      wanted: true,
    });
    return id;
  });
}

/**
 * Marks a replica's volumes as used. Call it once the replica has run. From then on, its member refuses to recreate a
 * missing volume as an empty one.
 */
export function markUsed(context: DeploymentTables, { deployment, volumes = [] }: Replica): void {
  for (const key of volumes.map((id) => `${deployment}/${id}`)) {
    const volume = context.volumes.get(key);
    if (volume?.wasUsed === false) context.volumes.set(key, { ...volume, wasUsed: true });
  }
}

/** Returns the replica that should be running with the volume; undefined if there is none. */
export function findVolumeUser(
  context: { readonly replicas: Rows<Replica> },
  { deployment, id }: Volume,
) {
  return [...context.replicas.entries(`${deployment}/`)]
    .map(([, replica]) => replica)
    .find(({ wanted, volumes }) => wanted && volumes?.includes(id));
}

/** All volumes as clients see them, including those of removed deployments. */
export function listVolumeViews(
  context: Volumes & {
    readonly deployments: Rows<Deployment>;
    readonly replicas: Rows<Replica>;
    readonly members: Rows<Member>;
  },
) {
  return [...context.volumes.entries()].map(([, volume]) => {
    const { deployment, id, name, member, createdMs, wanted } = volume;
    return {
      deployment,
      id,
      name,
      /** The Compose project and service to which it belongs; null if there is none. */
      project: context.deployments.get(deployment)?.spec.project ?? volume.project ?? null,
      slot: findSlot(context, member),
      member,
      endpoint: context.members.get(member)?.endpoint ?? null,
      createdMs,
      /** false once the volume is marked for deletion. */
      wanted,
      /** The replica that uses it; null if none does. */
      replica: findVolumeUser(context, volume)?.id ?? null,
    };
  });
}
