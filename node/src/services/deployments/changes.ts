/** How owners change what should run. */
import { fromSnakeCase } from "../../framework/alias.ts";
import type { Served, Timer } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { frontsOnReturn, type PortRange, requireFreeFronts } from "./front/fronts.ts";
import { lookSoon, stop } from "./placement.ts";
import { type DeploymentSpec, deploymentSpec, over, sameTemplate } from "./spec.ts";
import {
  type Books,
  type Deployment,
  type DeploymentCall,
  type Former,
  nameOf,
  note,
} from "./tables.ts";
import { isThisMachine } from "./urls.ts";
import { forgetVersions, healthyVersions, keepVersions } from "./versions.ts";
import { nameFor, viewOf } from "./views.ts";
import { userOf } from "./volumes.ts";

type Named = {
  readonly params: { readonly name: string };
  readonly deployments: Rows<Deployment>;
  readonly refuse: Served<unknown>["refuse"];
};

export function knownIn({ params, deployments, refuse }: Named): Deployment {
  return deployments.get(params.name) ?? refuse(404, "deployment.unknown", params);
}

type Asking = Books & Pick<DeploymentCall, "caller" | "refuse">;

/** Runs the deployment from now on, in place of an earlier one with the same name. */
export function begin(c: Asking, name: string, spec: DeploymentSpec, look: Timer<null>) {
  return run(c, change(c, name, spec, c.caller), look);
}

function run(c: Asking, deployment: Deployment, look: Timer<null>) {
  requireSignedIn(c);
  put(c, deployment.name, deployment);
  lookSoon(c, look);
  return viewOf(c, deployment);
}

function requireSignedIn(c: Asking): void {
  if (c.caller === null && !isThisMachine(c.leader)) {
    const detail =
      "expected somebody who has signed in, where others than this machine reach the members: enable the store's permissions";
    c.refuse(403, "deployment.anonymous", { detail });
  }
}

export function remove(c: Books, name: string, look: Timer<null>): void {
  put(c, name, null);
  lookSoon(c, look);
}

/** The name that `POST /deploy` gives the image. Another image may have led to the same name, and is left alone. */
export function nameOfImage(c: Asking, image: string): string {
  const name = nameFor(image);
  const running = c.deployments.get(name)?.spec.image ?? image;
  if (running === image) return name;
  const detail = `${name} runs ${running}: expected that image, or the deployment's name`;
  return c.refuse(409, "deployment.other", { detail, name });
}

/** @param deployment null to remove it */
export function put(c: Books, name: string, deployment: Deployment | null): void {
  if (deployment === null) {
    c.deployments.delete(name);
    c.formers.delete(name);
    forgetVersions(c, name);
    c.waiting.delete(name);
    for (const [id] of c.happenings.entries(`${name}/`)) c.happenings.delete(id);
    return;
  }
  const former = formerOf(c, deployment);
  const before = c.deployments.get(name);
  if (before !== undefined && before.generation !== deployment.generation) keepVersions(c, before);
  if (former === null) c.formers.delete(name);
  else c.formers.set(name, former);
  c.deployments.set(name, deployment);
  c.waiting.delete(name);
  const { by, spec } = deployment;
  note(c, name, { text: `${by ?? "somebody"} asked for ${spec.replicas} of ${spec.image}` });
}

/** The version that a deployment could roll back to: the last other one that was healthy; null if there was none. */
export function formerOf(
  c: Pick<Books, "deployments" | "formers" | "versions">,
  { name, generation, spec }: Deployment,
): Former | null {
  const before = c.deployments.get(name);
  const former = c.formers.get(name);
  if (before !== undefined && before.generation !== generation && before.wasHealthy) {
    return formerIn(before);
  }
  if (before === undefined || former === undefined) return null;
  if (former.generation === generation) {
    // A rollback leaves a version that never was healthy.
    const other = healthyVersions(c, before).findLast((each) => each.generation !== generation);
    return other === undefined ? null : formerIn(other);
  }
  // A change of the number alone applies to the running replicas, whatever their version.
  const isScaled = before.generation === generation;
  return isScaled ? { ...former, spec: { ...former.spec, replicas: spec.replicas } } : former;
}

const formerIn = ({ spec, image, generation }: Former): Former => ({ spec, image, generation });

/** The specification with another number of replicas. */
export function scaled(c: Named & { readonly body: { readonly replicas: number } }) {
  return specOf({ ...knownIn(c).spec, ...c.body }, c.refuse);
}

