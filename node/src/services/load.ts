/** The built-in services. To add one, create its folder, and add it here. A node imports only those that it runs. */
import type { AnyService } from "../framework/anyService.ts";
import { service, table, z } from "../framework/service.ts";
import { serviceKey } from "../framework/tables.ts";
import type { ReputationBook } from "./reputation/index.ts";

// biome-ignore lint/performance/noBarrelFile: the rest of the node imports only this file of the services
export { aliases } from "./aliases.ts";
export { createLegacyIncrementReader as formerIncrementAt } from "./counter/legacyIncrements.ts";
export { summaries } from "./summaries.ts";

/** Systems outside the cluster; null if there is none. */
export type ExternalSystems = {
  /** PostgreSQL, for a copy of events and jobs. */
  readonly databaseUrl: string | null;
  /** A Kubo node that stores this member's files. */
  readonly ipfsApiUrl: string | null;
  /** The container engine on which this member runs deployments. */
  readonly dockerSocket: string | null;
  /** How that engine's capacity is published: only members can read `sealed`. */
  readonly capacity: "open" | "sealed";
  /** The memory that it lends to deployments; null for most of the machine's. */
  readonly capacityMemoryMb: number | null;
  /** Ports at which this member may listen in front of deployments. */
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
  /** Services without which it does nothing. */
  readonly needs?: readonly string[];
  /** Whether clients may write its keys. Those of the others stay guarded while they are switched off. */
  readonly isOpen?: true;
  load(external: ExternalSystems): Promise<AnyService>;
};

const builtIn: Readonly<Record<string, BuiltIn>> = {
  counter: { isOpen: true, load: async () => (await import("./counter/index.ts")).counter },
  flags: { isOpen: true, load: async () => (await import("./flags/index.ts")).flags },
  events: { load: async () => (await import("./events/index.ts")).events },
  workers: { needs: ["events"], load: async () => (await import("./workers/index.ts")).workers },
  jobs: { needs: ["workers"], load: async () => (await import("./jobs/index.ts")).jobs },
  content: {
    async load({ ipfsApiUrl }) {
      const { content, contentIn } = await import("./content/index.ts");
      return ipfsApiUrl === null ? content : contentIn(ipfsApiUrl);
    },
  },
  deployments: {
    async load({ dockerSocket, frontPorts, capacity, capacityMemoryMb: memoryMb }) {
      const { deployments, deploymentsOn } = await import("./deployments/index.ts");
      if (dockerSocket === null && frontPorts === null) return deployments;
      const own = { socket: dockerSocket, isSealed: capacity === "sealed", memoryMb };
      return deploymentsOn(own, frontPorts);
    },
  },
  governance: {
    needs: ["events"],
    load: async () => (await import("./governance/index.ts")).governance,
  },
  reputation: {
    needs: ["workers"],
    load: async ({ reputationBook }) =>
      (await import("./reputation/index.ts")).reputationTo(reputationBook),
  },
  privacy: { load: async () => (await import("./privacy/index.ts")).obliviousRequests() },
  benchmark: { load: async () => (await import("./benchmark/index.ts")).benchmark },
};

/** Why these services cannot be switched off; null if they can. */
export function validateDisabledServices(
  off: readonly string[],
  external: ExternalSystems,
): string | null {
  const unknown = off.find((name) => !Object.hasOwn(builtIn, name));
  if (unknown !== undefined) {
    return `expected some of ${Object.keys(builtIn).join(", ")}, got ${JSON.stringify(unknown)}`;
  }
  if (external.databaseUrl !== null && off.includes("events")) {
    return "the mirror needs events: expected DATABASE_URL to be unset as well";
  }
  const lacking = Object.entries(builtIn).flatMap(([name, { needs = [] }]) =>
    needs.flatMap((need) =>
      off.includes(need) && !off.includes(name) ? `${name} needs ${need}` : [],
    ),
  );
  return lacking.length === 0 ? null : `${lacking.join(", ")}: expected both to be off, or neither`;
}

/** @param off names that `validateDisabledServices` accepts */
export async function loadBuiltIn(
  external: ExternalSystems,
  off: readonly string[] = [],
): Promise<readonly AnyService[]> {
  const services: AnyService[] = [];
  // One after the other, so that their handlers of events have the same order at every start.
  for (const [name, { load }] of Object.entries(builtIn)) {
    if (!off.includes(name)) services.push(await load(external));
  }
  if (external.databaseUrl !== null) {
    services.push((await import("./mirror/index.ts")).mirrorIn(external.databaseUrl));
  }
  if (off.length === 0) return services;
  if (!off.includes("events")) (await import("./events/handlers.ts")).keepEventsFor(off);
  return [
    ...services,
    createDisabledKeysGuard(off.filter((name) => builtIn[name]?.isOpen !== true)),
  ];
}

/** A service without calls, which only keeps clients from writing the keys of the absent ones. */
function createDisabledKeysGuard(off: readonly string[]): AnyService {
  // Several services share the nonces of signed calls.
  const tables = [...off, "nonces"].map((name) => {
    return [name, table(z.unknown(), { key: serviceKey(name), guarded: true })] as const;
  });
  return service("switched-off", Object.fromEntries(tables));
}
