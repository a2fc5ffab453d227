/**
 * Reads a compose file with services that are to run beside the node in every member's CVM.
 *
 * The services become part of the text that the compose hash covers, so they must not depend on anything outside it: no
 * variables, no files of this machine, and no images named by tag. Anything that a CVM would refuse only when it boots
 * is refused here.
 */
import { z } from "zod";
import { decodeText, readBytes } from "../../node/src/lib/textFile.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { describeIssues, findFieldProblems, listReferences } from "./composeFields.ts";
import { parseComposeYaml } from "./composeYaml.ts";
import { isByDigest } from "./records.ts";

const nodePorts = [8_080, 8_181];
export const guestAgentPort = 8_090;
const sharedPort = z
  .int()
  .min(1)
  .max(65_535)
  .refine((port) => !nodePorts.includes(port), "the node listens there; expected another");
const mount = z.union([
  z.string(),
  z.looseObject({ type: z.string(), source: z.string().optional() }),
]);
const serviceSchema = z.looseObject({
  image: z.string("expected name@sha256:…; a CVM builds nothing"),
  environment: z.union([z.array(z.string()), z.record(z.string(), z.unknown())]).optional(),
  depends_on: z.union([z.array(z.string()), z.record(z.string(), z.unknown())]).optional(),
  volumes: z.array(mount).optional(),
  ports: z.array(z.unknown()).optional(),
  /** Ports that every member can reach at the host name `<service name><slot>.cluster`. */
  "x-shared-ports": z.array(sharedPort).optional(),
});

export const furtherServicesSchema = z.strictObject({
  services: z.record(z.string(), serviceSchema, "expected services by their names"),
  volumes: z.record(z.string(), z.unknown()).optional(),
  configs: z
    .record(z.string(), z.strictObject({ content: z.string("expected the text itself") }))
    .optional(),
});

export type FurtherServices = z.infer<typeof furtherServicesSchema>;
export type FurtherService = z.infer<typeof serviceSchema>;

/** Matches the placeholder for the release's `connect` image. */
export const connectImage = /^\$\{CONNECT_IMAGE(?::?[-?][^}]*)?\}$/;
/** The service that owns the network namespace, and the volume to which the node writes its member's identity. */
export const machineService = "machine";
export const memberVolume = "member";

const reservedServices = ["node", machineService];
const reservedVolumes = ["data", "keys"];

const sharedNetworkReason = "all services share the machine's network; expected none";
const unmeasuredReason = "the compose hash would not cover it; expected the values themselves";
const refusedFields: Readonly<Record<string, string>> = {
  build: "a CVM builds nothing; expected only an image",
  env_file: unmeasuredReason,
  extends: unmeasuredReason,
  label_file: unmeasuredReason,
  secrets: "the file is public; expected passwords from `connect --own --secret`",
  profiles: "a CVM would never start it; expected none",
  volumes_from: "expected volumes by their names",
  dns: sharedNetworkReason,
  dns_opt: sharedNetworkReason,
  dns_search: sharedNetworkReason,
  expose: `${sharedNetworkReason}, or x-shared-ports`,
  external_links: sharedNetworkReason,
  extra_hosts: sharedNetworkReason,
  hostname: sharedNetworkReason,
  links: sharedNetworkReason,
  mac_address: sharedNetworkReason,
  network_mode: sharedNetworkReason,
  networks: sharedNetworkReason,
};

/** @throws UsageError with every problem */
export function readFurtherServices(file: string): FurtherServices {
  const refuse = (problems: readonly string[]) =>
    new UsageError(problems.map((problem) => `${file}: ${problem}`).join("\nerror: "));
  let content: unknown;
  try {
    content = withoutIgnoredFields(parseComposeYaml(decodeText(readBytes(file))));
  } catch (error) {
    throw refuse([describeError(error)]);
  }
  const parsed = furtherServicesSchema.safeParse(content);
  if (!parsed.success) throw refuse(describeIssues(parsed.error));
  const problems = findFileProblems(parsed.data);
  if (problems.length > 0) throw refuse(problems);
  const fieldProblems = findFieldProblems(parsed.data);
  if (fieldProblems.length > 0) throw refuse(fieldProblems);
  return parsed.data;
}

/** Drops the top-level `name`, `version` and `x-` fields. */
function withoutIgnoredFields(content: unknown): unknown {
  const topLevel = z.record(z.string(), z.unknown()).safeParse(content);
  if (!topLevel.success) throw new Error("expected a compose file in UTF-8, with services");
  const fields = Object.entries(topLevel.data);
  return Object.fromEntries(fields.filter(([name]) => !/^(?:x-.*|name|version)$/.test(name)));
}

function findFileProblems(file: FurtherServices): readonly string[] {
  const { services, volumes = {}, configs = {} } = file;
  const findReservedNames = (kind: string, reservedNames: readonly string[], input: object) =>
    reservedNames
      .filter((name) => name in input)
      .map((name) => `${kind}.${name}: reserved for the node; expected another name`);
  return [
    ...(Object.keys(services).length === 0 ? ["services: expected at least one"] : []),
    ...findReservedNames("services", reservedServices, services),
    ...findReservedNames("volumes", reservedVolumes, volumes),
    ...Object.entries(services).flatMap(([name, service]) =>
      findServiceProblems(service, file).map((problem) => `services.${name}.${problem}`),
    ),
    ...findPortConflicts(Object.values(services).flatMap(({ ports = [] }) => ports)),
    ...Object.values(services)
      .flatMap(({ container_name: name }) => name ?? [])
      .filter((name, index, names) => names.indexOf(name) < index)
      .map((name) => `container_name: ${name} is used twice; expected another for one of them`),
    ...Object.keys(services)
      .filter((name) => listNeeded(name, services).has(name))
      .map((name) => `services.${name}: it depends on itself, so Compose would start no service`),
    ...Object.keys(volumes)
      .filter((name) => Object(volumes[name]).external)
      .map((name) => `volumes.${name}.external: a new CVM has no volumes; expected none`),
    ...findValueProblems(volumes, "volumes"),
    ...findValueProblems(configs, "configs"),
  ];
}

