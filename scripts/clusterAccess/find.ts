/**
 * Finds the cluster that a command applies to. All commands search in the same order:
 *
 * 1. The members, chain or Compose project that an option of `options.ts` names.
 * 2. The cluster that `start` is running in the data directory.
 * 3. The Compose project of this folder, unless the user chose a data directory.
 *
 * A command that needs different rules sets them in `SearchRules`.
 */
import { existsSync } from "node:fs";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { defaultDataDir } from "../lib/arguments.ts";
import { UsageError } from "../lib/command.ts";
import { ChangeError, describeError } from "../lib/failure.ts";
import { createRetryingEndpoint } from "../lib/patientEndpoint.ts";
import { printError } from "../lib/terminal.ts";
import { belongsTo, type ComposeCluster, type LocalCluster } from "./cluster.ts";
import { type HealthOptions, orderByHealth } from "./health.ts";
import { fetchDomain, WrongClusterError } from "./identify.ts";
import { createLayout, type Layout } from "./layout.ts";
import {
  type ClusterOptions,
  getNamedMembers,
  type LocalOptions,
  type MemberOptions,
} from "./options.ts";
import { getNodePorts, host } from "./ports.ts";
import { openProcessCluster } from "./processes.ts";
import { type ClusterRecord, readRecord } from "./record.ts";

export type LocalSearchOptions = LocalOptions & Pick<SearchRules, "allowsCompose">;

export type SearchRules = {
  /** Whether to look for a Compose project. By default this is true only with the default data directory. */
  readonly allowsCompose?: boolean;
  /** Also look for a Compose project if the chosen data directory holds no cluster. For read-only commands. */
  readonly allowsComposeIfDataDirIsEmpty?: boolean;
  /**
   * A node's URL, or a contract's address in lower case. A cluster matches only if its own files or containers list
   * this value. The node is not asked, so it cannot claim to belong to a local cluster.
   */
  readonly mustInclude?: string | undefined;
};

/** A Compose project, or a data directory whose cluster may be stopped. */
export type ClusterLocation =
  ComposeCluster | { readonly kind: "dataDirectory"; readonly layout: Layout };

/** A command may look up its cluster several times, but prints the project's name only once. */
const announcedProjects = new Set<string>();

/**
 * If no cluster is running, rejects with a ChangeError that explains how to start one. If several Compose projects are
 * running, rejects with a UsageError.
 */
export async function findLocalCluster(
  choice: LocalSearchOptions & MemberOptions,
): Promise<LocalCluster> {
  // If several clusters are running, a member URL in the options selects the cluster.
  const [member] = getNamedMembers(choice) ?? [];
  const clusterWithMember = member === undefined ? null : await findComposeCluster(choice, member);
  const compose = clusterWithMember ?? (await findComposeCluster(choice));
  if (compose !== null) return compose;
  try {
    return openProcessCluster(choice.dataDir);
  } catch (error) {
    if (!(error instanceof ChangeError && allowsCompose(choice))) throw error;
    const composeHint =
      "No Compose project is running from this folder either; in the clone, `docker compose up` starts one. " +
      "For a cluster that `start` runs from another folder, set DSTACK_CLUSTER_DATA_DIR to its .cluster";
    throw new ChangeError(`${error.message}. ${composeHint}`, { cause: error });
  }
}

/**
 * Searches like `findLocalCluster`, but finally accepts a stopped cluster in the data directory. It is for commands that
 * can work from a cluster's files.
 *
 * @returns `null` if there is no such cluster
 */
export async function locateLocalCluster(
  search: LocalOptions & SearchRules,
): Promise<ClusterLocation | null> {
  const { mustInclude } = search;
  const compose = await findComposeCluster(search, mustInclude);
  if (compose !== null) return compose;
  const layout = createLayout(search.dataDir);
  const matches =
    mustInclude === undefined
      ? existsSync(layout.record)
      : isInRecord(findRecord(search), mustInclude);
  return matches ? { kind: "dataDirectory", layout } : null;
}

/**
 * @param target a node's URL or a contract's address, which must belong to the cluster
 * @returns `null` if no Compose project is selected
 */
async function findComposeCluster(
  choice: LocalSearchOptions,
  target?: string,
): Promise<ComposeCluster | null> {
  if (choice.compose !== undefined) return openNamedProject(choice.compose, target);
  const projects = await findComposeProjects(choice, target);
  const matching: ComposeCluster[] = [];
  for (const project of projects) {
    const opening = (await import("./compose.ts")).openComposeCluster(project);
    // An error from a project that is still being created must not prevent finding another cluster.
    const cluster = await (target === undefined ? opening : opening.catch(() => null));
    if (cluster === null) continue;
    if (target === undefined || (await belongsTo(cluster, target))) matching.push(cluster);
  }
  const [cluster, secondMatch] = matching;
  if (cluster === undefined) return null;
  if (secondMatch !== undefined) {
    const names = matching.map(({ project }) => project).join(", ");
    throw new UsageError(
      `several Compose projects are running from this folder: ${names}; choose one with --compose or COMPOSE_PROJECT_NAME`,
    );
  }
  if (!announcedProjects.has(cluster.project))
    printError(`Using Compose project ${cluster.project}`);
  announcedProjects.add(cluster.project);
  return cluster;
}

/**
 * Opens the named project. `target` is checked only if it is a contract, because any URL may lead to the project's
 * members, for example through `connect`.
 */
