/** The reconciler: after any change it goes through all deployments once, and starts and stops replicas. */
import type { Effect, Timer } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import {
  explainNoCapableMember,
  listPublishedPorts,
  type PlacementContext,
  placeReplicas,
  type ReplicaStart,
} from "./chooseMembers.ts";
import { isDone, nextStep, type RolloutStep } from "./rollout.ts";
import { type CapacityQuestion, verdictKey } from "./sealedRoom.ts";
import { certainlyStoppedAfterMs, describeSilence, lostMs, memberSilenceMs } from "./silence.ts";
import {
  type Deployment,
  type DeploymentTables,
  findReplicaVersion,
  listReplicas,
  memberName,
  type PreviousVersion,
  type Replica,
  recordEvent,
  setWaiting,
} from "./tables.ts";
import { assignVolumes, findHomes, hasVolumes } from "./volumes.ts";

/** By default, an at-most-once replica keeps running for this long after its member is cut off. */
const defaultStopAfterDisconnectMs = 30_000;
/**
 * The maximum number of rows that one reconciliation writes. It can be exceeded by the rows of one deployment. The
 * writes must fit in one log entry regardless of what members and owners send, or no replica would ever be placed
 * again.
 */
const changesMax = 200;
const reasonLengthMax = 1_000;

export function scheduleReconcile(context: DeploymentTables, reconcileTimer: Timer<null>): void {
  if (context.isLookDue.get() === true) return;
  context.isLookDue.set(true);
  context.at(context.now, reconcileTimer, null);
}

/** How long a restored cluster waits for its members' first heartbeats. */
const firstReportsMs = 10_000;

/**
 * Schedules a reconciliation, and holds others back, until every member has reported or `firstReportsMs` has passed.
 * Otherwise the first member to report would get all replicas, and their volumes would keep them there.
 */
export function reconcileOnceReported(
  context: DeploymentTables,
  reconcileTimer: Timer<null>,
): void {
  context.isLookDue.set(true);
  context.at(context.now + (haveAllReported(context) ? 0 : firstReportsMs), reconcileTimer, null);
}

export const haveAllReported = ({ cluster, members }: DeploymentTables): boolean =>
  cluster.members.every((member) => members.has(member));

/**
 * @param checkCapacity the effect that checks whether members with sealed capacity have room, and then triggers another
 * reconciliation
 * @returns whether another reconciliation is needed. That is so if the writes did not fit in one entry. It is also so
 * if only some replicas could start, because sealed capacity is checked for one replica at a time
 */
export function reconcileAll(
  context: DeploymentTables,
  checkCapacity: Effect<readonly CapacityQuestion[]>,
): boolean {
  context.isLookDue.delete();
  let changes = markLostReplicas(context);
  for (const [, replica] of context.replicas.entries()) {
    if (changes >= changesMax) return true;
    if (!replica.wanted || context.deployments.has(replica.deployment)) continue;
    stopReplica(context, replica);
    changes += 1;
  }
  let hasMore = false;
  for (const [, deployment] of context.deployments.entries()) {
    if (changes >= changesMax) return true;
    const decision = reconcileDeployment(context, deployment, checkCapacity);
    changes += decision.changes;
    hasMore ||= decision.hasMore;
  }
  return hasMore;
}

function reconcileDeployment(
  context: DeploymentTables,
  deployment: Deployment,
  checkCapacity: Effect<readonly CapacityQuestion[]>,
) {
  const rollbackVersion = context.formers.get(deployment.name) ?? null;
  const { step, placed } = decideNextStep(context, deployment, rollbackVersion);
  for (const replica of step.stop) stopReplica(context, replica);
  for (const [startIndex, replicaStart] of placed.starts.entries())
    startReplica(context, deployment, replicaStart, startIndex);
  // Place the new replicas first, so that restored replicas of the previous version cannot take the capacity that was
  // freed for them.
  const previousVersion = { ...deployment, ...rollbackVersion };
  const restored = placeReplicas(context, previousVersion, step.restore);
  const { length } = placed.starts;
  for (const [startIndex, replicaStart] of restored.starts.entries())
    startReplica(context, previousVersion, replicaStart, length + startIndex);
  const capacityQuestions = [...placed.capacityQuestions, ...restored.capacityQuestions];
  for (const { left, ...question } of capacityQuestions)
    context.verdicts.set(verdictKey(question), { left, hasRoom: null });
  if (capacityQuestions.length > 0) context.run(checkCapacity, capacityQuestions);
  // While a capacity check is pending, the reason for waiting stays visible.
  const reason =
    deployment.image === null
      ? explainUnresolvedImage(context, deployment)
      : (placed.waiting ?? explainBlockedStart(context, step));
  const waitingReason = reason?.slice(0, reasonLengthMax).toWellFormed() ?? null;
  const isChanged = setWaiting(context, deployment.name, waitingReason);
  if (isChanged && waitingReason !== null)
    recordEvent(context, deployment.name, { text: `waiting: ${waitingReason}` });
  const started = length + restored.starts.length;
  return {
    changes: step.stop.length + started + capacityQuestions.length + Number(isChanged),
    hasMore: started > 0 && (waitingReason ?? restored.waiting) !== null,
  };
}

