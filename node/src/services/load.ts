/** The built-in services. To add one, create its folder, and add it here. A node imports only those that it runs. */
import type { AnyService } from "../framework/anyService.ts";
import { service, table, z } from "../framework/service.ts";
import { serviceKey } from "../framework/tables.ts";
import { type EarlierRelease, identifyRelease, readEarlierFormats } from "./earlierFormats.ts";
import type { ReputationBook } from "./reputation/index.ts";

// biome-ignore lint/performance/noBarrelFile: the rest of the node imports only this file of the services
export { aliases } from "./aliases.ts";
export { createLegacyIncrementReader as formerIncrementAt } from "./counter/legacyIncrements.ts";
export { replaceableRoutes } from "./replaceableRoutes.ts";
export { summaries } from "./summaries.ts";

/** Systems outside the cluster. Each is null if it is not configured. */
export type ExternalSystems = {
  /** PostgreSQL, for a copy of events and jobs. */
  readonly databaseUrl: string | null;
  /** A Kubo node that stores this member's files. */
  readonly ipfsApiUrl: string | null;
  /** The container engine on which this member runs deployments. */
  readonly dockerSocket: string | null;
  /** How the engine's capacity is published. With `sealed`, only members can read it. */
  readonly capacity: "open" | "sealed";
  /** The memory that this member offers to deployments; null for most of the machine's memory. */
  readonly capacityMemoryMb: number | null;
  /** The range of ports on which this member may load-balance deployments. */
  readonly frontPorts: { readonly first: number; readonly last: number } | null;
  /** A contract that stores workers' reputations. */
  readonly reputationBook: ReputationBook | null;
};

export const noExternalSystems: ExternalSystems = {
  databaseUrl: null,
  ipfsApiUrl: null,
  reputationBook: null,
  dockerSocket: null,
  capacity: "open",
  capacityMemoryMb: null,
  frontPorts: null,
};

type BuiltIn = {
  /** The services that this service depends on. */
  readonly dependencies?: readonly string[];
  /**
   * Whether clients may write the service's keys. The keys of all other services stay guarded even while those services
   * are disabled.
   */
  readonly isClientWritable?: true;
  load(external: ExternalSystems): Promise<AnyService>;
};

const builtIn: Readonly<Record<string, BuiltIn>> = {
  counter: {
    isClientWritable: true,
    load: async () => (await import("./counter/index.ts")).counter,
  },
  flags: { isClientWritable: true, load: async () => (await import("./flags/index.ts")).flags },
  events: { load: async () => (await import("./events/index.ts")).events },
  workers: {
    dependencies: ["events"],
    load: async () => (await import("./workers/index.ts")).workers,
  },
  jobs: { dependencies: ["workers"], load: async () => (await import("./jobs/index.ts")).jobs },
  content: {
    async load({ ipfsApiUrl }) {
      const { content, createContentService } = await import("./content/index.ts");
      return ipfsApiUrl === null ? content : createContentService(ipfsApiUrl);
    },
  },
  deployments: {
    async load({ dockerSocket, frontPorts, capacity, capacityMemoryMb: memoryMb }) {
      const { deployments, createDeploymentsService } = await import("./deployments/index.ts");
      if (dockerSocket === null && frontPorts === null) return deployments;
      const machine = { socket: dockerSocket, isSealed: capacity === "sealed", memoryMb };
      return createDeploymentsService(machine, frontPorts);
    },
  },
  governance: {
    dependencies: ["events"],
    load: async () => (await import("./governance/index.ts")).governance,
  },
  reputation: {
    dependencies: ["workers"],
    load: async ({ reputationBook }) =>
      (await import("./reputation/index.ts")).createReputationService(reputationBook),
  },
  privacy: { load: async () => (await import("./privacy/index.ts")).createPrivacyService() },
  benchmark: { load: async () => (await import("./benchmark/index.ts")).benchmark },
};

/** Why these services cannot be switched off; null if they can. */
export function validateDisabledServices(
  disabled: readonly string[],
  external: ExternalSystems,
): string | null {
  const unknownName = disabled.find((name) => !Object.hasOwn(builtIn, name));
  if (unknownName !== undefined) {
    return `expected some of ${Object.keys(builtIn).join(", ")}, got ${JSON.stringify(unknownName)}`;
  }
  if (external.databaseUrl !== null && disabled.includes("events")) {
    return "the mirror needs events: expected DATABASE_URL to be unset as well";
  }
  const unmetDependencies = Object.entries(builtIn).flatMap(([name, { dependencies = [] }]) =>
    dependencies.flatMap((dependency) =>
      disabled.includes(dependency) && !disabled.includes(name)
        ? `${name} needs ${dependency}`
        : [],
    ),
  );
  return unmetDependencies.length === 0
    ? null
    : `${unmetDependencies.join(", ")}: expected both to be off, or neither`;
}

const builtInServices = new WeakSet<AnyService>();

/** What members of 0.1.0 and 0.2.0 can read. That is not known for users' services, which may replace built-in ones. */
export function createEarlierFormats(services: readonly AnyService[]) {
  const names = services.filter((each) => builtInServices.has(each)).map(({ name }) => name);
  const read = (release: EarlierRelease) =>
    readEarlierFormats(release).filter((format) => names.includes(format.service));
  return {
    identify: async (fetchError: Parameters<typeof identifyRelease>[0]) =>
      read(await identifyRelease(fetchError)),
    readLast: () => read("0.2.0"),
  };
}

/** @param disabled names that `validateDisabledServices` accepts */
export async function loadBuiltIn(
  external: ExternalSystems,
  disabled: readonly string[] = [],
): Promise<readonly AnyService[]> {
  const services: AnyService[] = [];
  // Load sequentially, so that the services' event handlers are registered in the same order at every start.
  for (const [name, { load }] of Object.entries(builtIn)) {
    if (!disabled.includes(name)) services.push(await load(external));
  }
  for (const loaded of services) builtInServices.add(loaded);
  if (external.databaseUrl !== null) {
    services.push((await import("./mirror/index.ts")).createMirrorService(external.databaseUrl));
  }
  if (disabled.length === 0) return services;
  if (!disabled.includes("events")) (await import("./events/handlers.ts")).keepEventsFor(disabled);
  return [
    ...services,
    createDisabledKeysGuard(disabled.filter((name) => builtIn[name]?.isClientWritable !== true)),
  ];
}

/** Creates a service without calls. Its only purpose is to stop clients from writing the keys of disabled services. */
function createDisabledKeysGuard(disabled: readonly string[]): AnyService {
  // Several services share the nonces of signed calls.
  const tables = [...disabled, "nonces"].map((name) => {
    return [name, table(z.unknown(), { key: serviceKey(name), guarded: true })] as const;
  });
  return service("switched-off", Object.fromEntries(tables));
}
