/**
 * Works out the inputs from which `app-compose` would have written a file.
 *
 * This may be wrong for a file that somebody has changed. That does no harm, because a file matches a release only if
 * rendering these inputs gives the same compose file again, byte for byte.
 */
import { z } from "zod";
import { readJson } from "../../lib/readJson.ts";
import { type ClusterValues, listOptionalPorts } from "../../release/appCompose.ts";
import {
  type FurtherServices,
  furtherServicesSchema,
  machineService,
} from "../../release/furtherServices.ts";

export type AppComposeFields = Readonly<Record<string, unknown>>;

export type RecoveredInputs = {
  readonly nodeImage: string;
  /** The node's whole environment, and `NODE_MEMORY_LIMIT`. */
  readonly values: ClusterValues;
  /** The services beside the node, under their plain names. */
  readonly services: Readonly<Record<string, Service>>;
  /** The same as `--with` takes them; undefined if there are none, or they have another form. */
  readonly furtherServices: FurtherServices | undefined;
};

type Service = Readonly<Record<string, unknown>>;
type Rename = (name: string) => string;

const anyFields = z.record(z.string(), z.unknown());
const composeSchema = z.object({
  services: z.record(z.string(), anyFields),
  volumes: anyFields.default({}),
  configs: z.unknown().optional(),
});
const nodeSchema = z.object({
  image: z.string(),
  environment: z.record(z.string(), z.string()),
  mem_limit: z.number().optional(),
});

/** @returns null if the file has no node's service of the form that `app-compose` writes */
export function recoverInputs({ docker_compose_file }: AppComposeFields): RecoveredInputs | null {
  const compose = readJson(String(docker_compose_file), composeSchema);
  if (!compose.ok) return null;
  const { services: measured, volumes, configs } = compose.value;
  const [nodeName, nodeService] =
    Object.entries(measured).find(
      ([name, { environment }]) => Object(environment).MEASURED_SERVICE === name,
    ) ?? [];
  const node = nodeSchema.safeParse(nodeService).data;
  if (nodeName === undefined || node === undefined) return null;

  const suffix = nodeName.slice("node".length);
  const rename: Rename = (name) =>
    name.endsWith(suffix) ? name.slice(0, name.length - suffix.length) : name;
  const { [nodeName]: _, [`${machineService}${suffix}`]: machine, ...others } = measured;
  const variables = Object.entries(node.environment).map(([name, value]) => [
    name,
    value.replaceAll("$$", "$"),
  ]);
  const values = { ...Object.fromEntries(variables), NODE_MEMORY_LIMIT: `${node.mem_limit ?? ""}` };
  // The node's own ports come first. It makes no difference which service has published the others.
  const ports = z.array(z.unknown()).safeParse(Object(machine).ports).data ?? [];
  const furtherPorts = ports.slice(2 + listOptionalPorts(values).length);
  const services = Object.fromEntries(
    Object.entries(others).map(([name, service], index) => [
      rename(name),
      { ...withPlainNames(service, rename), ports: index === 0 ? furtherPorts : [] },
    ]),
  );
  const { data: _data, keys: _keys, ...furtherVolumes } = volumes;
  const furtherServices =
    Object.keys(services).length === 0
      ? undefined
      : furtherServicesSchema.safeParse({ services, volumes: furtherVolumes, configs }).data;
  return { nodeImage: node.image, values, services, furtherServices };
}

/** Undoes the changes that `withHashedServiceNames` and the shared network make to a service. */
function withPlainNames({ network_mode: _, ...service }: Service, rename: Rename): Service {
  const fields = Object.entries(service).map(([field, value]) => {
    if (field === "depends_on") return [field, renameDependencies(value, rename)];
    const isReference = ["pid", "ipc"].includes(field) && String(value).startsWith("service:");
    return [field, isReference ? rename(String(value)) : value];
  });
  return Object.fromEntries(fields);
}

function renameDependencies(needed: unknown, rename: Rename): unknown {
  if (Array.isArray(needed)) return needed.map((name) => rename(String(name)));
  const entries = Object.entries(Object(needed)).map(([name, how]) => [rename(name), how]);
  return Object.fromEntries(entries);
}