/**
 * Runs a healthy version again, with the present number of replicas and the fronts that were added since. Replicas of
 * it that still run are kept. A tag means the image that it meant then.
 *
 * @param number the version's; null for the last healthy one before this
 */
export function rollBack(
  c: Asking & Named,
  number: string | null,
  frontPorts: PortRange | null,
  look: Timer<null>,
) {
  const deployment = knownIn(c);
  const { spec } = deployment;
  const former = formerIn(versionToRun(c, deployment, number));
  const back = { ...deployment, ...former, by: c.caller, changedMs: c.now, wasHealthy: true };
  const { front, closed } = frontsOnReturn(spec, former.spec);
  const kept = { replicas: spec.replicas, ...(front.length > 0 && { front }) };
  const wanted = specOf({ ...former.spec, ...kept }, c.refuse);
  requireFreeFronts(c, deployment.name, wanted, frontPorts);
  const shown = run(c, { ...back, spec: wanted }, look);
  for (const { at, port } of closed) {
    const text = `the rollback closed the front ${at}: this version has no port ${port}`;
    note(c, deployment.name, { text });
  }
  return { ...shown, closedFronts: closed };
}

function versionToRun(c: Asking, deployment: Deployment, number: string | null): Former {
  const { name } = deployment;
  const all = healthyVersions(c, deployment);
  const found =
    number === null ? c.formers.get(name) : all.find((each) => `${each.number}` === number);
  if (found !== undefined) return found;
  const numbers = all.map((each) => each.number).join(", ");
  if (number !== null) {
    const kept = all.length === 0 ? "none was healthy yet" : `expected one of ${numbers}`;
    return c.refuse(404, "version.unknown", {
      detail: `${name} has no such version: ${kept}`,
      name,
    });
  }
  const detail = all.every(({ generation }) => generation === deployment.generation)
    ? `no other healthy version of ${name} is kept: \`run IMAGE --name ${name}\` replaces this one`
    : `the chain took back a change of ${name}: name one of its versions ${numbers}`;
  return c.refuse(409, "deployment.first", { detail, name });
}

/** Has a volume's member delete it. @param isForced also if a replica uses it, which is then replaced */
export function removeVolume(c: Asking, key: string, isForced: boolean, look: Timer<null>): void {
  requireSignedIn(c);
  const unknown = "expected a volume that `deployment volumes` or GET /api/v1/volumes lists";
  const volume = c.volumes.get(key) ?? c.refuse(404, "volume.unknown", { detail: unknown });
  const { id, deployment, member } = volume;
  const user = userOf(c, volume);
  if (user !== undefined && !isForced) {
    const detail = `replica ${user.id} at ${nameOf(c, member)} uses ${id}: with --force (?force=true) it ends, and the next one begins without this data`;
    c.refuse(409, "volume.used", { detail });
  }
  if (user !== undefined) stop(c, user);
  // A member that has left reports nothing. The data stays on its machine.
  if (c.cluster.members.includes(member)) c.volumes.set(key, { ...volume, wanted: false });
  else c.volumes.delete(key);
  note(c, deployment, { member, text: `${c.caller ?? "somebody"} removed the volume ${id}` });
  lookSoon(c, look);
}

/** The client's own fields, without defaults, merged over the existing deployment. */
export function amended(c: Pick<DeploymentCall, "deployments" | "sent" | "refuse">, name: string) {
  const { name: _name, ...given } = fromSnakeCase(deploymentSpec, c.sent.body) as {
    readonly name?: string;
  };
  return specOf(over(c.deployments.get(name)?.spec, given), c.refuse);
}

function specOf(fields: object, refuse: Named["refuse"]): DeploymentSpec {
  const read = deploymentSpec.safeParse(fields);
  if (read.success) return read.data;
  const problems = read.error.issues.map(
    ({ path, message }) => `${path.join(".") || "the deployment"}: ${message}`,
  );
  return refuse(400, "request.invalid", { detail: problems.join("; ") });
}

/** The deployment after a change. If its template changes, its replicas get a new generation. */
export function change(
  c: Books,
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
  const isFixed = /^sha256:|@sha256:/.test(spec.image);
  // The tag may mean another image by now, but nobody asked for that.
  const kept = before?.spec.image === spec.image ? before.image : null;
  return {
    name,
    spec,
    by,
    image: isFixed ? spec.image : kept,
    generation: isSame ? before.generation : c.index,
    createdMs: before?.createdMs ?? c.now,
    changedMs: c.now,
    wasHealthy: isSame && before.wasHealthy,
  };
}
