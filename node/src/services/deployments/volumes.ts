/**
 * Named volumes: folders on a member's disk that outlast containers and deployments.
 *
 * Each replica has volumes of its own, so a member has at most one replica of such a deployment. The members that got
 * its volumes first are its homes, as many as it has replicas. Replicas run only there. If a home is unreachable, its replica
 * waits: it would find no data elsewhere. Only the removal of a volume gives a home up.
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
type Named = Pick<Deployment, "name" | "spec">;

export const hasVolumes = ({ volumes = [] }: DeploymentSpec): boolean => volumes.length > 0;

/** The existing volumes that the specification names, the oldest first. */
function listNamedVolumes(c: Volumes, { name, spec }: Named): readonly Volume[] {
  return [...c.volumes.entries(`${name}/`)]
    .map(([, volume]) => volume)
    .filter((volume) => volume.wanted && spec.volumes?.some((each) => each.name === volume.name))
    .sort((a, b) => a.index - b.index);
}

/** @returns `spare`: members whose volumes are left from a time with more replicas */
export function findHomes(c: Volumes, deployment: Named) {
  const members = [...new Set(listNamedVolumes(c, deployment).map(({ member }) => member))];
  const { replicas } = deployment.spec;
  return { homes: members.slice(0, replicas), spare: members.slice(replicas) };
}

/** Finds the volumes for a new replica at its member, and adds those that are missing. @returns their ids */
export function assignVolumes(
  c: DeploymentTables,
  deployment: Named,
  { id: replica, member }: Pick<Replica, "id" | "member">,
): string[] {
  const existing = listNamedVolumes(c, deployment).filter((volume) => volume.member === member);
  return (deployment.spec.volumes ?? []).map(({ name }) => {
    const known = existing.find((volume) => volume.name === name);
    if (known !== undefined) return known.id;
    const id = `${name}-${replica}`;
    c.volumes.set(`${deployment.name}/${id}`, {
      id,
      deployment: deployment.name,
      name,
      member,
      index: c.index,
      createdMs: c.now,
      wasUsed: false,
      wanted: true,
    });
    return id;
  });
}

/** Call it once a replica has run. From then on its member refuses to recreate its volumes empty. */
export function markUsed(c: DeploymentTables, { deployment, volumes = [] }: Replica): void {
  for (const key of volumes.map((id) => `${deployment}/${id}`)) {
    const volume = c.volumes.get(key);
    if (volume?.wasUsed === false) c.volumes.set(key, { ...volume, wasUsed: true });
  }
}

/** The replica that is to run with the volume; undefined if there is none. */
export function findVolumeUser(
  c: { readonly replicas: Rows<Replica> },
  { deployment, id }: Volume,
) {
  return [...c.replicas.entries(`${deployment}/`)]
    .map(([, replica]) => replica)
    .find(({ wanted, volumes }) => wanted && volumes?.includes(id));
}

/** All volumes as clients see them, also those of removed deployments. */
export function listVolumeViews(
  c: Volumes & { readonly replicas: Rows<Replica>; readonly members: Rows<Member> },
) {
  return [...c.volumes.entries()].map(([, volume]) => {
    const { deployment, id, name, member, createdMs, wanted } = volume;
    return {
      deployment,
      id,
      name,
      slot: findSlot(c, member),
      member,
      endpoint: c.members.get(member)?.endpoint ?? null,
      createdMs,
      /** false while its member is to delete it. */
      wanted,
      /** The replica that uses it; null if none does. */
      replica: findVolumeUser(c, volume)?.id ?? null,
    };
  });
}