/** Which replicas stop next, and where new ones start. It changes nothing. */
export function decideNextStep(
  context: PlacementContext,
  deployment: Deployment,
  rollbackVersion: PreviousVersion | null,
) {
  const isPinnedToHome = hasVolumes(deployment.spec);
  const remaining = listPossiblyRunning(context, deployment.name).map((replica): Replica => {
    // A replica with volumes stays on its member even if that member is silent. An update must not count it as
    // available.
    return isPinnedToHome && describeSilence(context, replica) !== null
      ? { ...replica, state: "unhealthy" }
      : replica;
  });
  const departing = isPinnedToHome
    ? findHomes(context, deployment).spare
    : context.cluster.departing;
  const step = nextStep(deployment, remaining, { rollbackVersion, departing });
  const placed = placeReplicas(context, deployment, step.start);
  if (placed.waiting === null || placed.starts.length > 0) return { step, placed };
  // A running replica may hold the resources that the next one needs.
  const stepWithoutRoom = nextStep(deployment, remaining, {
    rollbackVersion,
    departing,
    hasRoom: false,
  });
  const afterStopping = placeAfterStopping(context, deployment, stepWithoutRoom);
  // A member with sealed capacity counts as having room. It is checked once the replicas have stopped.
  if (afterStopping.starts.length + afterStopping.capacityQuestions.length > 0)
    return { step: stepWithoutRoom, placed };
  // The old replica will not stop, so the obstacle is not that it holds the volumes.
  const waiting = isPinnedToHome ? afterStopping.waiting : placed.waiting;
  return { step, placed: { ...placed, waiting } };
}

/**
 * Members that have an engine report why they cannot resolve a tag. If no member has an engine, the reason is generated
 * here.
 */
function explainUnresolvedImage(context: DeploymentTables, { name }: Deployment): string | null {
  const reported = context.waiting.get(name);
  return reported === undefined || reported.startsWith("no member can: ")
    ? explainNoCapableMember(context)
    : reported;
}

/** Places one more replica as if these replicas, and the replicas that are already stopping, had ended. */
function placeAfterStopping(
  context: PlacementContext,
  deployment: Deployment,
  { stop: replicasToStop }: RolloutStep,
) {
  const stoppingKeys = replicasToStop.map(({ id }) => `${deployment.name}/${id}`);
  const replicas = toRows(
    [...context.replicas.entries()].filter(
      ([replicaKey, { wanted }]) => wanted && !stoppingKeys.includes(replicaKey),
    ),
  );
  const { members, verdicts, volumes, cluster } = context;
  // Every strategy finds room for a single replica if there is any, so use the default strategy, which is the fastest.
  const strategies = { get: () => undefined };
  return placeReplicas(
    { replicas, members, verdicts, volumes, strategies, cluster },
    deployment,
    1,
  );
}

/** Wraps entries as `Rows`. A plain `Map` would satisfy the type, but its `entries` ignores the prefix. */
function toRows<Row>(entries: readonly [string, Row][]): Rows<Row> {
  const rows = new Map(entries);
  return {
    get: (id) => rows.get(id),
    has: (id) => rows.has(id),
    entries: (prefix = "") => entries.filter(([id]) => id.startsWith(prefix)).values(),
    size: rows.size,
  };
}

