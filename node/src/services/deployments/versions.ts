/** The last healthy versions of each deployment, to which it can be rolled back. */
import { isDeepStrictEqual } from "node:util";
import type { Rows } from "../../framework/tables.ts";
import type { Deployment, DeploymentTables, PreviousVersion, Version } from "./tables.ts";

const versionsMax = 10;

type Stored = { readonly versions: Rows<Version>; readonly formers: Rows<PreviousVersion> };

const versionKey = (name: string, number: number) => `${name}/${String(number).padStart(9, "0")}`;

/** The versions that were healthy, the oldest first. The present one is stored only when it is replaced. */
export function healthyVersions(c: Stored, deployment: Deployment): readonly Version[] {
  const { name, createdMs, spec, image, generation, changedMs, by } = deployment;
  // A leader of e48c7c7e removes a deployment without its versions, and stores only its former one.
  const all = [...c.versions.entries(`${name}/`)]
    .map(([, version]) => version)
    .filter((version) => version.createdMs === createdMs)
    // Settings such as a registry's login change without a new generation.
    .map((version) => (version.generation === generation ? { ...version, spec } : version));
  const isListed = (former: PreviousVersion) =>
    all.some((each) => each.generation === former.generation);
  const nextNumber = () => (all.at(-1)?.number ?? 0) + 1;
  const former = c.formers.get(name);
  if (former !== undefined && !isListed(former)) {
    all.push({ ...former, number: nextNumber(), createdMs, changedMs: null, by: null });
  }
  if (deployment.wasHealthy && !isListed(deployment)) {
    all.push({ spec, image, generation, number: nextNumber(), createdMs, changedMs, by });
  }
  return all.slice(-versionsMax);
}

/** Call it before the deployment is replaced by another version. */
export function storeVersions(c: DeploymentTables, deployment: Deployment): void {
  const { name } = deployment;
  const toStore = new Map(
    healthyVersions(c, deployment).map((version) => [versionKey(name, version.number), version]),
  );
  for (const [key, stored] of c.versions.entries(`${name}/`)) {
    if (isDeepStrictEqual(toStore.get(key), stored)) toStore.delete(key);
    else c.versions.delete(key);
  }
  for (const [key, version] of toStore) c.versions.set(key, version);
}

/** @param generations by default all */
export function deleteVersions(
  c: DeploymentTables,
  name: string,
  generations?: readonly number[],
): void {
  for (const [key, { generation }] of c.versions.entries(`${name}/`)) {
    if (generations?.includes(generation) ?? true) c.versions.delete(key);
  }
}

/** The versions as clients see them, the newest first. */
export function versionsView(c: Stored, deployment: Deployment) {
  return healthyVersions(c, deployment)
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
