/** Keeps one replica running on this member, from pulling its image to removing its last trace. */
import { createHash } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../../errors.ts";
import { isDone } from "../rollout.ts";
import type { Deployment, Replica, State, Volume } from "../tables.ts";
import { requireNotMemberPort } from "../urls.ts";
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
import { ensureImage } from "./image.ts";
import type { GuardClient } from "./startGuard.ts";
import { mountVolumes } from "./volumes.ts";
import { type ReplicaReport, watch } from "./watch.ts";
import { openWorkloadSocket, type SocketContext, type WorkloadSocket } from "./workloadSocket.ts";

export type SupervisorDependencies = {
  readonly workloadHost: WorkloadHost;
  readonly at: SocketContext;
  readonly addresses: () => readonly string[];
  /** For the replicas' workload sockets, on this member's disk. */
  readonly folder: string;
  readonly loadEnv: (deployment: Deployment) => Promise<Readonly<Record<string, string>>>;
  /** The headers that authenticate the engine at a registry. */
  readonly loadRegistryAuth: (deployment: Deployment) => Promise<Readonly<Record<string, string>>>;
  readonly guard: Pick<GuardClient, "waitUntilSafeToStart">;
  readonly boot: Pick<Boot, "begins">;
  /** Returns the replica's present row. */
  readonly readReplica: (replicaKey: string) => Replica | undefined;
  /** Returns the present rows of its volumes. */
  readonly readVolumes: (replica: Replica) => readonly Volume[];
};

export type ReplicaSupervisor = {
  /** Its present state. */
  report(): ReplicaReport;
  /** @param isUrgent this member may be cut off, so there is no time for clients to go elsewhere */
  stop(isUrgent: boolean): void;
  /** Whether nothing is left of it here. */
  isGone(): boolean;
  /** Whether it ran here, and so nowhere else; or this boot was the one to start it. */
  wasHere(): boolean;
};

/** Shared by the functions below. */
type ReplicaContext = SupervisorDependencies & {
  /** `NAME/ID`. */
  readonly replicaKey: string;
  readonly replica: Replica;
  /** Aborted when the replica is to end. */
  readonly signal: AbortSignal;
  setState(state: State, details?: Partial<ReplicaReport>): void;
  /** null if it has no container here. */
  find(): Promise<Container | null>;
  /** Call it before creating a container. @throws the reason of `signal` if another boot has started the replica */
  claim(): Promise<void>;
};

/** Time for clients to notice that it stops. */
const drainMs = 2_000;
/** Time for a container to end by itself. */
const stopGraceSeconds = ({ stopGraceMs = 10_000 }: Replica): number =>
  Math.ceil(stopGraceMs / 1_000);
/** Interval between attempts while the engine does not answer. */
const engineRetryMs = 2_000;
const backoff = { firstMs: 1_000, mostMs: 60_000 } as const;
/** The pause before a restart, after that many earlier failures in a row. */
export const restartDelayMs = (failures: number): number =>
  Math.min(backoff.firstMs * 2 ** failures, backoff.mostMs);
/** If it ran for this long before it ended, the next pause is the shortest again. */
const backoffResetMs = 60_000;
const reasonMax = 1_000;
const tailLines = 5;

/** @param deployment null if it no longer exists, and the rest of the replica has to be removed */
export function superviseReplica(
  dependencies: SupervisorDependencies,
  replica: Replica,
  deployment: Deployment | null,
): ReplicaSupervisor {
  const stopping = new AbortController();
  const { signal } = stopping;
  let reported: ReplicaReport = { ...replica };
  let [isGone, isUrgent, wasHere] = [false, false, false];
  let why: string | null = null;
  const replicaKey = `${replica.deployment}/${replica.id}`;
  const context: ReplicaContext = {
    ...dependencies,
    replica,
    signal,
    replicaKey,
    folder: join(dependencies.folder, socketFolderName(replicaKey)),
    setState(state, { reason = null, ...details } = {}) {
      const short = reason && truncateReason(reason);
      reported = { ...reported, exitCode: null, urls: [], ...details, reason: short, state };
    },
    async find() {
      const container = await findContainer(dependencies.workloadHost, replicaKey);
      wasHere ||= container?.isRunning === true;
      return container;
    },
    async claim() {
      if (wasHere) return;
      // The log only records which boot started a replica if something is reported about it.
      if (replica.atMostOnce && reported.state === "pending") context.setState("pulling");
      wasHere = await dependencies.boot.begins(() => dependencies.readReplica(replicaKey), signal);
      if (wasHere) return;
      why = "its container is not here, and may run on where this member ran before";
      stopping.abort();
      signal.throwIfAborted();
    },
  };

  async function runLifecycle(): Promise<void> {
    const isToRun = deployment !== null && replica.wanted;
    const socket = isToRun ? await runWithSocket(context, deployment, () => reported) : null;
    const hasClients = reported.state === "healthy" && reported.urls.length > 0;
    context.setState("stopping", { reason: why });
    if (hasClients && !isUrgent) await pause(drainMs);
    await removeReplica(context, socket, () => (isUrgent ? 0 : stopGraceSeconds(replica)));
    isGone = true;
  }

  runLifecycle().catch((error) => context.setState("exited", { reason: getErrorMessage(error) }));
  return {
    report: () => reported,
    isGone: () => isGone,
    wasHere: () => wasHere,
    stop(urgent) {
      isUrgent ||= urgent;
      stopping.abort();
    },
  };
}