async function openNamedProject(project: string, target?: string): Promise<ComposeCluster> {
  const cluster = await (await import("./compose.ts")).openComposeCluster(project);
  if (target?.startsWith("0x") !== true || (await belongsTo(cluster, target))) return cluster;
  throw new UsageError(`${target} is not the contract of the Compose project ${project}`);
}

/** The record of the cluster in the data directory, running or not; `null` until its contract is deployed. */
export function findRecord({ dataDir }: LocalOptions): ClusterRecord | null {
  const record = readRecord(createLayout(dataDir).record);
  return record?.deployment == null ? null : record;
}

/** @param target a node's URL or a contract's address */
function isInRecord(record: ClusterRecord | null, target: string): boolean {
  if (record === null) return false;
  if (target === record.deployment?.contract.toLowerCase()) return true;
  const url = URL.parse(target);
  const isLoopback = url?.hostname === host || url?.hostname === "localhost";
  const ports = record.nodes.map(({ number }) => getNodePorts(record.basePort, number).http);
  return isLoopback && ports.includes(Number(url?.port));
}

/**
 * The names of the Compose projects that the command may apply to. The list is empty if it applies to the cluster of
 * `start`.
 */
export async function findComposeProjects(
  choice: LocalSearchOptions,
  target?: string,
): Promise<readonly string[]> {
  if (!allowsCompose(choice) || (await isProcessClusterRunning(choice.dataDir, target))) return [];
  // Loaded only when it is needed.
  return (await import("./compose.ts")).listComposeProjects();
}

export type MemberSearchOptions = LocalSearchOptions & MemberOptions & Pick<HealthOptions, "pin">;

/** The members that `--cluster` or `--url` names, or else the local cluster's members. A healthy member comes first. */
export async function findMembers(options: MemberSearchOptions): Promise<readonly string[]> {
  return orderByHealth(getNamedMembers(options) ?? (await findLocalCluster(options)).members, {
    pin: options.pin,
    onNotMember: (message) => printError(`warning: ${message}`),
  });
}

/**
 * For commands that talk to a single member. Returns the first healthy member, or the first member if none is healthy.
 */
export async function findMember(options: MemberSearchOptions): Promise<string> {
  const [member] = await findMembers(options);
  if (member === undefined) throw new ChangeError("the local cluster has no nodes");
  return member;
}

/** The chain that `--rpc` names, or else the local cluster's chain. */
export async function findChain(
  options: LocalSearchOptions & MemberOptions & { readonly rpc?: string },
  timeoutMs: number,
): Promise<Endpoint> {
  if (options.rpc !== undefined) return createRetryingEndpoint(options.rpc, timeoutMs);
  return (await findLocalCluster(options)).openChain(timeoutMs);
}

/**
 * Finds the membership contract and its chain. Whatever the options do not specify is taken from the local cluster. The
 * contract's address is never taken from a node, because a man in the middle could name another contract.
 *
 * @throws ChangeError if the local cluster is needed and is not running; UsageError if the given members do not belong
 * to it; Error if no member responds, or `--contract` is wrong
 */
export async function findContract(
  options: ClusterOptions,
  timeoutMs: number,
): Promise<{ readonly rpc: Endpoint; readonly contract: string }> {
  const rpc = options.rpc === undefined ? null : createRetryingEndpoint(options.rpc, timeoutMs);
  if (rpc !== null && options.contract !== undefined) return { rpc, contract: options.contract };
  const members = getNamedMembers(options);
  const local = await findLocalCluster(options).catch((cause: unknown) => {
    throw members !== undefined && cause instanceof ChangeError
      ? createNotLocalError(members, cause)
      : cause;
  });
  const contract = options.contract ?? (await local.readContract());
  if (members !== undefined) {
    await fetchDomain(members, contract).catch((cause: unknown) => {
      const isOtherCluster = cause instanceof WrongClusterError && options.contract === undefined;
      throw isOtherCluster ? createNotLocalError(members, cause) : cause;
    });
  }
  const chain = rpc ?? local.openChain(timeoutMs);
  if (options.contract !== undefined) await requireDeployed(chain, contract);
  return { rpc: chain, contract };
}

async function requireDeployed(localChain: Endpoint, contract: string): Promise<void> {
  if ((await localChain.call("eth_getCode", [contract, "latest"])) !== "0x") return;
  throw new Error(
    `the local cluster's chain has no contract at ${contract}; check --contract, or name its chain with --rpc`,
  );
}

function createNotLocalError(members: readonly string[], cause: unknown): UsageError {
  const problem = `${members.join(", ")} does not belong to a local cluster`;
  return new UsageError(`${problem} (${describeError(cause)}): expected --rpc and --contract`, {
    cause,
  });
}

function allowsCompose(search: LocalOptions & SearchRules): boolean {
  const { dataDir, allowsComposeIfDataDirIsEmpty = false } = search;
  if (search.allowsCompose !== undefined) return search.allowsCompose;
  if (dataDir === defaultDataDir) return true;
  return allowsComposeIfDataDirIsEmpty && !existsSync(createLayout(dataDir).record);
}

async function isProcessClusterRunning(
  dataDir: string,
  target: string | undefined,
): Promise<boolean> {
  try {
    const cluster = openProcessCluster(dataDir);
    return target === undefined || (await belongsTo(cluster, target));
  } catch (error) {
    if (error instanceof ChangeError) return false;
    throw error;
  }
}
