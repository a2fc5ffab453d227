/**
 * The name under which the replicas of a deployment with `login` use the store. Like a CVM's, it has an app ID that
 * stays the same, and a hash of everything that decides which code runs. The contract grants roles to both together.
 *
 * dstack hashes JSON, and its app IDs are such hashes or contracts' addresses. The prefixes here are not JSON, so nobody
 * can choose a deployment that has a CVM's name, or the reverse.
 */
import { hash } from "node:crypto";
import { sortedJson } from "../../services/typedCall.ts";
import { templateSchema } from "./spec.ts";
import type { Deployment } from "./tables.ts";

/**
 * Roles are granted to these names, so no release may compute them differently.
 *
 * @returns `APP_ID/COMPOSE_HASH`; null without `login`, and while the image's tag is not resolved
 */
export function computeWorkloadName({
  name,
  spec,
  image,
}: Pick<Deployment, "name" | "spec" | "image">): string | null {
  // Requests cannot have both a login and volumes, but a restored row is not checked like a request.
  if (spec.login !== true || image === null || spec.volumes?.length) return null;
  const appId = hash("sha256", `dstack-cluster/deployment/app/v1\n${name}`).slice(0, 40);
  const template = sortedJson({ ...templateSchema.parse(spec), image });
  return `${appId}/${hash("sha256", `dstack-cluster/deployment/template/v1\n${template}`)}`;
}