/** Short, because the length of the socket's path is limited. No two replicas have the same. */
export const socketFolderName = (replicaKey: string): string =>
  createHash("sha256").update(replicaKey).digest("hex").slice(0, 16);

/** Shortens a reason for the state, without leaving half a character. */
export const truncateReason = (reason: string): string =>
  reason.slice(0, reasonMax).toWellFormed().replaceAll("\0", "");

/** Runs the replica until it is to end. @returns its socket, which it may use to the last; null if it never had one */
async function runWithSocket(
  context: ReplicaContext,
  deployment: Deployment,
  reported: () => ReplicaReport,
): Promise<WorkloadSocket | null> {
  const { replica, signal, folder, at } = context;
  const { image, spec, name } = deployment;
  const fence = Number.parseInt(replica.id, 10);
  const workload = { deployment: name, replica: replica.id, image: image ?? spec.image, fence };
  const socket = await openWithRetries(context, () => openWorkloadSocket(folder, at, workload));
  if (socket === null) return null;
  await runWithRestarts(context, deployment, reported).catch((error) => {
    if (!signal.aborted) throw error;
  });
  // A replica that is not restarted keeps its final state.
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
  return socket;
}

/** Retries until the socket is open. @returns null once the replica is to end */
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
  let isFirst = true;
  for (let failures = 0; ; ) {
    const startedMs = performance.now();
    const ended = await runOnce(context, deployment, isFirst).catch((error: unknown) => ({
      exitCode: null,
      reason: getErrorMessage(error),
      isKnown: !(error instanceof EngineError && error.status === 0),
    }));
    signal.throwIfAborted();
    const { reason, exitCode } = ended;
    if (!ended.isKnown) {
      // The container may still run, and is then found again.
      setState("unhealthy", { reason });
      await pause(engineRetryMs, undefined, { signal });
      continue;
    }
    isFirst = false;
    setState("exited", { reason, exitCode });
    const { restart } = deployment.spec.policy;
    if (restart === "never" || isDone({ state: "exited", exitCode }, deployment.spec)) return;
    if (performance.now() - startedMs > backoffResetMs) failures = 0;
    await pause(restartDelayMs(failures), undefined, { signal });
    failures += 1;
    setState("exited", { reason, exitCode, restarts: reported().restarts + 1 });
  }
}

/** @param isFirst whether it is this process's first attempt @returns how it ended */
async function runOnce(context: ReplicaContext, deployment: Deployment, isFirst: boolean) {
  const { workloadHost, folder } = context;
  let container = await context.find();
  const isOld = isOutdated(context, deployment);
  // A container of an earlier process keeps running, or keeps its result.
  const isReusable = container?.isRunning
    ? isOld || (await seesFolder(container, folder))
    : isFirst && container?.hasRun === true;
  if (!isReusable) {
    await context.claim();
    container = await startNewContainer(context, deployment, container);
  }
  if (container === null) throw new Error("somebody else removed its container");
  const { id } = container;
  const health = isOld ? null : deployment.spec.health;
  const problem = container.isRunning ? await watch(context, health, container) : null;
  if (problem !== null) await stopContainer(workloadHost, id, stopGraceSeconds(context.replica));
  const last = (await fetchLogs(workloadHost, id, tailLines).catch(() => "")).trim();
  const ended = await inspectContainer(workloadHost, id);
  const how = problem ?? ended?.why ?? "";
  const why = how === "" ? `it ended with ${ended?.exitCode ?? "its container"}` : how;
  const reason = last === "" ? why : `${why}: ${last}`;
  return { exitCode: problem === null ? (ended?.exitCode ?? null) : null, reason, isKnown: true };
}

async function startNewContainer(
  context: ReplicaContext,
  deployment: Deployment,
  old: Container | null,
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
  if (isOutdated(context, deployment)) throw new Error("its deployment has changed meanwhile");
  requireNotMemberPort(workloadHost.endpoint, replica.published, context.addresses());
  if (old !== null)
    await removeContainer(workloadHost, old.id, old.isRunning ? stopGraceSeconds(replica) : 0);
  const { spec: template, image: known } = deployment;
  const image = known ?? template.image;
  const volumes = await ensureImage(workloadHost.engine, image, () => {
    setState("pulling");
    return loadRegistryAuth(deployment);
  });
  setState("starting");
  const env = await loadEnv(deployment);
  const mounts = await mountVolumes(workloadHost, template, context.readVolumes(replica));
  signal.throwIfAborted();
  const id = await createContainer(workloadHost, {
    place: replicaKey,
    template,
    image,
    volumes,
    mounts,
    env,
    folder,
    aloneMsMax: replica.stopAfterDisconnectMs,
  });
  await guard.waitUntilSafeToStart(replica);
  signal.throwIfAborted();
  await startContainer(workloadHost, id);
  return inspectContainer(workloadHost, id);
}

/** Its template is no longer stored: it counts as healthy while it runs, and cannot be created again. */
const isOutdated = ({ replica }: ReplicaContext, { generation }: Deployment): boolean =>
  generation !== replica.generation;

/** Retries until nothing is left of the replica. */
async function removeReplica(
  { workloadHost, folder, setState, find }: ReplicaContext,
  socket: WorkloadSocket | null,
  seconds: () => number,
): Promise<void> {
  for (let failures = 0; ; failures += 1) {
    try {
      const container = await find();
      if (container !== null) await removeContainer(workloadHost, container.id, seconds());
      await socket?.close();
      await rm(folder, { recursive: true, force: true });
      return;
    } catch (error) {
      setState("stopping", { reason: getErrorMessage(error) });
      await pause(restartDelayMs(failures));
    }
  }
}
