/** Supervises one replica on this member, from pulling its image to removing its container and socket. */
import { createHash } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../../errors.ts";
import type { At } from "../../../framework/service.ts";
import type { Relays } from "../project/relays.ts";
import { findNetworkProject } from "../project/services.ts";
import { isDone } from "../rollout.ts";
import type { Deployment, Replica, State, Volume } from "../tables.ts";
import { requireNotMemberPort } from "../urls.ts";
import { computeWorkloadName } from "../workloadName.ts";
import type { Boot } from "./boot.ts";
import {
  type Container,
  createContainer,
  fetchLogs,
  findContainer,
  inspectContainer,
  removeContainer,
  seesFolder,
  startContainer,
  stopContainer,
  type WorkloadHost,
} from "./containers.ts";
import { EngineError } from "./engine.ts";
import { type OpenSecret, removeFiles, writeFiles } from "./fileMounts.ts";
import { describeHiddenFiles } from "./hiddenFiles.ts";
import { ensureImage } from "./image.ts";
import { buildLoginEnv, createReplicaLogin, type ReplicaLogin } from "./login.ts";
import { type PortHolder, startOnFreePorts } from "./portHolders.ts";
import type { GuardClient } from "./startGuard.ts";
import { mountVolumes } from "./volumes.ts";
import { type ReplicaReport, watchContainer } from "./watch.ts";
import { openWorkloadSocket, type SocketContext, type WorkloadSocket } from "./workloadSocket.ts";

export type SupervisorDependencies = {
  readonly workloadHost: WorkloadHost;
  /** The member's context, for the replica's workload socket. */
  readonly memberContext: SocketContext & Pick<At<never>, "serveAs">;
  readonly addresses: () => readonly string[];
  /** The folder for the replicas' workload sockets, on this member's disk. */
  readonly folder: string;
  readonly loadEnv: (deployment: Deployment) => Promise<Readonly<Record<string, string>>>;
  /** The headers that authenticate the engine at a registry. */
  readonly loadRegistryAuth: (deployment: Deployment) => Promise<Readonly<Record<string, string>>>;
  readonly openSecret: OpenSecret;
  readonly relays: Pick<Relays, "waitUntilReady" | "release">;
  readonly guard: Pick<GuardClient, "waitUntilSafeToStart">;
  readonly boot: Pick<Boot, "mayStart">;
  /** Returns the replica's current row. */
  readonly readReplica: (replicaKey: string) => Replica | undefined;
  readonly isGivenUp: (holder: PortHolder) => boolean;
  /** Returns the current rows of the replica's volumes. */
  readonly readVolumes: (replica: Replica) => readonly Volume[];
};

export type ReplicaSupervisor = {
  /** Returns the replica's current state. */
  report(): ReplicaReport;
  /** @param isUrgent stop without draining clients, because this member may be cut off */
  stop(isUrgent: boolean): void;
  /** Whether the replica has been completely removed from this member. */
  isRemoved(): boolean;
  /**
   * Whether the replica is known not to run elsewhere: either its container was found running here, or this boot
   * claimed it.
   */
  isClaimedHere(): boolean;
};

/** Shared by the functions below. */
type ReplicaContext = SupervisorDependencies & {
  /** `NAME/ID`. */
  readonly replicaKey: string;
  readonly replica: Replica;
  readonly login: ReplicaLogin;
  /** Aborted when the replica should stop. */
  readonly signal: AbortSignal;
  setState(state: State, details?: Partial<ReplicaReport>): void;
  /** Returns the replica's container; null if this member has none. */
  findOwnContainer(): Promise<Container | null>;
  /**
   * Claims the replica for this boot. Call it before creating a container.
   * @throws the reason of `signal` if another boot has started the replica
   */
  claim(): Promise<void>;
};

/** How long clients get to notice that the replica is stopping. */
const drainMs = 2_000;
/** The grace period before a container is killed. */
const stopGraceSeconds = ({ stopGraceMs = 10_000 }: Replica): number =>
  Math.ceil(stopGraceMs / 1_000);
