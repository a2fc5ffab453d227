/**
 * The daemon that runs the replicas assigned to this member, and reports their state.
 *
 * Safety assumes: while containers run, this machine's monotonic clock neither stops nor runs slower than the other
 * members' clocks. A member that is cut off uses this clock to stop its at-most-once replicas before other members
 * start replacements. If this process fails to stop them, its guard does.
 */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../../errors.ts";
import type { At } from "../../../framework/service.ts";
import { createRelays } from "../project/relays.ts";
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
import { createLastHeard, heartbeatIntervalMs } from "./lastHeard.ts";
import { oneAtATime } from "./oneAtATime.ts";
import { buildRegistryAuth, decryptEnv, decryptFile } from "./openSecrets.ts";
import { pendingReports, pendingWithoutEngine } from "./pendingReports.ts";
import { isGivenUp } from "./portHolders.ts";
import {
  type ReplicaSupervisor,
  removeReplicaFiles,
  type SupervisorDependencies,
  superviseReplica,
  truncateReason,
} from "./replica.ts";
import { createGuardClient } from "./startGuard.ts";
import { deleteVolume } from "./volumes.ts";

type MemberContext = At<typeof deploymentTables>;

const pollIntervalMs = { busy: 250, idle: 1_000 } as const;
/** Interval for retries and for expensive checks. */
const retryMs = 10_000;

export type MachineOptions = {
  /** The socket of the container engine, such as /var/run/docker.sock; null if this member runs nothing. */
  readonly socket: string | null;
  /** Whether the member publishes its capacity only in sealed (encrypted) form. */
  readonly isSealed: boolean;
  /** The memory that the member offers to workloads; null to offer most of the machine's memory. */
  readonly memoryMb: number | null;
};
type EngineState = { readonly workloadHost: WorkloadHost } & Pick<Heartbeat, "capacity" | "sealed">;

export async function runWorkloads(
  context: MemberContext,
  machine: MachineOptions,
  report: HeartbeatReport,
): Promise<never> {
  const supervisors = new Map<string, ReplicaSupervisor>();
  try {
    return await superviseWorkloads(context, machine, report, supervisors);
  } finally {
    // Containers outlive a restart of their node. But after a recovery, the new cluster runs them.
    if (context.isAbandoned() && machine.socket !== null) {
      for (const supervisor of supervisors.values()) supervisor.stop(true);
      await removeAllContainers(context, machine.socket);
    }
  }
}

/** Includes those of an earlier process. Volumes stay, because their data is in no backup. */
async function removeAllContainers(context: MemberContext, socket: string): Promise<void> {
  while (context.isAbandoned()) {
    try {
      const { workloadHost } = await findWorkloadHost(socket, context);
      return await removeOrphans(workloadHost, context.folder, new Map());
    } catch (error) {
      const reason = getErrorMessage(error);
      context.warn({ reason }, "removing the abandoned containers failed, and will be retried");
      await pause(retryMs, undefined, { ref: false });
    }
  }
}

async function superviseWorkloads(
  context: MemberContext,
  machine: MachineOptions,
  report: HeartbeatReport,
  supervisors: Map<string, ReplicaSupervisor>,
): Promise<never> {
  const boot = createBoot();
  const heartbeats = createHeartbeatSender(context, report, boot);
  const lastHeard = createLastHeard();
  const pollEngine = createEngineMonitor(context, machine);
  const images = createImageResolver(context);
  const deleter = createVolumeDeleter(context);
  const relays = createRelays(context);
  const runOrphanCleanup = oneAtATime(context, "removing orphaned containers failed", retryMs);
  const guard = createGuardClient({
    socket: machine.socket ?? "",
    folder: context.folder,
    lastHeartbeatMs: heartbeats.lastHeartbeatMs,
  });
  const runGuardUpdate = oneAtATime(
    context,
    "the guard is not running, so nothing would stop unique replicas if this node hangs",
    pollIntervalMs.idle,
  );
  for (;;) {
    const view = readView(context);
    const { ownReplicas, otherMembers, deployments, self, isBusy } = view;
    const disconnectedMs = nowMs() - heartbeats.lastHeartbeatMs();
    const isCurrent = heartbeats.isViewCurrent(self);
    boot.observe(self);
    // Do not count other members as silent while this member is itself cut off.
    if (isBusy && disconnectedMs < lostMs) lastHeard.observe(otherMembers, disconnectedMs);
    else lastHeard.reset();
    const { engineState, reason } = pollEngine();
    if (engineState !== null) {
      const { workloadHost } = engineState;
      const supervision = { ...connectSupervisors(context), workloadHost, guard, boot, relays };
      if (
        [...ownReplicas.values()].some(
          ({ stopAfterDisconnectMs }) => stopAfterDisconnectMs !== null,
        )
      ) {
        runGuardUpdate(() => guard.update(workloadHost));
      }
      const members = context.members();
      const hasLeft = members.length > 0 && !members.includes(context.member);
      syncSupervisors(
        supervisors,
        { ownReplicas, isCurrent, disconnectedMs, hasLeft },
        (replica) => {
          const version = context.read((tables) => findReplicaVersion(tables, replica));
          return superviseReplica(
            supervision,
            replica,
            version ?? deployments.get(replica.deployment) ?? null,
          );
        },
      );
      if (isCurrent) {
        runOrphanCleanup(() => removeOrphans(workloadHost, context.folder, supervisors));
        relays.update(workloadHost);
      }
      images.update(workloadHost, deployments);
      deleter.update(workloadHost, view.unwantedVolumes);
    }
    heartbeats.send(
      {
        capacity: engineState?.capacity ?? null,
        sealed: engineState?.sealed ?? null,
        reason,
        images: images.unreported(view),
        deletedVolumes: deleter.unreported(view.unwantedVolumes),
        silent: lastHeard.listReportable(otherMembers),
        ...(machine.socket === null
          ? pendingWithoutEngine(ownReplicas, reason)
          : pendingReports(supervisors, ownReplicas, boot)),
      },
      view,
    );
    await pause(isBusy ? pollIntervalMs.busy : pollIntervalMs.idle, undefined, {
      signal: context.signal,
    });
  }
}

