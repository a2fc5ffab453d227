/**
 * Adds a hash of the whole compose file to the name of each of its services.
 *
 * Docker starts before `docker compose up`, and restarts the containers that ran when the power was cut. A host that
 * installs a new file and blocks the pull of its images could so keep old containers running under the new compose
 * hash. But dstack first deletes the containers of services that the file no longer has. With these names, that is
 * every container of any other file. Volumes belong to the project, not to a service, so they are kept.
 *
 * @see dstack: `remove-orphans` in dstack-prepare.sh
 */
import { createHash } from "node:crypto";
import { parse } from "yaml";
import { z } from "zod";
import { UsageError } from "../lib/command.ts";

const composeSchema = z.looseObject({
  services: z.record(z.string(), z.record(z.string(), z.unknown())),
});
type Service = Readonly<Record<string, unknown>>;
type Rename = (name: string) => string;

const hashDigits = 16;
/** The fields whose value may be `service:NAME`. */
const namespaceFields = ["network_mode", "pid", "ipc"];

/** False for the templates of 0.2.0 and earlier. Their files must stay as they are, because their hashes are allowed. */
export function hasMeasuredService(composeFile: string): boolean {
  return /^ +MEASURED_SERVICE: ""$/m.test(composeFile);
}

/**
 * @returns JSON, which is YAML too, and which a node can read without a YAML parser
 * @throws UsageError if a service would lose a volume when its name changes
 */
export function withHashedServiceNames(composeFile: string): string {
  const { services, ...others } = composeSchema.parse(parse(composeFile));
  const hash = createHash("sha256").update(composeFile).digest("hex").slice(0, hashDigits);
  const rename: Rename = (name) => `${name}-${hash}`;
  const renamed = Object.entries(services).map(([name, service]) => {
    requireNamedVolumes(name, service);
    const { environment } = service;
    const ownName =
      name === "node"
        ? { environment: { ...Object(environment), MEASURED_SERVICE: rename(name) } }
        : {};
    const changes = { ...renameReferences(service, rename), ...listHostNames(name, services) };
    return [rename(name), { ...service, ...changes, ...ownName }];
  });
  return `${JSON.stringify({ services: Object.fromEntries(renamed), ...others }, null, 2)}\n`;
}

function renameReferences(service: Service, rename: Rename): Service {
  const namespaces = namespaceFields.flatMap((field) => {
    const [, owner] = /^service:(.+)$/.exec(String(service[field])) ?? [];
    return owner === undefined ? [] : [[field, `service:${rename(owner)}`]];
  });
  const { depends_on: needed } = service;
  if (needed === undefined) return Object.fromEntries(namespaces);
  const depends_on = Array.isArray(needed)
    ? needed.map(rename)
    : Object.fromEntries(Object.entries(Object(needed)).map(([name, how]) => [rename(name), how]));
  return { ...Object.fromEntries(namespaces), depends_on };
}

/**
 * Makes the plain names resolve. The owner of a network namespace gets its name as an alias. The services that share
 * the namespace also share its /etc/hosts, where their names lead to the loopback.
 */
function listHostNames(owner: string, services: Readonly<Record<string, Service>>): Service {
  if ("network_mode" in (services[owner] ?? {})) return {};
  const extra_hosts = Object.entries(services)
    .filter(([, { network_mode }]) => network_mode === `service:${owner}`)
    .map(([name]) => `${name}:127.0.0.1`);
  const networks = { default: { aliases: [owner] } };
  return extra_hosts.length === 0 ? { networks } : { networks, extra_hosts };
}

/** Compose passes a volume without a name on to the next container only if the service keeps its name. */
function requireNamedVolumes(name: string, { volumes }: Service): void {
  for (const mount of Array.isArray(volumes) ? volumes : []) {
    const { type, source, target = mount } = Object(mount) as Service;
    const isAnonymous =
      typeof mount === "string" ? !mount.includes(":") : type === "volume" && source === undefined;
    if (!isAnonymous) continue;
    throw new UsageError(
      `services.${name}.volumes: every upgrade would empty ${target}; expected a volume with a name, or tmpfs`,
    );
  }
}
