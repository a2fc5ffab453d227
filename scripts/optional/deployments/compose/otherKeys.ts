/** Decides about the keys of a Compose file that the schema does not read: each is passed over, or refused. */

export type OtherKey = {
  /** null for a key outside of `services`. */
  readonly service: string | null;
  /** Its path below the service, or below the top of the file. */
  readonly key: string;
  /** The cause and what to do; null if the key is passed over. */
  readonly refusal: string | null;
};

/** Keys that do not change what a replica does. Paths leave out list indexes, and the names that the file chooses. */
const passedOver = new Set([
  "version",
  "networks.attachable",
  "networks.driver",
  "networks.driver_opts",
  "networks.ipam",
  "networks.labels",
  "volumes.labels",
  "configs.labels",
  "secrets.labels",
  "services.annotations",
  "services.attach",
  "services.configs.gid",
  "services.configs.uid",
  "services.cpu_shares",
  "services.deploy.endpoint_mode",
  "services.deploy.labels",
  "services.deploy.resources.reservations.cpus",
  "services.deploy.resources.reservations.memory",
  "services.deploy.restart_policy.delay",
  "services.deploy.restart_policy.window",
  "services.deploy.rollback_config",
  "services.deploy.update_config",
  "services.develop",
  "services.healthcheck.start_interval",
  "services.labels",
  "services.logging",
  "services.mem_reservation",
  "services.networks.priority",
  "services.ports.app_protocol",
  "services.ports.name",
  "services.profiles",
  "services.pull_policy",
  "services.secrets.gid",
  "services.secrets.uid",
  "services.volumes.bind.selinux",
  "services.volumes.consistency",
  "services.volumes.tmpfs",
]);

export const needsPrivileges =
  "it needs privileges on the member's machine, which no replica gets. Remove it, or run this service elsewhere";
const fixedAddress = "a replica has no fixed address. Remove it, and use the service's name";
const outsideTheFile = "members cannot read it. Give it a `file` or an `environment` variable";

const refusals: Readonly<Record<string, string>> = {
  "services.cgroup": needsPrivileges,
  "services.deploy.resources.reservations.devices": needsPrivileges,
  "services.device_cgroup_rules": needsPrivileges,
  "services.devices": needsPrivileges,
  "services.gpus": needsPrivileges,
  "services.ipc": needsPrivileges,
  "services.pid": needsPrivileges,
  "services.privileged": needsPrivileges,
  "services.runtime": needsPrivileges,
  "services.sysctls": needsPrivileges,
  "services.userns_mode": needsPrivileges,
  "services.uts": needsPrivileges,
  "services.networks.ipv4_address": fixedAddress,
  "services.networks.ipv6_address": fixedAddress,
  "services.deploy.placement":
    "members have no labels to choose by. Remove it, and use the setting `constraints.members`",
  "services.volumes_from":
    "services may run on different members, so they cannot share folders. Give each its own volume",
  "networks.external": "a project cannot join a network outside of it. Remove `external`",
  "volumes.external":
    "members do not have this machine's volumes. Remove `external` to begin with an empty one",
  "volumes.driver_opts": "a volume is always a folder on a member's disk. Remove the options",
  "configs.external": outsideTheFile,
  "secrets.external": outsideTheFile,
};

/**
 * @param content the file as Compose printed it
 * @param parsed what the schema kept of it
 */
export function findOtherKeys(content: unknown, parsed: unknown): readonly OtherKey[] {
  return [...findDroppedPaths(content, parsed, [])].map((path) => {
    const [section = "", name = null, ...rest] = path;
    const isByName = rest[0] === "networks" || rest[0] === "depends_on";
    const inner = rest.filter((part, index) => !/^\d+$/.test(part) && !(isByName && index === 1));
    const pattern = [section, ...inner].join(".");
    const isOfService = section === "services";
    return {
      service: isOfService ? name : null,
      key: (isOfService ? inner : path).join("."),
      refusal: passedOver.has(pattern)
        ? null
        : (refusals[pattern] ?? "members cannot apply it. Remove it if the service works without"),
    };
  });
}

function* findDroppedPaths(
  content: unknown,
  parsed: unknown,
  path: readonly string[],
): Generator<readonly string[]> {
  if (!(content instanceof Object && parsed instanceof Object)) return;
  const kept = new Map(Object.entries(parsed));
  for (const [key, value] of Object.entries(content)) {
    if (kept.has(key)) yield* findDroppedPaths(value, kept.get(key), [...path, key]);
    else if (!key.startsWith("x-") && !asksForNothing(value)) yield [...path, key];
  }
}

/** Such as `privileged: false`, or the empty objects that Compose adds. */
function asksForNothing(value: unknown): boolean {
  return value instanceof Object
    ? Object.keys(value).length === 0
    : value === null || value === false;
}