/** Explains why no more replicas can start; null if nothing prevents it. */
export function explainBlockedStart(
  context: Pick<PlacementContext, "members">,
  { possiblyRunning }: Pick<RolloutStep, "possiblyRunning">,
) {
  if (possiblyRunning === null) return null;
  const memberLabel = memberName(context, possiblyRunning.member);
  return `replica ${possiblyRunning.id} may still run at ${memberLabel}, where nothing ends it: this starts when that member is back, or, if its machine is gone for good, when the contract has removed it`;
}

/**
 * Returns all replicas that may still be running. A lost replica is excluded if it was configured to stop after a
 * disconnection, and that time has passed.
 */
function listPossiblyRunning(
  context: Pick<PlacementContext, "replicas" | "members">,
  name: string,
) {
  return listReplicas(context, name).filter((replica) => {
    const silentMs = memberSilenceMs(context, replica.member);
    // A replica without `atMostOnce` may have been marked lost before it stopped, and its member may have returned
    // since.
    const hasStopped = replica.atMostOnce || silentMs >= certainlyStoppedAfterMs(replica);
    return replica.state !== "lost" || !hasStopped;
  });
}

function startReplica(
  context: DeploymentTables,
  deployment: Deployment,
  { member, placement }: ReplicaStart,
  startIndex: number,
) {
  const { name, generation, spec } = deployment;
  const { stopGraceMs } = spec.policy;
  const id = `${context.index}-${startIndex}`;
  context.replicas.set(`${name}/${id}`, {
    id,
    deployment: name,
    generation,
    member,
    wanted: true,
    sinceMs: context.now,
    state: "pending",
    reason: null,
    exitCode: null,
    restarts: 0,
    urls: [],
    boot: null,
    resources: spec.resources,
    published: listPublishedPorts(spec),
    atMostOnce: spec.policy.atMostOnce,
    stopAfterDisconnectMs:
      spec.policy.stopAfterDisconnectMs ??
      (spec.policy.atMostOnce ? defaultStopAfterDisconnectMs : null),
    placement,
    ...(stopGraceMs !== undefined && { stopGraceMs }),
    ...(spec.login === true && { login: true }),
    ...(hasVolumes(spec) && { volumes: assignVolumes(context, deployment, { id, member }) }),
  });
  recordEvent(context, name, { replica: id, member, state: "pending" });
}

export function stopReplica(context: DeploymentTables, replica: Replica): void {
  const { deployment, id, member } = replica;
  const stopping = { ...replica, wanted: false, state: "stopping", sinceMs: context.now } as const;
  context.replicas.set(`${deployment}/${id}`, stopping);
  recordEvent(context, deployment, { replica: id, member, state: "stopping" });
}

/**
 * Marks replicas as lost if their member has been silent for too long. Lost replicas no longer count, and are stopped
 * when their member returns.
 *
 * @returns how many rows were written, at most `changesMax`
 */
function markLostReplicas(context: DeploymentTables): number {
  let changes = 0;
  for (const [replicaKey, replica] of context.replicas.entries()) {
    if (changes >= changesMax) break;
    const { member, deployment, id, state, atMostOnce } = replica;
    const version = findReplicaVersion(context, replica);
    if (version !== null && isDone(replica, version.spec)) continue;
    const isMember = context.cluster.members.includes(member);
    if (state === "lost") {
      // A removed member will never report that the replica has stopped. Whoever removes a member is responsible for
      // its machine.
      if (!isMember && context.replicas.delete(replicaKey)) changes += 1;
      continue;
    }
    // A replica with volumes stays assigned, because no other member has its data.
    if (isMember && replica.wanted && replica.volumes !== undefined) continue;
    const silentMs = memberSilenceMs(context, member);
    // The node of a removed member may keep running briefly, so an at-most-once replica still waits for the timeout.
    const hasLeft = !isMember && !atMostOnce;
    if (!hasLeft && silentMs < (atMostOnce ? certainlyStoppedAfterMs(replica) : lostMs)) continue;
    const reason = hasLeft
      ? "its member has left the cluster"
      : `nothing was heard of its member for ${Math.round(silentMs / 1_000)} s`;
    const lost = { wanted: false, state: "lost", reason, sinceMs: context.now } as const;
    context.replicas.set(replicaKey, { ...replica, ...lost, urls: [] });
    recordEvent(context, deployment, { replica: id, member, state: "lost", text: reason });
    changes += 1;
  }
  return changes;
}