/** Interval between attempts while the engine does not respond. */
const engineRetryMs = 2_000;
const backoff = { firstMs: 1_000, maxMs: 60_000 } as const;
/** The backoff before a restart, given the number of consecutive earlier failures. */
export const restartDelayMs = (failures: number): number =>
  Math.min(backoff.firstMs * 2 ** failures, backoff.maxMs);
/** The backoff is reset if the container ran for this long before it exited. */
const backoffResetMs = 60_000;
const reasonLengthMax = 1_000;
const tailLines = 5;

/** @param deployment null if the deployment no longer exists, so that the replica only has to be cleaned up */
export function superviseReplica(
  dependencies: SupervisorDependencies,
  replica: Replica,
  deployment: Deployment | null,
): ReplicaSupervisor {
  const stopping = new AbortController();
  const { signal } = stopping;
  let reported: ReplicaReport = { ...replica };
  let [isRemoved, isUrgent, isClaimedHere] = [false, false, false];
  let stopReason: string | null = null;
  const replicaKey = `${replica.deployment}/${replica.id}`;
  const folderName = replica.login ? loginFolderName(replicaKey) : socketFolderName(replicaKey);
  const folder = join(dependencies.folder, folderName);
  const context: ReplicaContext = {
    ...dependencies,
    replica,
    signal,
    replicaKey,
    folder,
    login: createReplicaLogin(dependencies.memberContext, folder),
    setState(state, { reason = null, ...details } = {}) {
      const truncatedReason = reason && truncateReason(reason);
      reported = {
        ...reported,
        exitCode: null,
        urls: [],
        ...(reported.listening && { listening: [] }),
        ...details,
        reason: truncatedReason,
        state,
      };
    },
    async findOwnContainer() {
      const container = await findContainer(dependencies.workloadHost, replicaKey);
      isClaimedHere ||= container?.isRunning === true;
      return container;
    },
    async claim() {
      if (isClaimedHere) return;
      // The log only records which boot started a replica if something is reported about it.
      if (replica.atMostOnce && reported.state === "pending") context.setState("pulling");
      isClaimedHere = await dependencies.boot.mayStart(
        () => dependencies.readReplica(replicaKey),
        signal,
      );
      if (isClaimedHere) return;
      stopReason =
        "its container is not on this machine, and may still be running where this member ran before";
      stopping.abort();
      signal.throwIfAborted();
    },
  };

  async function runLifecycle(): Promise<void> {
    const shouldRun = deployment !== null && replica.wanted;
    const socket = shouldRun ? await runWithSocket(context, deployment, () => reported) : null;
    const hasClients = reported.state === "healthy" && reported.urls.length > 0;
    context.setState("stopping", { reason: stopReason });
    if (hasClients && !isUrgent) await pause(drainMs);
    await removeReplica(context, socket, () => (isUrgent ? 0 : stopGraceSeconds(replica)));
    // Without its deployment, it is not known whether the replica had a project.
    if (deployment === null || findNetworkProject(deployment.spec) !== null)
      await context.relays.release(context.workloadHost, replicaKey);
    isRemoved = true;
  }

  runLifecycle().catch((error) => context.setState("exited", { reason: getErrorMessage(error) }));
  return {
    report: () => reported,
    isRemoved: () => isRemoved,
    isClaimedHere: () => isClaimedHere,
    stop(urgent) {
      isUrgent ||= urgent;
      stopping.abort();
    },
  };
}

/** A short name that is unique to the replica. It has to be short, because the length of a socket's path is limited. */
export const socketFolderName = (replicaKey: string): string =>
  createHash("sha256").update(replicaKey).digest("hex").slice(0, 16);

/**
 * The name for a replica with a login. It has 90 bits instead of 64, because whoever deploys could otherwise search for
 * a deployment that gets the same folder, and with it the login.
 */
const loginFolderName = (replicaKey: string): string =>
  `_${createHash("sha256").update(replicaKey).digest("base64url").slice(0, 15)}`;

/** Removes the files of a replica whose row is gone. @param parent the folder with the replicas' folders */
export async function removeReplicaFiles(parent: string, replicaKey: string): Promise<void> {
  for (const toName of [socketFolderName, loginFolderName])
    await removeFiles(join(parent, toName(replicaKey)));
}

