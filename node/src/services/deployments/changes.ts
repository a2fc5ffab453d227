/** Applies owners' changes to the desired state of deployments. */
import { fromSnakeCase } from "../../framework/alias.ts";
import type { Served, Timer } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { frontsAfterRollback, type PortRange, requireFreeFronts } from "./front/fronts.ts";
import { scheduleReconcile, stop } from "./placement.ts";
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

/** Runs the deployment from now on, in place of an earlier one with the same name. */
export function begin(
  c: ChangeContext,
  name: string,
  spec: DeploymentSpec,
  reconcileTimer: Timer<null>,
) {
  return applyDeployment(c, buildDeployment(c, name, spec, c.caller), reconcileTimer);
}

function applyDeployment(c: ChangeContext, deployment: Deployment, reconcileTimer: Timer<null>) {
  requireSignedIn(c);
  storeDeployment(c, deployment.name, deployment);
  scheduleReconcile(c, reconcileTimer);
  return toDeploymentView(c, deployment);
}

function requireSignedIn(c: ChangeContext): void {
  if (c.caller === null && !isThisMachine(c.leader)) {
    const detail =
      "expected somebody who has signed in, where others than this machine reach the members: enable the store's permissions";
    c.refuse(403, "deployment.anonymous", { detail });
  }
}

export function removeDeployment(
  c: DeploymentTables,
  name: string,
  reconcileTimer: Timer<null>,
): void {
  storeDeployment(c, name, null);
  scheduleReconcile(c, reconcileTimer);
}

/** The name that `POST /deploy` gives the image. Another image may have led to the same name, and is left alone. */
export function nameForImage(c: ChangeContext, image: string): string {
  const name = deriveDeploymentName(image);
  const running = c.deployments.get(name)?.spec.image ?? image;
  if (running === image) return name;
  const detail = `${name} runs ${running}: expected that image, or the deployment's name`;
  return c.refuse(409, "deployment.other", { detail, name });
}

/** @param deployment null to remove it */
export function storeDeployment(
  c: DeploymentTables,
  name: string,
  deployment: Deployment | null,
): void {
  if (deployment === null) {
    c.deployments.delete(name);
    c.formers.delete(name);
    deleteVersions(c, name);
    c.waiting.delete(name);
    for (const [id] of c.happenings.entries(`${name}/`)) c.happenings.delete(id);
    return;
  }
  const former = findRollbackVersion(c, deployment);
  const before = c.deployments.get(name);
  if (before !== undefined && before.generation !== deployment.generation) storeVersions(c, before);
  if (former === null) c.formers.delete(name);
  else c.formers.set(name, former);
  c.deployments.set(name, deployment);
  c.waiting.delete(name);
  const { by, spec } = deployment;
  recordEvent(c, name, { text: `${by ?? "somebody"} asked for ${spec.replicas} of ${spec.image}` });
}

/** The version that a deployment could roll back to: the last other one that was healthy; null if there was none. */
export function findRollbackVersion(
  c: Pick<DeploymentTables, "deployments" | "formers" | "versions">,
  { name, generation, spec }: Deployment,
): PreviousVersion | null {
  const before = c.deployments.get(name);
  const former = c.formers.get(name);
  if (before !== undefined && before.generation !== generation && before.wasHealthy) {
    return toRollbackVersion(before);
  }
  if (before === undefined || former === undefined) return null;
  if (former.generation === generation) {
    // A rollback leaves a version that never was healthy.
    const other = healthyVersions(c, before).findLast((each) => each.generation !== generation);
    return other === undefined ? null : toRollbackVersion(other);
  }
  // A change of the number alone applies to the running replicas, whatever their version.
  const isScaled = before.generation === generation;
  return isScaled ? { ...former, spec: { ...former.spec, replicas: spec.replicas } } : former;
}

const toRollbackVersion = ({ spec, image, generation }: PreviousVersion): PreviousVersion => ({
  spec,
  image,
  generation,
});

/** The specification with another number of replicas. */
export function scaleSpec(c: NamedCall & { readonly body: { readonly replicas: number } }) {
  return parseSpec({ ...requireDeployment(c).spec, ...c.body }, c.refuse);
}

/**
 * Runs a healthy version again, with the present number of replicas and the fronts that were added since. Replicas of
 * it that still run are kept. A tag means the image that it meant then.
 *
 * @param number the version's; null for the last healthy one before this
 */
