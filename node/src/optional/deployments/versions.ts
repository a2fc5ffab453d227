/** The last healthy versions of each deployment, to which it can be rolled back. */
import { isDeepStrictEqual } from "node:util";
import type { Rows } from "../../framework/tables.ts";
import type { Deployment, DeploymentTables, PreviousVersion, Version } from "./tables.ts";

const versionsMax = 10;

type VersionTables = { readonly versions: Rows<Version>; readonly formers: Rows<PreviousVersion> };

const versionKey = (name: string, number: number) => `${name}/${String(number).padStart(9, "0")}`;

/**
 * Returns the versions that were healthy, oldest first. The current version is included, although it is stored only
 * when it is replaced.
 */
export function healthyVersions(tables: VersionTables, deployment: Deployment): readonly Version[] {
  const { name, createdMs, spec, image, generation, changedMs, by } = deployment;
  // A leader that runs commit e48c7c7e removes a deployment without deleting its versions, and stores only the previous
  // version.
  const versions = [...tables.versions.entries(`${name}/`)]
    .map(([, version]) => version)
    .filter((version) => version.createdMs === createdMs)
    // Settings such as a registry's login change without a new generation.
    .map((version) => (version.generation === generation ? { ...version, spec } : version));
  const isListed = (former: PreviousVersion) =>
    versions.some((listed) => listed.generation === former.generation);
  const nextNumber = () => (versions.at(-1)?.number ?? 0) + 1;
  const former = tables.formers.get(name);
  if (former !== undefined && !isListed(former)) {
    versions.push({ ...former, number: nextNumber(), createdMs, changedMs: null, by: null });
  }
  if (deployment.wasHealthy && !isListed(deployment)) {
    versions.push({ spec, image, generation, number: nextNumber(), createdMs, changedMs, by });
  }
  return versions.slice(-versionsMax);
}

/** Call it before the deployment is replaced by another version. */
export function storeVersions(tables: DeploymentTables, deployment: Deployment): void {
  const { name } = deployment;
  const toStore = new Map(
    healthyVersions(tables, deployment).map((version) => [
      versionKey(name, version.number),
      version,
    ]),
  );
  for (const [key, stored] of tables.versions.entries(`${name}/`)) {
    if (isDeepStrictEqual(toStore.get(key), stored)) toStore.delete(key);
    else tables.versions.delete(key);
  }
  for (const [key, version] of toStore) tables.versions.set(key, version);
}

/** @param generations the generations to delete; by default, all of them */
export function deleteVersions(
  tables: DeploymentTables,
  name: string,
  generations?: readonly number[],
): void {
  for (const [key, { generation }] of tables.versions.entries(`${name}/`)) {
    if (generations?.includes(generation) ?? true) tables.versions.delete(key);
  }
}

/** The versions as clients see them, the newest first. */
export function versionsView(tables: VersionTables, deployment: Deployment) {
  return healthyVersions(tables, deployment)
    .map(({ number, generation, image, spec, changedMs, by }) => ({
      number,
      current: generation === deployment.generation,
      generation,
      image,
      spec,
      changedMs,
      by,
    }))
    .reverse();
}
