/** Applies owners' changes to the desired state of deployments. */
import { fromSnakeCase } from "../../framework/fieldNames.ts";
import type { Served, Timer } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { frontsAfterRollback, type PortRange, requireFreeFronts } from "./front/fronts.ts";
import { scheduleReconcile, stopReplica } from "./placement.ts";
import {
  describeOwner,
  findOwnerConflict,
  isSameOwner,
  markLeftVolumes,
} from "./project/ownership.ts";
import { type DeploymentSpec, deploymentSpec, mergeFields, sameTemplate } from "./spec.ts";
import {
  type Deployment,
  type DeploymentCall,
  type DeploymentTables,
  memberName,
  type PreviousVersion,
  recordEvent,
} from "./tables.ts";
import { isThisMachine } from "./urls.ts";
import { deleteVersions, healthyVersions, storeVersions } from "./versions.ts";
import { deriveDeploymentName, toDeploymentView } from "./views.ts";
import { findVolumeUser } from "./volumes.ts";

type NamedCall = {
  readonly params: { readonly name: string };
  readonly deployments: Rows<Deployment>;
  readonly refuse: Served<unknown>["refuse"];
};

export function requireDeployment({ params, deployments, refuse }: NamedCall): Deployment {
  return deployments.get(params.name) ?? refuse(404, "deployment.unknown", params);
}

type ChangeContext = DeploymentTables & Pick<DeploymentCall, "caller" | "refuse">;

/**
 * Runs the deployment from now on, in place of an earlier one with the same name.
 * @param resolvesAgain whether to forget the image to which its tag was resolved, which replaces all replicas
 */
export function startDeployment(
  context: ChangeContext,
  name: string,
  spec: DeploymentSpec,
  reconcileTimer: Timer<null>,
  resolvesAgain = false,
) {
  const deployment = buildDeployment(context, name, spec, context.caller);
  const unresolved = resolvesAgain &&
    !isPinned(spec.image) && { image: null, generation: context.index, wasHealthy: false };
  return applyDeployment(context, { ...deployment, ...unresolved }, reconcileTimer);
}

/** Refuses a spec that would take over the deployment, the volumes or the secrets of another project's service. */
export function requireOwnName(context: ChangeContext, name: string, spec: DeploymentSpec): void {
  const conflict = findOwnerConflict(context, name, spec);
  if (conflict === null) return;
  const detail = `${conflict}. With ?replace=true, this deployment takes the name and its volumes`;
  context.refuse(409, "deployment.taken", { detail, name });
}

function applyDeployment(
  context: ChangeContext,
  deployment: Deployment,
  reconcileTimer: Timer<null>,
) {
  requireSignedIn(context);
  storeDeployment(context, deployment.name, deployment);
  scheduleReconcile(context, reconcileTimer);
  return toDeploymentView(context, deployment);
}

function requireSignedIn(context: ChangeContext): void {
  if (context.caller === null && !isThisMachine(context.leader)) {
    const detail =
      "expected somebody who has signed in, where others than this machine reach the members: enable the store's permissions";
    context.refuse(403, "deployment.anonymous", { detail });
  }
}

export function removeDeployment(
  context: DeploymentTables,
  name: string,
  reconcileTimer: Timer<null>,
): void {
  storeDeployment(context, name, null);
  scheduleReconcile(context, reconcileTimer);
}

/**
 * Returns the deployment name that `POST /deploy` derives from the image. If a different image has the same derived
 * name, the call is refused, so that its deployment is not affected.
 */
export function nameForImage(context: ChangeContext, image: string): string {
  const name = deriveDeploymentName(image);
  const runningImage = context.deployments.get(name)?.spec.image ?? image;
  if (runningImage === image) return name;
  const detail = `${name} runs ${runningImage}: expected that image, or the deployment's name`;
  return context.refuse(409, "deployment.other", { detail, name });
}