/** Truncates a reason so that it can be stored, without leaving half of a surrogate pair. */
export const truncateReason = (reason: string): string =>
  reason.slice(0, reasonLengthMax).toWellFormed().replaceAll("\0", "");

/**
 * Runs the replica until it should stop.
 * @returns the replica's socket, which stays open until the container is removed; null if it was never opened
 */
async function runWithSocket(
  context: ReplicaContext,
  deployment: Deployment,
  reported: () => ReplicaReport,
): Promise<WorkloadSocket | null> {
  const { replica, signal, folder, memberContext } = context;
  const { image, spec, name } = deployment;
  const fence = Number.parseInt(replica.id, 10);
  const workload = { deployment: name, replica: replica.id, image: image ?? spec.image, fence };
  const socket = await openWithRetries(context, () =>
    openWorkloadSocket(folder, memberContext, workload),
  );
  if (socket === null) return null;
  await runWithRestarts(context, deployment, reported).catch((error) => {
    if (!signal.aborted) throw error;
  });
  // A replica that is not restarted keeps its final state.
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
  return socket;
}

/**
 * Retries until the socket is open.
 * @returns null if the replica should stop first
 */
async function openWithRetries(
  { signal, setState }: ReplicaContext,
  open: () => Promise<WorkloadSocket>,
): Promise<WorkloadSocket | null> {
  for (let failures = 0; !signal.aborted; failures += 1) {
    try {
      return await open();
    } catch (error) {
      setState("exited", { reason: `its socket cannot be opened: ${getErrorMessage(error)}` });
      await pause(restartDelayMs(failures), undefined, { signal }).catch(() => undefined);
    }
  }
  return null;
}

async function runWithRestarts(
  context: ReplicaContext,
  deployment: Deployment,
  reported: () => ReplicaReport,
): Promise<void> {
  const { signal, setState } = context;
  // A finished task stays finished, even if its container was lost.
  if (isDone(context.replica, deployment.spec)) return;
  let isFirstAttempt = true;
  for (let failures = 0; ;) {
    const startedMs = performance.now();
    const runResult = await runOnce(context, deployment, isFirstAttempt).catch(
      (error: unknown) => ({
        exitCode: null,
        reason: getErrorMessage(error),
        isEngineReachable: !(error instanceof EngineError && error.status === 0),
      }),
    );
    signal.throwIfAborted();
    const { reason, exitCode } = runResult;
    if (!runResult.isEngineReachable) {
      // The engine is unreachable. The container may still be running, in which case the next attempt finds it again.
      setState("unhealthy", { reason });
      await pause(engineRetryMs, undefined, { signal });
      continue;
    }
    isFirstAttempt = false;
    setState("exited", { reason, exitCode });
    const { restart } = deployment.spec.policy;
    if (restart === "never" || isDone({ state: "exited", exitCode }, deployment.spec)) return;
    if (performance.now() - startedMs > backoffResetMs) failures = 0;
    await pause(restartDelayMs(failures), undefined, { signal });
    failures += 1;
    setState("exited", { reason, exitCode, restarts: reported().restarts + 1 });
  }
}

/**
 * @param isFirstAttempt whether this is the first attempt of this process
 * @returns how the container exited
 */
async function runOnce(context: ReplicaContext, deployment: Deployment, isFirstAttempt: boolean) {
  const { workloadHost, folder } = context;
  let container = await context.findOwnContainer();
  const isOldGeneration = isOutdated(context, deployment);
  // Adopt a container from an earlier process: a running container keeps running, and an exited container keeps its
  // result.
  const isReusable = container?.isRunning
    ? isOldGeneration || (await seesFolder(container, folder))
    : isFirstAttempt && container?.hasRun === true;
  if (isReusable) {
    // The stored template may no longer be the one that this container runs.
    await context.login.serve(context.replica.login ? (container?.workload ?? null) : null);
  } else {
    await context.claim();
    container = await startNewContainer(context, deployment, container);
  }
  if (container === null) throw new Error("its container was removed by another process");
  const { id } = container;
  const note = await describeHiddenFiles(workloadHost.engine, container);
  const template = isOldGeneration ? null : deployment.spec;
  const problem = container.isRunning
    ? await watchContainer(context, template, container, note)
    : null;
  if (problem !== null) await stopContainer(workloadHost, id, stopGraceSeconds(context.replica));
  const lastLogLines = (await fetchLogs(workloadHost, id, tailLines).catch(() => "")).trim();
  const exitedContainer = await inspectContainer(workloadHost, id);
  const exitCause = problem ?? exitedContainer?.exitReason ?? "";
  const cause = exitCause || `it ended with ${exitedContainer?.exitCode ?? "its container"}`;
  const exitDescription = note === null ? cause : `${cause} (${note})`;
  const reason = lastLogLines === "" ? exitDescription : `${exitDescription}: ${lastLogLines}`;
  return {
    exitCode: problem === null ? (exitedContainer?.exitCode ?? null) : null,
    reason,
    isEngineReachable: true,
  };
}

