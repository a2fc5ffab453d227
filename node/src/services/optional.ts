/**
 * Loads the built-in services that are not part of the core. No other module of the core imports them. The core image
 * has `noOptional.ts` in place of this file, and so contains none of their modules.
 */
import type { Alias } from "../framework/alias.ts";
import type { AnyService } from "../framework/anyService.ts";
import type { BuiltInName } from "./catalog.ts";
import type { ExternalSystems } from "./externalSystems.ts";

export type ServiceLoader = {
  load(external: ExternalSystems, disabled: readonly string[]): Promise<AnyService>;
  importAliases?(): Promise<{ readonly aliases: readonly Alias[] }>;
};

export type OptionalServices = {
  readonly loaders: Readonly<Record<string, ServiceLoader>>;
  /** `DATABASE_URL` turns the mirror on, so it has no name in the catalog. */
  loadMirror?(databaseUrl: string): Promise<AnyService>;
};

const loaders: Partial<Record<BuiltInName, ServiceLoader>> = {
  flags: { load: async () => (await import("./flags/index.ts")).flags },
  events: {
    async load(_, disabled) {
      (await import("./events/handlers.ts")).keepEventsFor(disabled);
      return (await import("./events/index.ts")).events;
    },
    importAliases: () => import("./events/aliases.ts"),
  },
  workers: {
    load: async () => (await import("../optional/workers/index.ts")).workers,
    importAliases: () => import("../optional/workers/aliases.ts"),
  },
  jobs: {
    load: async () => (await import("../optional/jobs/index.ts")).jobs,
    importAliases: () => import("../optional/jobs/aliases.ts"),
  },
  content: {
    async load({ ipfsApiUrl }) {
      const { content, createContentService } = await import("../optional/content/index.ts");
      return ipfsApiUrl === null ? content : createContentService(ipfsApiUrl);
    },
  },
  deployments: {
    async load({ dockerSocket, frontPorts, capacity, capacityMemoryMb: memoryMb }) {
      const { deployments, createDeploymentsService } = await import(
        "../optional/deployments/index.ts"
      );
      if (dockerSocket === null && frontPorts === null) return deployments;
      const machine = { socket: dockerSocket, isSealed: capacity === "sealed", memoryMb };
      return createDeploymentsService(machine, frontPorts);
    },
  },
  governance: {
    load: async () => (await import("../optional/governance/index.ts")).governance,
    importAliases: () => import("../optional/governance/aliases.ts"),
  },
  reputation: {
    load: async ({ reputationBook }) =>
      (await import("../optional/reputation/index.ts")).createReputationService(reputationBook),
  },
  privacy: {
    load: async () => (await import("../optional/privacy/index.ts")).createPrivacyService(),
    importAliases: () => import("../optional/privacy/aliases.ts"),
  },
  benchmark: {
    load: async () => (await import("../optional/benchmark/index.ts")).benchmark,
    importAliases: () => import("../optional/benchmark/aliases.ts"),
  },
};

export const optional: OptionalServices = {
  loaders,
  loadMirror: async (databaseUrl) =>
    (await import("../optional/mirror/index.ts")).createMirrorService(databaseUrl),
};
