/** The context that all steps of a cluster's start share. It is created after all preconditions have been checked. */

import { mkdir, rm } from "node:fs/promises";
import { StorageError } from "../../node/src/storage/faults.ts";
import { lockDirectory } from "../../node/src/storage/lock.ts";
import type { RestoreSource } from "../backup/source.ts";
import { withLocalSite } from "../clusterAccess/addresses.ts";
import {
  createDirectories,
  createLayout,
  type Layout,
  makeSocketDir,
  removeData,
  removeTemporarySockets,
} from "../clusterAccess/layout.ts";
import {
  getPagePort,
  getPorts,
  listPorts,
  listProviderPorts,
  requireFreePorts,
} from "../clusterAccess/ports.ts";
import {
  type ClusterRecord,
  nodeNumbers,
  readRecord,
  writeRecord,
} from "../clusterAccess/record.ts";
import type { Command } from "../lib/child.ts";
import { describeError, StartError } from "../lib/failure.ts";
import { identifyProcess } from "../lib/identity.ts";
import { createSupervisor, type Supervisor } from "../lib/supervisor.ts";
import { repairChainState } from "./chain/chainState.ts";
import type { FaultInjection } from "./control/injectors.ts";
import type { OnProviderCall } from "./network/providerSet.ts";
import { type ClusterSettings, planCluster, requireStopped } from "./plan.ts";
import { startNodesFromCopies } from "./programCopies/nodeCommands.ts";
import { findPrograms, type Programs } from "./programs.ts";
import { obtainRootPassword } from "./rootPassword.ts";

export type ClusterOptions = ClusterSettings & {
  readonly dataDir: string;
  /** Empties the data directory first. */
  readonly fresh?: boolean;
  /** Recovers the data directory's cluster from this backup, or goes on with that recovery. */
  readonly recoverFrom?: RestoreSource;
  /** Protocol settings for the nodes' environment, which replace their defaults. */
  readonly nodeEnvironment?: Readonly<Record<string, string>>;
  /** Serves the web page in this folder, and adds its origin to `SITES`. */
  readonly pageFolder?: string | undefined;
  /** Changes how a node's process is started, for example to add proxies or a preload. */
  readonly adaptNode?: AdaptNode;
  readonly onProviderCall?: OnProviderCall;
  /** Enables fault injection. `adaptNode` must then route the nodes through its proxies. */
  readonly faultInjection?: FaultInjection | undefined;
  /** Runs the nodes from a copy of the program, so that the installation can be replaced while they run. */
  readonly copiesProgram?: boolean;
  /** Receives progress messages, and messages about processes that exited on their own. */
  readonly report?: (line: string) => void;
};

/** @param number the node's number: 1 for node1 */
export type AdaptNode = (number: number, command: Command) => Command;

export type Context = {
  readonly layout: Layout;
  readonly programs: Programs;
  readonly nodeEnvironment: Readonly<Record<string, string>>;
  /** `null` unless it was generated for the production shape. */
  readonly rootPassword: string | null;
  /** The variable that gives the nodes that password; empty without one. */
  readonly rootEnvironment: Readonly<Record<string, string>>;
  readonly adaptNode: AdaptNode;
  /** `null` if fault injection is disabled. */
  readonly faultInjection: FaultInjection | null;
  readonly supervisor: Supervisor;
  readonly report: (line: string) => void;
  record(): ClusterRecord;
  /** Merges the change into the record and writes it. Writes happen in order. */
  update(change: Partial<ClusterRecord>): Promise<void>;
  /** Releases the lock on the data directory. */
  release(): void;
};

/**
 * Locks the data directory, checks everything, and creates what is missing. Starts nothing. If it
 * refuses the start, it leaves nothing behind.
 *
 * @throws StartError
 */
export async function prepare(options: ClusterOptions): Promise<Context> {
  const layout = createLayout(options.dataDir);
  const programs = await findPrograms();
  const existing = readExistingRecord(layout, options);
  requireStopped(existing, layout);
  if (options.recoverFrom !== undefined && existing?.deployment == null) {
    throw new StartError(
      `there is no cluster to recover in ${layout.dataDir}: expected the --data-dir with the backup's chain and contract; to fill a new cluster, use \`start\` and \`restore\``,
    );
  }
  const createdFolder = await mkdir(layout.dataDir, { recursive: true });
  const release = lockDataDir(layout);
  try {
    const context = await createContext(options, layout);
    const supervisor = options.copiesProgram
      ? startNodesFromCopies(context.supervisor, layout.programCopiesDir)
      : context.supervisor;
    return { ...context, supervisor, programs, release };
  } catch (error) {
    if (createdFolder !== undefined) await rm(createdFolder, { recursive: true });
    release();
    throw error;
  }
}

