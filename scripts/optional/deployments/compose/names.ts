/**
 * Chooses the deployment of each Compose service, so that projects stay apart.
 *
 * A service's deployment is named PROJECT-SERVICE. For JSON it has the service's own name while that is free, because
 * scripts written for earlier releases expect that. Those releases did not record the project. So a deployment without
 * one may be this service's or somebody else's, and where a wrong guess could cost data, the user has to decide.
 */
import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { deploymentName, type Project } from "../../../../node/src/optional/deployments/spec.ts";
import type { Holder } from "./holders.ts";
import type { SpecInput } from "./service.ts";

export type NamingOptions = {
  readonly holders: readonly Holder[];
  /** Whether the project came as JSON. */
  readonly prefersServiceName: boolean;
  /** `--adopt` or `--no-adopt`. */
  readonly adopt?: boolean | undefined;
};

export type Choice =
  { readonly name: string; readonly note?: string } | { readonly problem: string };

export function chooseName(service: string, settings: SpecInput, options: NamingOptions): Choice {
  const { holders, prefersServiceName, adopt } = options;
  const { project } = settings;
  const findHolder = (name: string) => holders.find((holder) => holder.name === name);
  const namesake = findHolder(service);
  if (project === undefined) {
    if (!namesake?.project) return { name: service };
    return { problem: `${service} belongs to ${describe(namesake)}. Give the file a \`name\`` };
  }
  const own = holders.find((holder) => isDeepStrictEqual(holder.project, project));
  if (own !== undefined) return { name: own.name };
  const fullName = joinNames(project);
  if (namesake?.project === null && adopt !== false) {
    const isAlike = resembles(namesake, settings);
    const hasData = namesake.volumes.length > 0 || Boolean(namesake.spec?.sealedEnv);
    if (adopt === true || (prefersServiceName && (isAlike || !hasData))) {
      const note = `${service} had no project. It now belongs to ${project.name}, with its volumes and secrets.`;
      return { name: service, note };
    }
    if (prefersServiceName || isAlike) {
      return {
        problem:
          `${service} exists, and it is not known from which project. Pass --adopt to update it, with its ` +
          `volumes and secrets, or --no-adopt to run ${fullName} beside it`,
      };
    }
  }
  const isUsable = namesake === undefined && deploymentName.safeParse(service).success;
  if (prefersServiceName && isUsable) return { name: service };
  const other = findHolder(fullName);
  if (other !== undefined) {
    const advice =
      other.project?.name === project.name
        ? `Rename the service ${service}`
        : "Remove it with its volumes, or set COMPOSE_PROJECT_NAME";
    return { problem: `${fullName} belongs to ${describe(other)}. ${advice}` };
  }
  if (!prefersServiceName || namesake === undefined) return { name: fullName };
  return {
    name: fullName,
    note: `${service} belongs to ${describe(namesake)}, so this one is ${fullName}.`,
  };
}

function describe({ project }: Holder): string {
  return project === null ? "no project" : `the service ${project.service} of ${project.name}`;
}

/** Whether an earlier release may have made the holder from this service. */
function resembles({ spec, volumes }: Holder, settings: SpecInput): boolean {
  if (spec === null) return (settings.volumes ?? []).some(({ name }) => volumes.includes(name));
  const repository = (image: string) => image.replace(/(:[^/:@]+)?(@.*)?$/, "");
  // Unlike a Compose file, `run IMAGE` grants no capabilities by default.
  const isFromCompose = spec.capabilities.length > 0 || settings.capabilities?.length === 0;
  return isFromCompose && repository(spec.image) === repository(settings.image);
}

/** Compose allows names that deployments cannot have. A name that has to be cut ends with a hash of the whole. */
export function joinNames({ name, service }: Project): string {
  const joined = `${name}-${service}`
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, "-")
    .replace(/^(?![a-z])/, "p");
  if (deploymentName.safeParse(joined).success) return joined;
  return `${joined.slice(0, 33)}-${hash("sha256", `${name}/${service}`).slice(0, 6)}`;
}