/** @param deployment null to remove it */
export function storeDeployment(
  context: DeploymentTables,
  name: string,
  deployment: Deployment | null,
): void {
  const existing = context.deployments.get(name);
  if (deployment === null) {
    if (existing !== undefined) markLeftVolumes(context, name, existing.spec.project);
    context.deployments.delete(name);
    context.formers.delete(name);
    deleteVersions(context, name);
    context.waiting.delete(name);
    for (const [id] of context.happenings.entries(`${name}/`)) context.happenings.delete(id);
    return;
  }
  const rollbackVersion = findRollbackVersion(context, deployment);
  if (existing === undefined) markLeftVolumes(context, name, undefined);
  if (existing !== undefined && existing.generation !== deployment.generation)
    storeVersions(context, existing);
  if (rollbackVersion === null) context.formers.delete(name);
  else context.formers.set(name, rollbackVersion);
  context.deployments.set(name, deployment);
  context.waiting.delete(name);
  const { by, spec } = deployment;
  recordEvent(context, name, {
    text: `${by ?? "somebody"} asked for ${spec.replicas} of ${spec.image}`,
  });
}

/**
 * Returns the version that a deployment could roll back to: the most recent other version that was healthy, or null if
 * there is none.
 */
export function findRollbackVersion(
  context: Pick<DeploymentTables, "deployments" | "formers" | "versions">,
  { name, generation, spec }: Deployment,
): PreviousVersion | null {
  const existing = context.deployments.get(name);
  const rollbackVersion = context.formers.get(name);
  if (existing !== undefined && existing.generation !== generation && existing.wasHealthy) {
    return toRollbackVersion(existing);
  }
  if (existing === undefined || rollbackVersion === undefined) return null;
  if (rollbackVersion.generation === generation) {
    // This is a rollback from a version that was never healthy.
    const other = healthyVersions(context, existing).findLast(
      (version) => version.generation !== generation,
    );
    return other === undefined ? null : toRollbackVersion(other);
  }
  // Scaling alone applies to the running replicas, whichever version they run.
  const isScaled = existing.generation === generation;
  return isScaled
    ? { ...rollbackVersion, spec: { ...rollbackVersion.spec, replicas: spec.replicas } }
    : rollbackVersion;
}

const toRollbackVersion = ({ spec, image, generation }: PreviousVersion): PreviousVersion => ({
  spec,
  image,
  generation,
});

/** Returns the spec with the requested number of replicas. */
export function scaleSpec(context: NamedCall & { readonly body: { readonly replicas: number } }) {
  return parseSpec({ ...requireDeployment(context).spec, ...context.body }, context.refuse);
}

/**
 * Rolls back to a healthy version, keeping the current number of replicas and any front ports that were added since.
 * Replicas that still run that version are kept. An image tag keeps the digest that it resolved to in that version.
 *
 * @param number the version number; null for the last healthy version before the current one
 */
export function rollBack(
  context: ChangeContext & NamedCall,
  number: string | null,
  frontPorts: PortRange | null,
  reconcileTimer: Timer<null>,
) {
  const deployment = requireDeployment(context);
  const { spec } = deployment;
  const rollbackVersion = toRollbackVersion(findVersionToRestore(context, deployment, number));
  const { project } = rollbackVersion.spec;
  const isBeforeAdoption = project === undefined && spec.project?.service === deployment.name;
  if (!isBeforeAdoption && !isSameOwner(project, spec.project)) {
    const detail = `that version belongs to ${describeOwner(project)}, which was replaced: deploy it again instead`;
    context.refuse(409, "deployment.taken", { detail, name: deployment.name });
  }
  const restored = {
    ...deployment,
    ...rollbackVersion,
    by: context.caller,
    changedMs: context.now,
    wasHealthy: true,
  };
  const { front, closed } = frontsAfterRollback(spec, rollbackVersion.spec);
  const retained = { replicas: spec.replicas, ...(front.length > 0 && { front }) };
  const targetSpec = parseSpec({ ...rollbackVersion.spec, ...retained }, context.refuse);
  requireFreeFronts(context, deployment.name, targetSpec, frontPorts);
  const view = applyDeployment(context, { ...restored, spec: targetSpec }, reconcileTimer);
  for (const { at, port } of closed) {
    const text = `the rollback closed the front ${at}: this version has no port ${port}`;
    recordEvent(context, deployment.name, { text });
  }
  return { ...view, closedFronts: closed };
}

function findVersionToRestore(
  context: ChangeContext,
  deployment: Deployment,
  number: string | null,
): PreviousVersion {
  const { name } = deployment;
  const versions = healthyVersions(context, deployment);
  const requestedVersion =
    number === null
      ? context.formers.get(name)
      : versions.find((version) => `${version.number}` === number);
  if (requestedVersion !== undefined) return requestedVersion;
  const numbers = versions.map((version) => version.number).join(", ");
  if (number !== null) {
    const hint = versions.length === 0 ? "none was healthy yet" : `expected one of ${numbers}`;
    return context.refuse(404, "version.unknown", {
      detail: `${name} has no such version: ${hint}`,
      name,
    });
  }
  const detail = versions.every(({ generation }) => generation === deployment.generation)
    ? `no other healthy version of ${name} is kept: \`run IMAGE --name ${name}\` replaces this one`
    : `the chain took back a change of ${name}: name one of its versions ${numbers}`;
  return context.refuse(409, "deployment.first", { detail, name });
}