function findServiceProblems(
  { image, ...service }: FurtherService,
  file: FurtherServices,
): readonly string[] {
  const { volumes = [], ports = [], post_start, pre_stop } = service;
  const isPinned = connectImage.test(image) || (isByDigest(image) && !image.includes("$"));
  const unset = [service, post_start, pre_stop].flat().flatMap(listUnset);
  const known = [...reservedServices, ...Object.keys(file.services)];
  return [
    ...(isPinned
      ? []
      : [`image: ${image} may change; expected name@sha256:…, as a push prints it`]),
    ...Object.entries(refusedFields).flatMap(([field, reason]) =>
      field in service ? [`${field}: ${reason}`] : [],
    ),
    ...unset.map((name) => `environment.${name}: the host would choose it; expected a value`),
    ...listReferences(service)
      .filter(([, name]) => !known.includes(name))
      .map(([field, name]) => `${field}: there is no service ${name}`),
    ...listConfigs(service)
      .filter((name) => !Object.hasOwn(file.configs ?? {}, name))
      .map((name) => `configs: ${name} is unknown; expected it among the file's configs`),
    ...nodePorts
      .filter((port) => ports.some((each) => hasPort(each, port)))
      .map((port) => `ports: ${port} is the node's, inside and outside; expected another`),
    ...volumes.flatMap((each) => findMountProblems(each, file)),
    ...Object.entries(service).flatMap(([field, value]) => findValueProblems(value, field)),
  ];
}

/** The services that must start before this one, directly or through others. */
function listNeeded(name: string, services: FurtherServices["services"]): ReadonlySet<string> {
  const listDirect = (one: string) => listReferences(services[one] ?? {}).map(([, other]) => other);
  // The set grows during the loop.
  const needed = new Set(listDirect(name));
  for (const one of needed) for (const other of listDirect(one)) needed.add(other);
  return needed;
}

/** The variables that a service, or one of its hooks, names without a value. */
function listUnset(owner: unknown): readonly string[] {
  const environment = Object(Object(owner).environment);
  return Array.isArray(environment)
    ? environment.map(String).filter((entry) => !entry.includes("="))
    : Object.keys(environment).filter((name) => environment[name] === null);
}

/** One container publishes the ports of all services, and the node cannot start without it. */
function findPortConflicts(entries: readonly unknown[]): readonly string[] {
  // Compose drops a repeated entry. An entry without a published port gets a free one.
  const published = [...new Set(entries.map(toShortSyntax))]
    .filter((entry) => /\d:\d[^:]*$/.test(entry))
    .map((entry) => entry.replace(/:[\d-]+(?=\/|$)/, ""));
  return published.flatMap((port, index) => {
    if (hasPort(port, guestAgentPort))
      return [`ports: ${guestAgentPort} belongs to dstack's guest agent; expected another`];
    const isTaken = published.indexOf(port) < index && !port.includes("-");
    return isTaken ? [`ports: ${port} is published twice; expected another for one of them`] : [];
  });
}

function toShortSyntax(entry: unknown): string {
  const { published, target, protocol = "tcp" } = Object(entry) as Record<string, unknown>;
  const shortSyntax = typeof entry === "object" ? `${published}:${target}/${protocol}` : `${entry}`;
  return shortSyntax.replace(/\/tcp$/, "");
}

function listConfigs({ configs }: Readonly<Record<string, unknown>>): readonly string[] {
  return Array.isArray(configs) ? configs.map((each) => String(Object(each).source ?? each)) : [];
}

/** Whether an entry of `ports`, in short or long syntax, has that TCP port as its published or its target port. */
export function hasPort(entry: unknown, port: number): boolean {
  const [sides = "", kind = "tcp"] = toShortSyntax(entry).split("/");
  const ranges = sides.split(":").slice(-2);
  return ranges.some((range) => {
    const [first, last = first] = range.split("-");
    return kind === "tcp" && Number(first) <= port && port <= Number(last);
  });
}

function findMountProblems(
  input: z.infer<typeof mount>,
  { volumes = {} }: FurtherServices,
): readonly string[] {
  const source = typeof input === "string" ? /^([^:]+):/.exec(input)?.[1] : input.source;
  if (
    source === undefined ||
    source.startsWith("/") ||
    source === memberVolume ||
    source in volumes
  )
    return [];
  return /^[.~]/.test(source)
    ? [`volumes: ${source} is not in a CVM; expected it in the image, or in configs`]
    : [`volumes: ${source} is unknown; expected it among the file's volumes`];
}

function findValueProblems(value: unknown, path: string): readonly string[] {
  if (typeof value === "object" && value !== null) {
    return Object.entries(value).flatMap(([name, child]) =>
      findValueProblems(child, `${path}.${name}`),
    );
  }
  if (typeof value === "number" && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER)) {
    return [`${path}: this number would be rounded; expected it in quotes`];
  }
  const hasVariable = typeof value === "string" && value.replaceAll("$$", "").includes("$");
  return hasVariable
    ? [`${path}: the host would fill in its variable; expected the value itself, and $$ for a $`]
    : [];
}
