/**
 * What each member does for its workloads: it runs the replicas that it was assigned, and reports their state.
 *
 * Safety assumes: this machine's monotonic clock neither stops nor runs slower than the others' while containers run.
 * By this clock, a member that is cut off stops its unique replicas before others start them. If this process fails to,
 * its guard does.
 */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../../errors.ts";
import type { At } from "../../../framework/service.ts";
import { capacityKey, sealCapacity } from "../sealedRoom.ts";
import { lostMs } from "../silence.ts";
import {
  type Deployment,
  type deploymentTables,
  findReplicaVersion,
  type Heartbeat,
  type HeartbeatReport,
  type Member,
  type Replica,
  type Volume,
} from "../tables.ts";
import { type Boot, createBoot } from "./boot.ts";
import { listContainers, removeContainer, type WorkloadHost } from "./containers.ts";
import { findWorkloadHost } from "./findWorkloadHost.ts";
import { nowMs } from "./guard.ts";
import { resolveImage } from "./image.ts";
import { createLastHeard } from "./lastHeard.ts";
import { oneAtATime } from "./oneAtATime.ts";
import { buildRegistryAuth, decryptEnv } from "./openSecrets.ts";
import { pendingReports, pendingWithoutEngine } from "./pendingReports.ts";
import { type ReplicaSupervisor, superviseReplica, truncateReason } from "./replica.ts";
import { createGuardClient } from "./startGuard.ts";
import { deleteVolume } from "./volumes.ts";

type MemberContext = At<typeof deploymentTables>;

const pollIntervalMs = { busy: 250, idle: 1_000 } as const;
/** Interval between heartbeats while there is anything to run. */
const heartbeatIntervalMs = 3_000;
/** Interval for retries and for expensive checks. */
const retryMs = 10_000;

export type OwnMachine = {
  /** The socket of the container engine, such as /var/run/docker.sock; null if this member runs nothing. */
  readonly socket: string | null;
  /** Whether it publishes its capacity only sealed. */
  readonly isSealed: boolean;
  /** The memory that it lends; null for most of the machine's. */
  readonly memoryMb: number | null;
};
type EngineState = { readonly workloadHost: WorkloadHost } & Pick<Heartbeat, "capacity" | "sealed">;

export async function runWorkloads(
  at: MemberContext,
  machine: OwnMachine,
  report: HeartbeatReport,
): Promise<never> {
  const supervisors = new Map<string, ReplicaSupervisor>();
  const boot = createBoot();
  const heartbeats = createHeartbeatSender(at, report, boot);
  const silence = createLastHeard();
  const engine = createEngineMonitor(at, machine);
  const images = createImageResolver(at);
  const deleter = createVolumeDeleter(at);
  const runOrphanCleanup = oneAtATime(at, "removing orphaned containers failed", retryMs);
  const guard = createGuardClient({
    socket: machine.socket ?? "",
    folder: at.folder,
    heardAtMs: heartbeats.heardAtMs,
  });
  const runGuardUpdate = oneAtATime(
    at,
    "the guard is not running, so nothing would stop unique replicas if this node hangs",
    pollIntervalMs.idle,
  );
  for (;;) {
    const view = readView(at);
    const { own, others, deployments, self, isBusy } = view;
    const disconnectedMs = nowMs() - heartbeats.heardAtMs();
    const isCurrent = heartbeats.isHeardIn(self);
    boot.observe(self);
    // If this member was cut off itself, it could not hear the others either.
    if (isBusy && disconnectedMs < lostMs) silence.observe(others);
    else silence.reset();
    const { engineState, reason } = engine();
    if (engineState !== null) {
      const { workloadHost } = engineState;
      const keeping = {
        workloadHost,
        at,
        addresses: at.addresses,
        folder: at.folder,
        guard,
        boot,
        readReplica: (replicaKey: string) => at.read(({ replicas }) => replicas.get(replicaKey)),
        readVolumes: ({ deployment, volumes = [] }: Replica) =>
          at.read((c) => volumes.flatMap((id) => c.volumes.get(`${deployment}/${id}`) ?? [])),
        loadEnv: (deployment: Deployment) => decryptEnv(at, deployment),
        // Reads the present version, because a wrong login gets replaced while the replica keeps trying.
        loadRegistryAuth: (deployment: Deployment) =>
          buildRegistryAuth(
            at,
            at.read((c) => findReplicaVersion(c, { ...deployment, deployment: deployment.name })) ??
              deployment,
          ),
      };
      if ([...own.values()].some(({ stopAfterDisconnectMs }) => stopAfterDisconnectMs !== null)) {
        runGuardUpdate(() => guard.update(workloadHost));
      }
      const members = at.members();
      const hasLeft = members.length > 0 && !members.includes(at.member);
      syncSupervisors(supervisors, { own, isCurrent, disconnectedMs, hasLeft }, (replica) => {
        const version = at.read((c) => findReplicaVersion(c, replica));
        return superviseReplica(
          keeping,
          replica,
          version ?? deployments.get(replica.deployment) ?? null,
        );
      });
      if (isCurrent)
        runOrphanCleanup(() =>
          removeOrphans(workloadHost, (replicaKey) => supervisors.has(replicaKey)),
        );
      images.update(workloadHost, deployments);
      deleter.update(workloadHost, view.unwanted);
    }
    heartbeats.send(
      {
        capacity: engineState?.capacity ?? null,
        sealed: engineState?.sealed ?? null,
        reason,
        images: images.found(view),
        deletedVolumes: deleter.done(view.unwanted),
        silent: silence.listReportable(others),
        ...(machine.socket === null
          ? pendingWithoutEngine(own, reason)
          : pendingReports(supervisors, own, boot)),
      },
      view,
    );
    await pause(isBusy ? pollIntervalMs.busy : pollIntervalMs.idle, undefined, {
      signal: at.signal,
    });
  }
}

