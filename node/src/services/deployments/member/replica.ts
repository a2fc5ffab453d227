/** Keeps one replica running on this member, from pulling its image to removing its last trace. */
import { createHash } from "node:crypto";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../../errors.ts";
import { isDone } from "../rollout.ts";
import type { Deployment, Replica, State, Volume } from "../tables.ts";
import { expectFree } from "../urls.ts";
import type { Boot } from "./boot.ts";
import {
  type Container,
  findContainer,
  inspectContainer,
  logsOf,
  makeContainer,
  removeContainer,
  seesFolder,
  startContainer,
  stopContainer,
  type WorkloadHost,
} from "./containers.ts";
import { EngineError } from "./engine.ts";
import { bringImage } from "./image.ts";
import type { Guarded } from "./startGuard.ts";
import { mountVolumes } from "./volumes.ts";
import { type ReplicaReport, watch } from "./watch.ts";
import { type Asking, openWorkloadSocket, type WorkloadSocket } from "./workloadSocket.ts";

export type Keeping = {
  readonly workloadHost: WorkloadHost;
  readonly at: Asking;
  readonly addresses: () => readonly string[];
  /** For the replicas' workload sockets, on this member's disk. */
  readonly folder: string;
  readonly envOf: (deployment: Deployment) => Promise<Readonly<Record<string, string>>>;
  /** The headers that authenticate the engine at a registry. */
  readonly loginOf: (deployment: Deployment) => Promise<Readonly<Record<string, string>>>;
  readonly guarded: Pick<Guarded, "mayStart">;
  readonly boot: Pick<Boot, "begins">;
  /** Returns the replica's present row. */
  readonly lookAt: (place: string) => Replica | undefined;
  /** Returns the present rows of its volumes. */
  readonly volumesOf: (replica: Replica) => readonly Volume[];
};

export type Keeper = {
  /** Its present state. */
  report(): ReplicaReport;
  /** @param isHurried this member may be cut off, so there is no time for clients to go elsewhere */
  stop(isHurried: boolean): void;
  /** Whether nothing is left of it here. */
  isGone(): boolean;
  /** Whether it ran here, and so nowhere else; or this boot was the one to begin it. */
  wasHere(): boolean;
};

/** Shared by the functions below. */
type Life = Keeping & {
  /** `NAME/ID`. */
  readonly place: string;
  readonly replica: Replica;
  /** Aborted when the replica is to end. */
  readonly signal: AbortSignal;
  say(state: State, details?: Partial<ReplicaReport>): void;
  /** null if it has no container here. */
  find(): Promise<Container | null>;
  /** Call it before creating a container. @throws the reason of `signal` if another boot has begun the replica */
  claim(): Promise<void>;
};

/** Time for clients to notice that it stops. */
const drainMs = 2_000;
/** Time for a container to end by itself. */
const endSecondsOf = ({ stopGraceMs = 10_000 }: Replica): number => Math.ceil(stopGraceMs / 1_000);
/** Interval between attempts while the engine does not answer. */
const awayMs = 2_000;
const backoff = { firstMs: 1_000, mostMs: 60_000 } as const;
/** The pause before a restart, after that many earlier failures in a row. */
export const pauseMs = (failures: number): number =>
  Math.min(backoff.firstMs * 2 ** failures, backoff.mostMs);
/** If it ran for this long before it ended, the next pause is the shortest again. */
const settledMs = 60_000;
const reasonMax = 1_000;
const tailLines = 5;

/** @param deployment null if it no longer exists, and the rest of the replica has to be removed */
export function keepReplica(
  keeping: Keeping,
  replica: Replica,
  deployment: Deployment | null,
): Keeper {
  const stopping = new AbortController();
  const { signal } = stopping;
  let reported: ReplicaReport = { ...replica };
  let [isGone, isHurried, wasHere] = [false, false, false];
  let why: string | null = null;
  const place = `${replica.deployment}/${replica.id}`;
  const life: Life = {
    ...keeping,
    replica,
    signal,
    place,
    folder: join(keeping.folder, folderFor(place)),
    say(state, { reason = null, ...details } = {}) {
      const short = reason && shortened(reason);
      reported = { ...reported, exitCode: null, urls: [], ...details, reason: short, state };
    },
    async find() {
      const container = await findContainer(keeping.workloadHost, place);
      wasHere ||= container?.isRunning === true;
      return container;
    },
    async claim() {
      if (wasHere) return;
      // The log only records which boot began a replica if something is reported about it.
      if (replica.atMostOnce && reported.state === "pending") life.say("pulling");
      wasHere = await keeping.boot.begins(() => keeping.lookAt(place), signal);
      if (wasHere) return;
      why = "its container is not here, and may run on where this member ran before";
      stopping.abort();
      signal.throwIfAborted();
    },
  };

  async function live(): Promise<void> {
    const isToRun = deployment !== null && replica.wanted;
    const socket = isToRun ? await runWithSocket(life, deployment, () => reported) : null;
    const hasClients = reported.state === "healthy" && reported.urls.length > 0;
    life.say("stopping", { reason: why });
    if (hasClients && !isHurried) await pause(drainMs);
    await clear(life, socket, () => (isHurried ? 0 : endSecondsOf(replica)));
    isGone = true;
  }

  live().catch((error) => life.say("exited", { reason: reasonOf(error) }));
  return {
    report: () => reported,
    isGone: () => isGone,
    wasHere: () => wasHere,
    stop(hurried) {
      isHurried ||= hurried;
      stopping.abort();
    },
  };
}

/** Short, because the length of the socket's path is limited. No two replicas have the same. */
export const folderFor = (place: string): string =>
  createHash("sha256").update(place).digest("hex").slice(0, 16);