/** What supervisors need from the member's context. */
function connectSupervisors(
  context: MemberContext,
): Omit<SupervisorDependencies, "workloadHost" | "guard" | "boot" | "relays"> {
  return {
    memberContext: context,
    addresses: context.addresses,
    folder: context.folder,
    readReplica: (replicaKey: string) => context.read(({ replicas }) => replicas.get(replicaKey)),
    isGivenUp: (holder) => context.read((tables) => isGivenUp(tables, holder)),
    readVolumes: ({ deployment, volumes = [] }: Replica) =>
      context.read((tables) =>
        volumes.flatMap((id) => tables.volumes.get(`${deployment}/${id}`) ?? []),
      ),
    loadEnv: (deployment: Deployment) => decryptEnv(context, deployment),
    openSecret: (deployment, file) => decryptFile(context, deployment, file),
    // Read the current version, because an invalid registry login can be replaced while the replica keeps retrying.
    loadRegistryAuth: (deployment: Deployment) =>
      buildRegistryAuth(
        context,
        context.read((tables) =>
          findReplicaVersion(tables, { ...deployment, deployment: deployment.name }),
        ) ?? deployment,
      ),
  };
}

/** Sends heartbeats, and tracks which one the cluster has received. */
function createHeartbeatSender(context: MemberContext, report: HeartbeatReport, boot: Boot) {
  const runSend = oneAtATime(context, "reporting this member's containers to the cluster failed");
  let [sentCount, sentMs] = [0, Number.NEGATIVE_INFINITY];
  /**
   * The last heartbeat that the cluster accepted, and when it was sent. The member may have been disconnected since
   * then.
   */
  let lastAccepted = { nth: 0, atMs: Number.NEGATIVE_INFINITY };
  return {
    lastHeartbeatMs: () => lastAccepted.atMs,
    /** Whether this member's view of the cluster is at least as new as its own last report. */
    isViewCurrent(self: Member | undefined): boolean {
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
        const sent = { nth: sentCount + 1, atMs: nowMs() };
        [sentCount, sentMs] = [sent.nth, sent.atMs];
        await context.report(report, {
          ...heartbeat,
          endpoint: context.endpoint,
          beat: `${boot.id}/${sent.nth}`,
        });
        lastAccepted = sent;
      });
    },
  };
}

/** Connects to the container engine, and periodically checks that it is still reachable. */
function createEngineMonitor(
  context: MemberContext,
  { socket, isSealed, memoryMb }: MachineOptions,
) {
  const runEngineCheck = oneAtATime(
    context,
    "this member's container engine is unreachable",
    retryMs,
  );
  const reportProblem = context.dependsOn(
    "container engine",
    "this member starts and stops no containers",
  );
  /**
   * The state from the first successful check. It is reused, because sealing the capacity again would look like a
   * change each time.
   */
  let initialState: EngineState | null = null;
  let sealingKey: string | null = null;
  let latestStatus: { readonly engineState: EngineState | null; readonly reason: string | null } = {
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
          const { workloadHost, capacity } = await findWorkloadHost(socket, context, memoryMb);
          // The key changes when the cluster moves to a new KMS root.
          const key = isSealed ? await context.secret(capacityKey) : null;
          if (key !== sealingKey) [initialState, sealingKey] = [null, key];
          initialState ??=
            key === null
              ? { workloadHost, capacity, sealed: null }
              : { workloadHost, capacity: null, sealed: sealCapacity(key, capacity) };
          latestStatus = { engineState: initialState, reason: null };
          reportProblem(null);
        } catch (error) {
          const engineState = initialState && { ...initialState, capacity: null, sealed: null };
          latestStatus = { engineState, reason: truncateReason(getErrorMessage(error)) };
          reportProblem(latestStatus.reason);
          throw error;
        }
      });
    }
    return latestStatus;
  };
}