/** Sends heartbeats, and tracks which one the cluster has received. */
function createHeartbeatSender(at: MemberContext, report: HeartbeatReport, boot: Boot) {
  const runSend = oneAtATime(at, "reporting this member's containers to the cluster failed");
  let [sentNth, sentMs] = [0, Number.NEGATIVE_INFINITY];
  /**
   * The last heartbeat that the cluster accepted, and when it was sent. The member may have been disconnected since
   * then.
   */
  let lastAccepted = { nth: 0, atMs: Number.NEGATIVE_INFINITY };
  return {
    heardAtMs: () => lastAccepted.atMs,
    /** Whether this member's view of the cluster is at least as new as its own last report. */
    isHeardIn(self: Member | undefined): boolean {
      const [beatBoot, nth] = self?.beat.split("/") ?? [];
      return lastAccepted.nth > 0 && beatBoot === boot.id && Number(nth) >= lastAccepted.nth;
    },
    send(
      heartbeat: Omit<Heartbeat, "beat">,
      { self, isBusy }: Pick<View, "self" | "isBusy">,
    ): void {
      const {
        replicas,
        images,
        silent,
        gone,
        deletedVolumes = [],
        capacity,
        sealed,
        reason,
      } = heartbeat;
      // A cluster that runs no workloads should write nothing to the log for them.
      if (capacity === null && sealed === null && self === undefined && !isBusy) return;
      const hasChanges =
        [replicas, images, silent, gone, deletedVolumes].some(
          (each) => Object.keys(each).length > 0,
        ) ||
        self?.capacity?.memoryMb !== capacity?.memoryMb ||
        self?.sealed?.memoryMb !== sealed?.memoryMb ||
        self?.reason !== reason;
      if (!hasChanges && !(isBusy && nowMs() - sentMs >= heartbeatIntervalMs)) return;
      runSend(async () => {
        const sent = { nth: sentNth + 1, atMs: nowMs() };
        [sentNth, sentMs] = [sent.nth, sent.atMs];
        await at.report(report, {
          ...heartbeat,
          endpoint: at.endpoint,
          beat: `${boot.id}/${sent.nth}`,
        });
        lastAccepted = sent;
      });
    },
  };
}

/** Connects to the engine, and checks whether it is still there. */
function createEngineMonitor(at: MemberContext, { socket, isSealed, memoryMb }: OwnMachine) {
  const runEngineCheck = oneAtATime(at, "this member's container engine is unreachable", retryMs);
  const reportProblem = at.dependsOn(
    "container engine",
    "this member starts and stops no containers",
  );
  /** The capacity as first found: sealing it again would look like a change each time. */
  let known: EngineState | null = null;
  let found: { readonly engineState: EngineState | null; readonly reason: string | null } = {
    engineState: null,
    reason:
      socket === null
        ? "it has no container engine (DOCKER_SOCKET)"
        : "its container engine has not answered yet",
  };
  return () => {
    if (socket !== null) {
      runEngineCheck(async () => {
        try {
          const { workloadHost, capacity } = await findWorkloadHost(socket, at, memoryMb);
          known ??= isSealed
            ? {
                workloadHost,
                capacity: null,
                sealed: sealCapacity(await at.secret(capacityKey), capacity),
              }
            : { workloadHost, capacity, sealed: null };
          found = { engineState: known, reason: null };
          reportProblem(null);
        } catch (error) {
          const engineState = known && { ...known, capacity: null, sealed: null };
          found = { engineState, reason: truncateReason(getErrorMessage(error)) };
          reportProblem(found.reason);
          throw error;
        }
      });
    }
    return found;
  };
}

