import { resolve } from "node:path";
import {
  chainGraceMsAdvised,
  chainGraceMsDefault,
  chainGraceMsMax,
} from "../../node/src/runtime/contract/chainGrace.ts";
import { nodeName } from "../clusterAccess/addresses.ts";
import type { Layout } from "../clusterAccess/layout.ts";
import { basePortMax, getInitialNodeNumbers, providerCount } from "../clusterAccess/ports.ts";
import type { ClusterRecord, RecordedNode } from "../clusterAccess/record.ts";
import { stopCommand } from "../clusterAccess/runningCluster.ts";
import { StartError } from "../lib/failure.ts";
import { isRunning } from "../lib/identity.ts";

/** The user's options. An `undefined` option takes the value recorded in the data directory, or else the default. */
export type ClusterSettings = {
  readonly nodeCount?: number | undefined;
  readonly basePort?: number | undefined;
  readonly tls?: boolean | undefined;
  /** Gives the cluster attested TLS, a root password and three RPC providers. */
  readonly production?: boolean | undefined;
  /** `null` mines a block immediately for each transaction. */
  readonly blockTimeSeconds?: number | null | undefined;
  /** The nodes' `DOCKER_SOCKET`, which later starts do not remember. */
  readonly dockerSocket?: string | undefined;
};

export const defaults = {
  nodeCount: 3,
  basePort: 8081,
  tls: false,
  blockTimeSeconds: null,
} as const;

/** Builds the record that the cluster starts with. No cluster may be running on the data directory. */
export function planCluster(
  options: ClusterSettings,
  existing: ClusterRecord | null,
  layout: Layout,
): Omit<ClusterRecord, "socketDir"> {
  const basePort = options.basePort ?? existing?.basePort ?? defaults.basePort;
  const production = options.production ?? existing?.production ?? false;
  if (production) requireProductionSettings(options, basePort);
  // The TLS of the production shape ends with that shape.
  const keptTls = existing?.production ? undefined : existing?.tls;
  const tls = production || (options.tls ?? keptTls ?? defaults.tls);
  const tlsVariable = ["TLS_CERT", "CLIENT_CA"].find((name) => process.env[name]);
  if (tlsVariable !== undefined && !tls)
    throw new StartError(`${tlsVariable} is set, but the cluster has no TLS; expected --tls`);
  const deployed = existing?.deployment ?? null;
  const resumed = deployed === null ? null : existing;
  if (resumed !== null) requireSameNodeCount(resumed, options, layout);
  const nodeCount = options.nodeCount ?? existing?.nodes.length ?? defaults.nodeCount;
  const nodes = resumed?.nodes ?? newNodes(nodeCount);
  const { blockTimeSeconds = existing?.blockTimeSeconds ?? defaults.blockTimeSeconds } = options;
  const chainGraceMs = chooseChainGraceMs(resumed);
  return {
    format: 2,
    nodes,
    lastNumber: resumed?.lastNumber ?? nodeCount,
    ...(resumed?.generation && { generation: resumed.generation }),
    basePort,
    tls,
    production,
    blockTimeSeconds,
    ...(chainGraceMs && { chainGraceMs }),
    ...(options.dockerSocket && { dockerSocket: resolve(options.dockerSocket) }),
    deployment: deployed,
    supervisor: null,
    processes: [],
  };
}

/** @throws StartError if the variable is invalid */
function chooseChainGraceMs(resumed: ClusterRecord | null): number | undefined {
  const { CHAIN_GRACE_MS: given } = process.env;
  if (!given) return resumed === null ? chainGraceMsAdvised : resumed.chainGraceMs;
  const graceMs = /^\d+$/.test(given) ? Number(given) : 0;
  if (graceMs >= chainGraceMsDefault && graceMs <= chainGraceMsMax) return graceMs;
  throw new StartError(
    `CHAIN_GRACE_MS is ${given}; expected a whole number from ${chainGraceMsDefault} to ${chainGraceMsMax}`,
  );
}

/** @throws StartError if a setting contradicts the production shape */
function requireProductionSettings({ tls }: ClusterSettings, basePort: number): void {
  const { TLS_CERT: certificate } = process.env;
  if (tls === false || certificate) {
    const setting = tls === false ? "--no-tls" : "TLS_CERT";
    throw new StartError(
      `the production shape has attested TLS, which ${setting} turns off; leave it out, or add --no-production`,
    );
  }
  if (basePort > basePortMax - providerCount) {
    throw new StartError(
      `the RPC providers' ports would be above 65535; expected a --base-port of at most ${basePortMax - providerCount}`,
    );
  }
}

function newNodes(count: number): readonly RecordedNode[] {
  return getInitialNodeNumbers(count).map((number) => ({ number, wallet: null, leaving: false }));
}

/** @throws StartError if something still runs on the data directory */
export function requireStopped(existing: ClusterRecord | null, layout: Layout): void {
  if (existing === null) return;
  const { supervisor } = existing;
  if (supervisor !== null && isRunning(supervisor)) {
    throw new StartError(
      `a cluster is already running on ${layout.dataDir} (${supervisor.name}, pid ${supervisor.pid}); ` +
        `${stopCommand(layout)} stops it`,
    );
  }
  const leftOver = existing.processes.filter(isRunning);
  if (leftOver.length === 0) return;
  const list = leftOver.map(({ name, pid }) => `${name} (pid ${pid})`).join(", ");
  throw new StartError(
    `an earlier start on ${layout.dataDir} was killed and left behind: ${list}; ` +
      `${stopCommand(layout)} stops them`,
  );
}

/**
 * Checks that the requested node count matches the existing cluster, because membership is stored on the chain and a
 * start does not change it. Ports may differ, since members report new addresses themselves.
 */
function requireSameNodeCount(
  existing: ClusterRecord,
  { nodeCount }: ClusterSettings,
  layout: Layout,
): void {
  const count = existing.nodes.length;
  if (nodeCount === undefined || nodeCount === count) return;
  const names = existing.nodes.map(({ number }) => nodeName(number)).join(", ");
  throw new StartError(
    `${layout.dataDir} holds a cluster of ${count} (${names}), not of ${nodeCount}: its ` +
      "members are on the chain; start it as it is, then `npx dstack-cluster join` and `npx dstack-cluster leave` " +
      "change them, or use --fresh to start over",
  );
}