/** Resolves image tags to digests. New tags are resolved immediately, and unresolved tags are retried periodically. */
export function createImageResolver(context: MemberContext) {
  const runResolution = oneAtATime(context, "resolving image tags failed");
  let [images, lastResolvedMs]: [Heartbeat["images"], number] = [{}, Number.NEGATIVE_INFINITY];
  let attemptedGenerations: ReadonlySet<number> = new Set();
  type Deployments = View["deployments"];
  return {
    update(workloadHost: WorkloadHost, deployments: Deployments): void {
      const unresolved = [...deployments.values()].filter(({ image }) => image === null);
      const isNew = unresolved.some(({ generation }) => !attemptedGenerations.has(generation));
      if (!isNew && (unresolved.length === 0 || nowMs() - lastResolvedMs < retryMs)) return;
      runResolution(async () => {
        [lastResolvedMs, attemptedGenerations] = [
          nowMs(),
          new Set(unresolved.map(({ generation }) => generation)),
        ];
        images = await resolveImages(context, workloadHost, unresolved);
      });
    },
    /** The results that the cluster does not have yet. */
    unreported: ({
      deployments,
      waiting,
    }: Pick<View, "deployments" | "waiting">): Heartbeat["images"] =>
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
function createVolumeDeleter(context: MemberContext) {
  const runDeletion = oneAtATime(context, "deleting removed volumes failed", pollIntervalMs.idle);
  let deleted: readonly string[] = [];
  type Unwanted = ReadonlyMap<string, Volume>;
  return {
    update(workloadHost: WorkloadHost, unwanted: Unwanted): void {
      if (unwanted.size === 0) return;
      runDeletion(async () => {
        const deletedKeys: string[] = [];
        for (const [key, volume] of unwanted) {
          if (await deleteVolume(workloadHost, volume)) deletedKeys.push(key);
        }
        deleted = deletedKeys;
      });
    },
    /** The deletions that the cluster does not know of yet. */
    unreported: (unwanted: Unwanted) => deleted.filter((key) => unwanted.has(key)),
  };
}

type View = ReturnType<typeof readView>;

function readView(context: MemberContext) {
  return context.read(({ deployments, waiting, replicas, members, volumes }) => {
    const allMembers = [...members.entries()].map(([, member]) => member);
    return {
      deployments: new Map(deployments.entries()) as ReadonlyMap<string, Deployment>,
      waiting: new Map(waiting.entries()) as ReadonlyMap<string, string>,
      ownReplicas: new Map(
        [...replicas.entries()].filter(([, replica]) => replica.member === context.member),
      ),
      unwantedVolumes: new Map(
        [...volumes.entries()].filter(
          ([, { member, wanted }]) => member === context.member && !wanted,
        ),
      ),
      self: allMembers.find(({ member }) => member === context.member),
      otherMembers: allMembers.filter(({ member }) => member !== context.member),
      isBusy: deployments.size > 0 || replicas.size > 0,
    };
  });
}

type DesiredState = {
  /** Keyed by `NAME/ID`. */
  readonly ownReplicas: ReadonlyMap<string, Replica>;
  readonly isCurrent: boolean;
  readonly disconnectedMs: number;
  /** The contract has removed this member, and others run its replicas. */
  readonly hasLeft: boolean;
};

/** Starts and stops supervisors to match the desired state. */
function syncSupervisors(
  supervisors: Map<string, ReplicaSupervisor>,
  { ownReplicas, isCurrent, disconnectedMs, hasLeft }: DesiredState,
  supervise: (replica: Replica) => ReplicaSupervisor,
): void {
  for (const [replicaKey, supervisor] of supervisors) {
    const replica = ownReplicas.get(replicaKey);
    if (isCurrent && replica === undefined && supervisor.isRemoved())
      supervisors.delete(replicaKey);
    // A lost replica has already been replaced, so it must stop immediately.
    const isUrgent = replica === undefined || replica.state === "lost";
    if (isCurrent && replica?.wanted !== true) supervisor.stop(isUrgent);
  }
  for (const [replicaKey, replica] of ownReplicas) {
    const mayRunMs = replica.stopAfterDisconnectMs ?? Number.POSITIVE_INFINITY;
    if (hasLeft || disconnectedMs >= mayRunMs) supervisors.get(replicaKey)?.stop(true);
    else if (isCurrent && !supervisors.has(replicaKey))
      supervisors.set(replicaKey, supervise(replica));
  }
}

/** Removes containers with this member's label that an earlier process left, and that the cluster no longer lists. */
async function removeOrphans(
  workloadHost: WorkloadHost,
  folder: string,
  supervisors: ReadonlyMap<string, ReplicaSupervisor>,
): Promise<void> {
  for (const [replicaKey, { id }] of await listContainers(workloadHost)) {
    if (supervisors.has(replicaKey)) continue;
    await removeReplicaFiles(folder, replicaKey);
    await removeContainer(workloadHost, id, 0);
  }
}

async function resolveImages(
  context: MemberContext,
  { engine }: WorkloadHost,
  deployments: readonly Deployment[],
): Promise<Heartbeat["images"]> {
  const resolutions = deployments.map(async (deployment) => {
    const { name, generation, spec } = deployment;
    const resolving = buildRegistryAuth(context, deployment).then((login) =>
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
  return Object.fromEntries(await Promise.all(resolutions));
}
