/**
 * The names of the built-in services, and which of them a configuration turns on. Every image knows all names, because
 * it has to guard the stored keys of the services that it lacks.
 */
import type { ExternalSystems } from "./externalSystems.ts";

type CatalogEntry = {
  /** The services that this service depends on, even indirectly. */
  readonly dependencies?: readonly string[];
  /**
   * Whether clients may write the service's keys. The keys of all other services stay guarded even while those services
   * are disabled.
   */
  readonly isClientWritable?: true;
};

/** In the order in which they are loaded. */
const catalog = {
  counter: { isClientWritable: true },
  flags: { isClientWritable: true },
  events: {},
  workers: { dependencies: ["events"] },
  jobs: { dependencies: ["workers", "events"] },
  content: {},
  deployments: {},
  governance: { dependencies: ["events"] },
  reputation: { dependencies: ["workers", "events"] },
  privacy: {},
  benchmark: {},
} satisfies Record<string, CatalogEntry>;

const entries: ReadonlyMap<string, CatalogEntry> = new Map(Object.entries(catalog));

export type BuiltInName = keyof typeof catalog;

export const builtInNames: readonly string[] = [...entries.keys()];

/** The built-in services of the core image. */
export const coreNames: readonly string[] = ["counter"];

export type ServiceSelection = {
  /** The built-in services to run; null for all that the image has. */
  readonly servicesOn: readonly string[] | null;
  readonly servicesOff: readonly string[];
};

export function listDependencies(name: string): readonly string[] {
  return entries.get(name)?.dependencies ?? [];
}

export function isClientWritable(name: string): boolean {
  return entries.get(name)?.isClientWritable === true;
}

/** @param available the built-in services of the image */
export function listDisabled(
  { servicesOn, servicesOff }: ServiceSelection,
  available: readonly string[],
): readonly string[] {
  const requested = servicesOn ?? available;
  return builtInNames.filter((name) => !requested.includes(name) || servicesOff.includes(name));
}

/**
 * @param available the built-in services of the image
 * @returns why a node cannot run this selection, beginning with the variable to change; null if it can
 */
export function findSelectionProblem(
  selection: ServiceSelection,
  external: ExternalSystems,
  available: readonly string[],
): string | null {
  return (
    findNameProblem(selection) ??
    findUnavailableService(selection, external, available) ??
    findUnmetDependency(selection, external, listDisabled(selection, available))
  );
}

function findNameProblem({ servicesOn, servicesOff }: ServiceSelection): string | null {
  const lists = { SERVICES_ON: servicesOn ?? [], SERVICES_OFF: servicesOff };
  for (const [variable, names] of Object.entries(lists)) {
    const unknownName = names.find((name) => !entries.has(name));
    if (unknownName === undefined) continue;
    return `${variable}: expected some of ${builtInNames.join(", ")}, got ${JSON.stringify(unknownName)}`;
  }
  const inBoth = servicesOff.filter((name) => servicesOn?.includes(name));
  if (inBoth.length === 0) return null;
  return `SERVICES_ON: SERVICES_OFF also names ${inBoth.join(", ")}; expected each service in only one of them`;
}

function findUnavailableService(
  { servicesOn }: ServiceSelection,
  external: ExternalSystems,
  available: readonly string[],
): string | null {
  const requests: readonly (readonly [variable: string, service: string, value: unknown])[] = [
    ...(servicesOn ?? []).map((name) => ["SERVICES_ON", name, name] as const),
    ["DATABASE_URL", "events", external.databaseUrl],
    ["IPFS_API_URL", "content", external.ipfsApiUrl],
    ["DOCKER_SOCKET", "deployments", external.dockerSocket],
    ["FRONT_PORTS", "deployments", external.frontPorts],
    ["REPUTATION_BOOK", "reputation", external.reputationBook],
  ];
  const unmet = requests.find(([, name, value]) => value !== null && !available.includes(name));
  if (unmet === undefined) return null;
  const [variable, name] = unmet;
  return `${variable}: asks for the service ${name}, but the core image has only ${available.join(", ")}; remove it, or use the node image`;
}

function findUnmetDependency(
  { servicesOn }: ServiceSelection,
  { databaseUrl }: ExternalSystems,
  disabled: readonly string[],
): string | null {
  const variable = servicesOn === null ? "SERVICES_OFF" : "SERVICES_ON";
  if (databaseUrl !== null && disabled.includes("events")) {
    return `${variable}: the mirror needs events: expected events to be on, or DATABASE_URL to be unset`;
  }
  const unmet = [...entries]
    .filter(([name]) => !disabled.includes(name))
    .flatMap(([name, { dependencies = [] }]) =>
      dependencies
        .filter((dependency) => disabled.includes(dependency))
        .map((dependency) => `${name} needs ${dependency}`),
    );
  if (unmet.length === 0) return null;
  const state = servicesOn === null ? "off" : "on";
  return `${variable}: ${unmet.join(", ")}: expected both to be ${state}, or neither`;
}
