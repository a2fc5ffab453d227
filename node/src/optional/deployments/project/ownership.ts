/**
 * Keeps Compose projects apart. A deployment's name stands for its volumes and its secrets, so the name belongs to one
 * service of one project. It still does after the deployment is removed, as long as any of its volumes is left.
 */
import type { Rows } from "../../../framework/tables.ts";
import type { DeploymentSpec, Project } from "../spec.ts";
import type { Deployment, DeploymentTables, Volume } from "../tables.ts";

type Tables = { readonly deployments: Rows<Deployment>; readonly volumes: Rows<Volume> };

/** @returns why the name belongs to somebody else; null if the spec may have it */
export function findOwnerConflict(
  tables: Tables,
  name: string,
  { project }: Pick<DeploymentSpec, "project">,
): string | null {
  const existing = tables.deployments.get(name);
  const volume = [...tables.volumes.entries(`${name}/`)].find(([, { wanted }]) => wanted)?.[1];
  if (existing === undefined && volume === undefined) return null;
  const owner = existing === undefined ? volume?.project : existing.spec.project;
  // Earlier releases stored no project, and named the deployment like its service.
  const isAdopted = owner === undefined && project?.service === name;
  if (isAdopted || isSameOwner(owner, project)) return null;
  const owners = `${describeOwner(owner)}, and not to ${describeOwner(project)}`;
  return existing === undefined
    ? `the volumes that ${name} has left belong to ${owners}: choose another name, or remove them`
    : `${name} belongs to ${owners}: choose another name`;
}

export function isSameOwner(a: Project | undefined, b: Project | undefined): boolean {
  return a?.name === b?.name && a?.service === b?.service;
}

export function describeOwner(project: Project | undefined): string {
  if (project === undefined) return "a deployment without a Compose project";
  return `the service ${project.service} of the Compose project ${project.name}`;
}

/** @param project the project of the deployment that is being removed; undefined once a deployment has the name again */
export function markLeftVolumes(
  context: Pick<DeploymentTables, "volumes">,
  name: string,
  project: Project | undefined,
): void {
  for (const [key, { project: marked, ...volume }] of context.volumes.entries(`${name}/`)) {
    if (!isSameOwner(marked, project))
      context.volumes.set(key, { ...volume, ...(project && { project }) });
  }
}