export function rollBack(
  c: ChangeContext & NamedCall,
  number: string | null,
  frontPorts: PortRange | null,
  reconcileTimer: Timer<null>,
) {
  const deployment = requireDeployment(c);
  const { spec } = deployment;
  const former = toRollbackVersion(versionToRun(c, deployment, number));
  const restored = { ...deployment, ...former, by: c.caller, changedMs: c.now, wasHealthy: true };
  const { front, closed } = frontsAfterRollback(spec, former.spec);
  const retained = { replicas: spec.replicas, ...(front.length > 0 && { front }) };
  const targetSpec = parseSpec({ ...former.spec, ...retained }, c.refuse);
  requireFreeFronts(c, deployment.name, targetSpec, frontPorts);
  const view = applyDeployment(c, { ...restored, spec: targetSpec }, reconcileTimer);
  for (const { at, port } of closed) {
    const text = `the rollback closed the front ${at}: this version has no port ${port}`;
    recordEvent(c, deployment.name, { text });
  }
  return { ...view, closedFronts: closed };
}

function versionToRun(
  c: ChangeContext,
  deployment: Deployment,
  number: string | null,
): PreviousVersion {
  const { name } = deployment;
  const all = healthyVersions(c, deployment);
  const found =
    number === null ? c.formers.get(name) : all.find((each) => `${each.number}` === number);
  if (found !== undefined) return found;
  const numbers = all.map((each) => each.number).join(", ");
  if (number !== null) {
    const hint = all.length === 0 ? "none was healthy yet" : `expected one of ${numbers}`;
    return c.refuse(404, "version.unknown", {
      detail: `${name} has no such version: ${hint}`,
      name,
    });
  }
  const detail = all.every(({ generation }) => generation === deployment.generation)
    ? `no other healthy version of ${name} is kept: \`run IMAGE --name ${name}\` replaces this one`
    : `the chain took back a change of ${name}: name one of its versions ${numbers}`;
  return c.refuse(409, "deployment.first", { detail, name });
}

/** Has a volume's member delete it. @param isForced also if a replica uses it, which is then replaced */
export function removeVolume(
  c: ChangeContext,
  key: string,
  isForced: boolean,
  reconcileTimer: Timer<null>,
): void {
  requireSignedIn(c);
  const unknown = "expected a volume that `deployment volumes` or GET /api/v1/volumes lists";
  const volume = c.volumes.get(key) ?? c.refuse(404, "volume.unknown", { detail: unknown });
  const { id, deployment, member } = volume;
  const user = findVolumeUser(c, volume);
  if (user !== undefined && !isForced) {
    const detail = `replica ${user.id} at ${memberName(c, member)} uses ${id}: with --force (?force=true) it ends, and the next one begins without this data`;
    c.refuse(409, "volume.used", { detail });
  }
  if (user !== undefined) stop(c, user);
  // A member that has left reports nothing. The data stays on its machine.
  if (c.cluster.members.includes(member)) c.volumes.set(key, { ...volume, wanted: false });
  else c.volumes.delete(key);
  recordEvent(c, deployment, {
    member,
    text: `${c.caller ?? "somebody"} removed the volume ${id}`,
  });
  scheduleReconcile(c, reconcileTimer);
}

/** The client's own fields, without defaults, merged over the existing deployment. */
export function mergeSpec(
  c: Pick<DeploymentCall, "deployments" | "sent" | "refuse">,
  name: string,
) {
  const { name: _name, ...fields } = fromSnakeCase(deploymentSpec, c.sent.body) as {
    readonly name?: string;
  };
  return parseSpec(mergeFields(c.deployments.get(name)?.spec, fields), c.refuse);
}

function parseSpec(fields: object, refuse: NamedCall["refuse"]): DeploymentSpec {
  const read = deploymentSpec.safeParse(fields);
  if (read.success) return read.data;
  const problems = read.error.issues.map(
    ({ path, message }) => `${path.join(".") || "the deployment"}: ${message}`,
  );
  return refuse(400, "request.invalid", { detail: problems.join("; ") });
}

/** The deployment after a change. If its template changes, its replicas get a new generation. */
export function buildDeployment(
  c: DeploymentTables,
  name: string,
  spec: DeploymentSpec,
  by: string | null,
): Deployment {
  const before = c.deployments.get(name);
  const isSame =
    before !== undefined &&
    sameTemplate(before.spec, spec) &&
    // Each replica keeps the policy under which it began.
    JSON.stringify(before.spec.policy) === JSON.stringify(spec.policy);
  const isPinned = /^sha256:|@sha256:/.test(spec.image);
  // The tag may mean another image by now, but nobody asked for that.
  const previousImage = before?.spec.image === spec.image ? before.image : null;
  return {
    name,
    spec,
    by,
    image: isPinned ? spec.image : previousImage,
    generation: isSame ? before.generation : c.index,
    createdMs: before?.createdMs ?? c.now,
    changedMs: c.now,
    wasHealthy: isSame && before.wasHealthy,
  };
}