/**
 * The cluster record lists the running processes, but a lock is still needed. Without it, two simultaneous starts would
 * both find no processes, and each would mistake the other's port check for another program using the ports.
 */
function lockDataDir(layout: Layout): () => void {
  try {
    return lockDirectory(layout.dataDir).release;
  } catch (error) {
    if (error instanceof StorageError) throw new StartError(error.message, { cause: error });
    throw error;
  }
}

async function createContext(
  options: ClusterOptions,
  layout: Layout,
): Promise<Omit<Context, "programs" | "release">> {
  const { fresh = false, report = () => undefined, nodeEnvironment = {} } = options;
  const { adaptNode = (_, command) => command, faultInjection = null } = options;
  const existing = readExistingRecord(layout, options);
  requireStopped(existing, layout);
  // A fresh start discards the data, but keeps the ports.
  const { basePort = fresh ? existing?.basePort : undefined } = options;
  const plan = planCluster({ ...options, basePort }, fresh ? null : existing, layout);
  const ports = getPorts(plan.basePort, nodeNumbers(plan));
  const pagePorts = options.pageFolder
    ? [{ port: getPagePort(plan.basePort), purpose: "page" }]
    : [];
  await requireFreePorts(
    [
      ...listPorts(ports),
      ...pagePorts,
      ...(plan.production ? listProviderPorts(plan.basePort) : []),
    ],
    "stop the process that listens there, or choose another --base-port",
  );
  if (fresh) removeData(layout);

  // Remove the sockets that a killed `start` process left behind.
  if (existing !== null) removeTemporarySockets(existing.socketDir);
  await createDirectories(layout);
  const repaired = repairChainState(layout.chainState);
  if (repaired !== null) report(`chain: ${repaired}`);
  const { ROOT_PASSWORD: givenHash, SITES } = { ...process.env, ...nodeEnvironment };
  const root = plan.production && !givenHash ? await obtainRootPassword(layout) : null;
  const socketDir = await makeSocketDir(layout);
  const self = identifyProcess(process.pid);
  // Released programs read this name from the record and from `stop --json`.
  const supervisedBy = self === null ? null : { name: "starter", ...self };
  const { record, update } = await createRecordWriter(layout, {
    ...plan,
    ...(faultInjection !== null && { faults: true }),
    socketDir,
    supervisor: supervisedBy,
  });
  const supervisor = createSupervisor({
    onProcessesChanged: () => {
      update({ processes: supervisor.processes() }).catch((error: unknown) =>
        report(`cannot write ${layout.record}: ${describeError(error)}`),
      );
    },
    report,
  });
  return {
    layout,
    supervisor,
    record,
    update,
    // Without a page it stays the caller's object, which tests change between a node's starts.
    nodeEnvironment: options.pageFolder
      ? { ...nodeEnvironment, SITES: withLocalSite(SITES, plan.basePort) }
      : nodeEnvironment,
    rootEnvironment: root === null ? {} : { ROOT_PASSWORD: root.hash },
    rootPassword: root?.password ?? null,
    adaptNode,
    faultInjection,
    report,
  };
}

async function createRecordWriter(
  layout: Layout,
  initialRecord: ClusterRecord,
): Promise<Pick<Context, "record" | "update">> {
  let current = initialRecord;
  await writeRecord(layout.record, current);
  let writing = Promise.resolve();
  return {
    record: () => current,
    update(change) {
      current = { ...current, ...change };
      // A failed write does not block the next write, which contains all earlier changes.
      writing = writing.catch(() => undefined).then(() => writeRecord(layout.record, current));
      return writing;
    },
  };
}

/**
 * With `--fresh`, a damaged record is ignored. An intact record is still returned, so that running processes are
 * detected.
 */
function readExistingRecord(
  { record }: Layout,
  { fresh = false }: ClusterOptions,
): ClusterRecord | null {
  try {
    return readRecord(record);
  } catch (error) {
    if (fresh && error instanceof StartError) return null;
    throw error;
  }
}
