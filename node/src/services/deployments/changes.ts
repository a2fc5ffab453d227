/** How owners change what should run. */
import type { Served, Timer } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { lookSoon } from "./placement.ts";
import { type DeploymentSpec, deploymentSpec, over, sameTemplate } from "./spec.ts";
import { type Books, type Deployment, type DeploymentCall, type Former, note } from "./tables.ts";
import { isThisMachine } from "./urls.ts";
import { viewOf } from "./views.ts";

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
  if (c.caller === null && !isThisMachine(c.leader)) {
    const detail =
      "expected somebody who has signed in, where others than this machine reach the members: enable the store's permissions";
    c.refuse(403, "deployment.anonymous", { detail });
  }
  put(c, deployment.name, deployment);
  lookSoon(c, look);
  return viewOf(c, deployment);
}

/** @param deployment null to remove it */
export function put(c: Books, name: string, deployment: Deployment | null): void {
  if (deployment === null) {
    c.deployments.delete(name);
    c.formers.delete(name);
    c.waiting.delete(name);
    for (const [id] of c.happenings.entries(`${name}/`)) c.happenings.delete(id);
    return;
  }
  const former = formerOf(c, deployment);
  if (former === null) c.formers.delete(name);
  else c.formers.set(name, former);
  c.deployments.set(name, deployment);
  c.waiting.delete(name);
  const { by, spec } = deployment;
  note(c, name, { text: `${by ?? "somebody"} asked for ${spec.replicas} of ${spec.image}` });
}

/** The version that a deployment could roll back to: the last other one that was healthy; null if there was none. */
export function formerOf(
  c: Pick<Books, "deployments" | "formers">,
  { name, generation, spec }: Deployment,
): Former | null {
  const before = c.deployments.get(name);
  const former = c.formers.get(name);
  if (before !== undefined && before.generation !== generation && before.wasHealthy) {
    return { spec: before.spec, image: before.image, generation: before.generation };
  }
  if (former === undefined || former.generation === generation) return null;
  // A change of the number alone applies to the running replicas, whatever their version.
  const isScaled = before?.generation === generation;
  return isScaled ? { ...former, spec: { ...former.spec, replicas: spec.replicas } } : former;
}

/** The specification with another number of replicas. */
export function scaled(c: Named & { readonly body: { readonly replicas: number } }) {
  return specOf({ ...knownIn(c).spec, ...c.body }, c.refuse);
}

/**
 * Runs the last healthy version before this one again, with the present number of replicas. Replicas of it that still
 * run are kept. A tag means the image that it meant then.
 */
export function rollBack(c: Asking & Named, look: Timer<null>) {
  const deployment = knownIn(c);
  const { name, spec } = deployment;
  const detail = `no other version of ${name} was healthy since it began: there is nothing to go back to`;
  const former = c.formers.get(name) ?? c.refuse(409, "deployment.first", { detail, name });
  const back = { ...deployment, ...former, by: c.caller, changedMs: c.now, wasHealthy: true };
  const wanted = specOf({ ...former.spec, replicas: spec.replicas }, c.refuse);
  return run(c, { ...back, spec: wanted }, look);
}

/** The client's own fields, without defaults, merged over the existing deployment. */
export function amended(c: Pick<DeploymentCall, "deployments" | "sent" | "refuse">, name: string) {
  const { name: _name, ...given } = c.sent.body as { readonly name?: string };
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