/** Shortens a reason for the state, without leaving half a character. */
export const shortened = (reason: string): string =>
  reason.slice(0, reasonMax).toWellFormed().replaceAll("\0", "");

/** Runs the replica until it is to end. @returns its socket, which it may use to the last; null if it never had one */
async function runWithSocket(
  life: Life,
  deployment: Deployment,
  reported: () => ReplicaReport,
): Promise<WorkloadSocket | null> {
  const { replica, signal, folder, at } = life;
  const { image, spec, name } = deployment;
  const fence = Number.parseInt(replica.id, 10);
  const asker = { deployment: name, replica: replica.id, image: image ?? spec.image, fence };
  const socket = await opened(life, () => openWorkloadSocket(folder, at, asker));
  if (socket === null) return null;
  await keepUp(life, deployment, reported).catch((error) => {
    if (!signal.aborted) throw error;
  });
  // A replica that is not restarted keeps its final state.
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
  return socket;
}

/** Retries until the socket is open. @returns null once the replica is to end */
async function opened(
  { signal, say }: Life,
  open: () => Promise<WorkloadSocket>,
): Promise<WorkloadSocket | null> {
  for (let failures = 0; !signal.aborted; failures += 1) {
    try {
      return await open();
    } catch (error) {
      say("exited", { reason: `its socket cannot be opened: ${reasonOf(error)}` });
      await pause(pauseMs(failures), undefined, { signal }).catch(() => undefined);
    }
  }
  return null;
}

async function keepUp(
  life: Life,
  deployment: Deployment,
  reported: () => ReplicaReport,
): Promise<void> {
  const { signal, say } = life;
  // A finished task stays finished, even if its container was lost.
  if (isDone(life.replica, deployment.spec)) return;
  let isFirst = true;
  for (let failures = 0; ; ) {
    const beganMs = performance.now();
    const ended = await runOnce(life, deployment, isFirst).catch((error: unknown) => ({
      exitCode: null,
      reason: reasonOf(error),
      isKnown: !(error instanceof EngineError && error.status === 0),
    }));
    signal.throwIfAborted();
    const { reason, exitCode } = ended;
    if (!ended.isKnown) {
      // The container may still run, and is then found again.
      say("unhealthy", { reason });
      await pause(awayMs, undefined, { signal });
      continue;
    }
    isFirst = false;
    say("exited", { reason, exitCode });
    const { restart } = deployment.spec.policy;
    if (restart === "never" || isDone({ state: "exited", exitCode }, deployment.spec)) return;
    if (performance.now() - beganMs > settledMs) failures = 0;
    await pause(pauseMs(failures), undefined, { signal });
    failures += 1;
    say("exited", { reason, exitCode, restarts: reported().restarts + 1 });
  }
}

/** @param isFirst whether it is this process's first attempt @returns how it ended */
async function runOnce(life: Life, deployment: Deployment, isFirst: boolean) {
  const { workloadHost, folder } = life;
  let container = await life.find();
  const isOld = isOutdated(life, deployment);
  // A container of an earlier process keeps running, or keeps its result.
  const isLeft = container?.isRunning
    ? isOld || (await seesFolder(container, folder))
    : isFirst && container?.hasRun === true;
  if (!isLeft) {
    await life.claim();
    container = await begin(life, deployment, container);
  }
  if (container === null) throw new Error("somebody else removed its container");
  const { id } = container;
  const health = isOld ? null : deployment.spec.health;
  const problem = container.isRunning ? await watch(life, health, container) : null;
  if (problem !== null) await stopContainer(workloadHost, id, endSecondsOf(life.replica));
  const last = (await logsOf(workloadHost, id, tailLines).catch(() => "")).trim();
  const ended = await inspectContainer(workloadHost, id);
  const how = problem ?? ended?.why ?? "";
  const why = how === "" ? `it ended with ${ended?.exitCode ?? "its container"}` : how;
  const reason = last === "" ? why : `${why}: ${last}`;
  return { exitCode: problem === null ? (ended?.exitCode ?? null) : null, reason, isKnown: true };
}

async function begin(
  life: Life,
  deployment: Deployment,
  old: Container | null,
): Promise<Container | null> {
  const { workloadHost, place, replica, folder, signal, say, envOf, loginOf, guarded } = life;
  if (isOutdated(life, deployment)) throw new Error("its deployment has changed meanwhile");
  expectFree(workloadHost.endpoint, replica.published, life.addresses());
  if (old !== null)
    await removeContainer(workloadHost, old.id, old.isRunning ? endSecondsOf(replica) : 0);
  const { spec: template, image: known } = deployment;
  const image = known ?? template.image;
  const volumes = await bringImage(workloadHost.engine, image, () => {
    say("pulling");
    return loginOf(deployment);
  });
  say("starting");
  const env = await envOf(deployment);
  const mounts = await mountVolumes(workloadHost, template, life.volumesOf(replica));
  signal.throwIfAborted();
  const id = await makeContainer(workloadHost, {
    place,
    template,
    image,
    volumes,
    mounts,
    env,
    folder,
    aloneMsMax: replica.stopAfterDisconnectMs,
  });
  await guarded.mayStart(replica);
  signal.throwIfAborted();
  await startContainer(workloadHost, id);
  return inspectContainer(workloadHost, id);
}

/** Its template is no longer stored: it counts as healthy while it runs, and cannot be created again. */
const isOutdated = ({ replica }: Life, { generation }: Deployment): boolean =>
  generation !== replica.generation;

/** Retries until nothing is left of the replica. */
async function clear(
  { workloadHost, folder, say, find }: Life,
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
      say("stopping", { reason: reasonOf(error) });
      await pause(pauseMs(failures));
    }
  }
}