/**
 * Asks the member that holds a volume to delete it.
 * @param isForced delete the volume even if a replica uses it; that replica is then replaced
 */
export function removeVolume(
  context: ChangeContext,
  key: string,
  isForced: boolean,
  reconcileTimer: Timer<null>,
): void {
  requireSignedIn(context);
  const unknownVolumeDetail =
    "expected a volume that `deployment volumes` or GET /api/v1/volumes lists";
  const volume =
    context.volumes.get(key) ??
    context.refuse(404, "volume.unknown", { detail: unknownVolumeDetail });
  const { id, deployment, member } = volume;
  const replicaUsingVolume = findVolumeUser(context, volume);
  if (replicaUsingVolume !== undefined && !isForced) {
    const detail = `replica ${replicaUsingVolume.id} at ${memberName(context, member)} uses ${id}: with --force (?force=true) it ends, and the next one begins without this data`;
    context.refuse(409, "volume.used", { detail });
  }
  if (replicaUsingVolume !== undefined) stopReplica(context, replicaUsingVolume);
  // A member that has left cannot confirm the deletion, so drop the row now. The data stays on its machine.
  if (context.cluster.members.includes(member))
    context.volumes.set(key, { ...volume, wanted: false });
  else context.volumes.delete(key);
  recordEvent(context, deployment, {
    member,
    text: `${context.caller ?? "somebody"} removed the volume ${id}`,
  });
  scheduleReconcile(context, reconcileTimer);
}

/**
 * Merges the fields that the client sent, without schema defaults, over the existing deployment's spec. Nothing is kept
 * from the deployment of another project's service. A request without `project` changes the existing deployment within
 * its project, unless it asks to replace it.
 */
export function mergeSpec(
  context: Pick<DeploymentCall, "deployments" | "volumes" | "sent" | "refuse">,
  name: string,
  { project, replaces }: Pick<DeploymentSpec, "project"> & { readonly replaces: boolean },
) {
  const { name: _name, ...fields } = fromSnakeCase(deploymentSpec, context.sent.body) as {
    readonly name?: string;
  };
  const isOtherOwner =
    (project !== undefined || replaces) && findOwnerConflict(context, name, { project }) !== null;
  const existing = isOtherOwner ? undefined : context.deployments.get(name)?.spec;
  return parseSpec(mergeFields(existing, fields), context.refuse);
}

function parseSpec(fields: object, refuse: NamedCall["refuse"]): DeploymentSpec {
  const parsed = deploymentSpec.safeParse(fields);
  if (parsed.success) return parsed.data;
  const problems = parsed.error.issues.map(
    ({ path, message }) => `${path.join(".") || "the deployment"}: ${message}`,
  );
  return refuse(400, "request.invalid", { detail: problems.join("; ") });
}

/** Whether the image is named by its content, and not by a tag. */
export const isPinned = (image: string): boolean => /^sha256:|@sha256:/.test(image);

/** The deployment after a change. If its template changes, its replicas get a new generation. */
export function buildDeployment(
  context: DeploymentTables,
  name: string,
  spec: DeploymentSpec,
  changedBy: string | null,
): Deployment {
  const existing = context.deployments.get(name);
  const isSameTemplate =
    existing !== undefined &&
    sameTemplate(existing.spec, spec) &&
    // Each replica keeps the policy with which it started, so a new policy needs a new generation.
    JSON.stringify(existing.spec.policy) === JSON.stringify(spec.policy);
  // Keep the resolved image. The tag may point to a different image by now, but the caller did not ask for an update.
  const previousImage = existing?.spec.image === spec.image ? existing.image : null;
  return {
    name,
    spec,
    by: changedBy,
    image: isPinned(spec.image) ? spec.image : previousImage,
    generation: isSameTemplate ? existing.generation : context.index,
    createdMs: existing?.createdMs ?? context.now,
    changedMs: context.now,
    wasHealthy: isSameTemplate && existing.wasHealthy,
  };
}