async function startNewContainer(
  context: ReplicaContext,
  deployment: Deployment,
  previousContainer: Container | null,
): Promise<Container | null> {
  const {
    workloadHost,
    replicaKey,
    replica,
    folder,
    signal,
    setState,
    loadEnv,
    loadRegistryAuth,
    guard,
  } = context;
  if (isOutdated(context, deployment))
    throw new Error("its deployment has changed since the replica was assigned");
  requireNotMemberPort(workloadHost.endpoint, replica.published, context.addresses());
  if (previousContainer !== null)
    await removeContainer(
      workloadHost,
      previousContainer.id,
      previousContainer.isRunning ? stopGraceSeconds(replica) : 0,
    );
  const { spec: template, image: resolvedImage } = deployment;
  const image = resolvedImage ?? template.image;
  const volumes = await ensureImage(workloadHost.engine, image, () => {
    setState("pulling");
    return loadRegistryAuth(deployment);
  });
  setState("starting");
  const workload = replica.login ? computeWorkloadName(deployment) : null;
  await context.login.serve(workload);
  const env = { ...(workload !== null && buildLoginEnv(workload)), ...(await loadEnv(deployment)) };
  const mounts = await mountVolumes(workloadHost, template, context.readVolumes(replica));
  const fileMounts = await writeFiles(folder, deployment, volumes, context.openSecret);
  const project = findNetworkProject(template);
  if (project !== null) await context.relays.waitUntilReady(workloadHost, project);
  async function createAndStart(): Promise<Container | null> {
    const id = await createContainer(workloadHost, {
      replicaKey,
      member: replica.member,
      template,
      image,
      volumes,
      mounts,
      fileMounts,
      env,
      workload,
      folder,
      stopAfterDisconnectMs: replica.stopAfterDisconnectMs,
    });
    await guard.waitUntilSafeToStart(replica);
    signal.throwIfAborted();
    await startContainer(workloadHost, id);
    return inspectContainer(workloadHost, id);
  }
  signal.throwIfAborted();
  return startOnFreePorts(context, async (isRetry) => {
    signal.throwIfAborted();
    const failed = isRetry ? await context.findOwnContainer() : null;
    if (failed !== null) await removeContainer(workloadHost, failed.id, 0);
    return workloadHost.networks.withNetworks(createAndStart);
  });
}

/**
 * Whether the replica's template is no longer stored. Such a replica counts as healthy while it runs, and cannot be
 * recreated.
 */
const isOutdated = ({ replica }: ReplicaContext, { generation }: Deployment): boolean =>
  generation !== replica.generation;

/** Retries until nothing is left of the replica. */
async function removeReplica(
  { workloadHost, folder, login, setState, findOwnContainer }: ReplicaContext,
  socket: WorkloadSocket | null,
  getGraceSeconds: () => number,
): Promise<void> {
  for (let failures = 0; ; failures += 1) {
    try {
      const container = await findOwnContainer();
      if (container !== null) await removeContainer(workloadHost, container.id, getGraceSeconds());
      await login.serve(null);
      await socket?.close();
      await rm(folder, { recursive: true, force: true });
      await removeFiles(folder);
      return;
    } catch (error) {
      setState("stopping", { reason: getErrorMessage(error) });
      await pause(restartDelayMs(failures));
    }
  }
}