/** Resolves tags to images: new ones at once, the others periodically. */
export function createImageResolver(at: MemberContext) {
  const resolving = oneAtATime(at, "resolving image tags failed");
  let [images, lastResolvedMs]: [Heartbeat["images"], number] = [{}, Number.NEGATIVE_INFINITY];
  let handled: ReadonlySet<number> = new Set();
  type Deployments = View["deployments"];
  return {
    update(workloadHost: WorkloadHost, deployments: Deployments): void {
      const unknown = [...deployments.values()].filter(({ image }) => image === null);
      const isNew = unknown.some(({ generation }) => !handled.has(generation));
      if (!isNew && (unknown.length === 0 || nowMs() - lastResolvedMs < retryMs)) return;
      resolving(async () => {
        [lastResolvedMs, handled] = [nowMs(), new Set(unknown.map(({ generation }) => generation))];
        images = await resolveAll(at, workloadHost, unknown);
      });
    },
    /** The results that the cluster does not have yet. */
    found: ({ deployments, waiting }: Pick<View, "deployments" | "waiting">): Heartbeat["images"] =>
      Object.fromEntries(
        Object.entries(images).filter(([name, { generation, image, reason }]) => {
          const deployment = deployments.get(name);
          const hasChanges = image !== null || waiting.get(name) !== reason;
          return deployment?.generation === generation && deployment.image === null && hasChanges;
        }),
      ),
  };
}

/** Deletes the volumes that their owners have removed. */
function createVolumeDeleter(at: MemberContext) {
  const deleting = oneAtATime(at, "removed volumes are not deleted", pollIntervalMs.idle);
  let deleted: readonly string[] = [];
  type Unwanted = ReadonlyMap<string, Volume>;
  return {
    update(workloadHost: WorkloadHost, unwanted: Unwanted): void {
      if (unwanted.size === 0) return;
      deleting(async () => {
        const gone: string[] = [];
        for (const [key, volume] of unwanted) {
          if (await deleteVolume(workloadHost, volume)) gone.push(key);
        }
        deleted = gone;
      });
    },
    /** The deletions that the cluster does not know of yet. */
    done: (unwanted: Unwanted) => deleted.filter((key) => unwanted.has(key)),
  };
}

type View = ReturnType<typeof readView>;

function readView(at: MemberContext) {
  return at.read(({ deployments, waiting, replicas, members, volumes }) => {
    const all = [...members.entries()].map(([, member]) => member);
    return {
      deployments: new Map(deployments.entries()) as ReadonlyMap<string, Deployment>,
      waiting: new Map(waiting.entries()) as ReadonlyMap<string, string>,
      own: new Map([...replicas.entries()].filter(([, replica]) => replica.member === at.member)),
      unwanted: new Map(
        [...volumes.entries()].filter(([, { member, wanted }]) => member === at.member && !wanted),
      ),
      self: all.find(({ member }) => member === at.member),
      others: all.filter(({ member }) => member !== at.member),
      isBusy: deployments.size > 0 || replicas.size > 0,
    };
  });
}

type DesiredState = {
  /** Keyed by `NAME/ID`. */
  readonly own: ReadonlyMap<string, Replica>;
  readonly isCurrent: boolean;
  readonly disconnectedMs: number;
  /** The contract has removed this member, and others run its replicas. */
  readonly hasLeft: boolean;
};

/** Starts and stops supervisors to match the desired state. */
function syncSupervisors(
  supervisors: Map<string, ReplicaSupervisor>,
  { own, isCurrent, disconnectedMs, hasLeft }: DesiredState,
  supervise: (replica: Replica) => ReplicaSupervisor,
): void {
  for (const [replicaKey, supervisor] of supervisors) {
    const replica = own.get(replicaKey);
    if (isCurrent && replica === undefined && supervisor.isGone()) supervisors.delete(replicaKey);
    // Others were started in place of a lost replica.
    const isUrgent = replica === undefined || replica.state === "lost";
    if (isCurrent && replica?.wanted !== true) supervisor.stop(isUrgent);
  }
  for (const [replicaKey, replica] of own) {
    const mayRunMs = replica.stopAfterDisconnectMs ?? Number.POSITIVE_INFINITY;
    if (hasLeft || disconnectedMs >= mayRunMs) supervisors.get(replicaKey)?.stop(true);
    else if (isCurrent && !supervisors.has(replicaKey))
      supervisors.set(replicaKey, supervise(replica));
  }
}

/** Removes containers with this member's label that an earlier process left, and that the cluster no longer lists. */
async function removeOrphans(
  workloadHost: WorkloadHost,
  isKnown: (replicaKey: string) => boolean,
): Promise<void> {
  for (const [replicaKey, { id }] of await listContainers(workloadHost)) {
    if (!isKnown(replicaKey)) await removeContainer(workloadHost, id, 0);
  }
}

async function resolveAll(
  at: MemberContext,
  { engine }: WorkloadHost,
  all: readonly Deployment[],
): Promise<Heartbeat["images"]> {
  const found = all.map(async (deployment) => {
    const { name, generation, spec } = deployment;
    const resolving = buildRegistryAuth(at, deployment).then((login) =>
      resolveImage(engine, spec.image, login),
    );
    const resolved = await resolving.then(
      (image) => ({ image, reason: null }),
      (error) => ({
        image: null,
        reason: truncateReason(`${spec.image}: ${getErrorMessage(error)}`),
      }),
    );
    return [name, { generation, ...resolved }] as const;
  });
  return Object.fromEntries(await Promise.all(found));
}
