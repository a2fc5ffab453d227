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
import { type Question, verdictKey } from "./sealedRoom.ts";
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

/** The default time that a unique replica runs on at a member that is cut off. */
const defaultStopAfterDisconnectMs = 30_000;
/**
 * Maximum rows that one reconciliation writes, plus at most those of one more deployment. The log entry has to hold them, whatever
 * members and owners send, or nothing would ever be placed again.
 */
const changesMax = 200;
const reasonLengthMax = 1_000;

export function scheduleReconcile(c: DeploymentTables, reconcileTimer: Timer<null>): void {
  if (c.isLookDue.get() === true) return;
  c.isLookDue.set(true);
  c.at(c.now, reconcileTimer, null);
}

/**
 * @param checkCapacity asks whether members with sealed capacity have room, and then triggers another reconciliation
 * @returns whether another reconciliation is needed: there was more to write than fits, or some replicas were started and more
 * may follow, because members with sealed capacity answer for one at a time
 */
export function reconcileAll(
  c: DeploymentTables,
  checkCapacity: Effect<readonly Question[]>,
): boolean {
  c.isLookDue.delete();
  let changes = markLostReplicas(c);
  for (const [, replica] of c.replicas.entries()) {
    if (changes >= changesMax) return true;
    if (!replica.wanted || c.deployments.has(replica.deployment)) continue;
    stop(c, replica);
    changes += 1;
  }
  let hasMore = false;
  for (const [, deployment] of c.deployments.entries()) {
    if (changes >= changesMax) return true;
    const decision = reconcileDeployment(c, deployment, checkCapacity);
    changes += decision.changes;
    hasMore ||= decision.hasMore;
  }
  return hasMore;
}

function reconcileDeployment(
  c: DeploymentTables,
  deployment: Deployment,
  checkCapacity: Effect<readonly Question[]>,
) {
  const former = c.formers.get(deployment.name) ?? null;
  const { step, placed } = decideNextStep(c, deployment, former);
  for (const replica of step.stop) stop(c, replica);
  for (const [nth, each] of placed.starts.entries()) startReplica(c, deployment, each, nth);
  // New replicas come first: those that make room for them must not take it back.
  const before = { ...deployment, ...former };
  const restored = placeReplicas(c, before, step.restore);
  const { length } = placed.starts;
  for (const [nth, each] of restored.starts.entries()) startReplica(c, before, each, length + nth);
  const toAsk = [...placed.toAsk, ...restored.toAsk];
  for (const { left, ...question } of toAsk)
    c.verdicts.set(verdictKey(question), { left, hasRoom: null });
  if (toAsk.length > 0) c.run(checkCapacity, toAsk);
  // While a question is open, the reason for waiting stays visible.
  const reason =
    deployment.image === null
      ? explainUnresolvedImage(c, deployment)
      : (placed.waiting ?? explainBlockedStart(c, step));
  const why = reason?.slice(0, reasonLengthMax).toWellFormed() ?? null;
  const isChanged = setWaiting(c, deployment.name, why);
  if (isChanged && why !== null) recordEvent(c, deployment.name, { text: `waiting: ${why}` });
  const started = length + restored.starts.length;
  return {
    changes: step.stop.length + started + toAsk.length + Number(isChanged),
    hasMore: started > 0 && (why ?? restored.waiting) !== null,
  };
}

/** Which replicas stop next, and where new ones start. It changes nothing. */
export function decideNextStep(
  c: PlacementContext,
  deployment: Deployment,
  former: PreviousVersion | null,
) {
  const isPinnedToHome = hasVolumes(deployment.spec);
  const remaining = listPossiblyRunning(c, deployment.name).map((replica): Replica => {
    // An update must not count on a replica that stays with a silent member.
    return isPinnedToHome && describeSilence(c, replica) !== null
      ? { ...replica, state: "unhealthy" }
      : replica;
  });
  const departing = isPinnedToHome ? findHomes(c, deployment).spare : c.cluster.departing;
  const step = nextStep(deployment, remaining, { former, departing });
  const placed = placeReplicas(c, deployment, step.start);
  if (placed.waiting === null || placed.starts.length > 0) return { step, placed };
  // A running replica may hold the resources that the next one needs.
  const stepWithoutRoom = nextStep(deployment, remaining, { former, departing, hasRoom: false });
  return { step: freesRoom(c, deployment, stepWithoutRoom) ? stepWithoutRoom : step, placed };
}

/** Members with an engine say why they cannot resolve a tag. Without any, the reason has to come from here. */
function explainUnresolvedImage(c: DeploymentTables, { name }: Deployment): string | null {
  const reported = c.waiting.get(name);
  return reported === undefined || reported.startsWith("no member can: ")
    ? explainNoCapableMember(c)
    : reported;
}

/** Whether stopping these replicas, besides those that stop anyway, makes room for one more. */
function freesRoom(c: PlacementContext, deployment: Deployment, { stop }: RolloutStep): boolean {
  const ending = stop.map(({ id }) => `${deployment.name}/${id}`);
  const replicas = toRows(
    [...c.replicas.entries()].filter(([at, { wanted }]) => wanted && !ending.includes(at)),
  );
  const { members, verdicts, volumes, cluster } = c;
  // Any strategy finds room for one if there is some, and the default is the cheapest.
  const strategies = { get: () => undefined };
  const placed = placeReplicas(
    { replicas, members, verdicts, volumes, strategies, cluster },
    deployment,
    1,
  );
  // A member with sealed capacity is asked once they have stopped.
  return placed.starts.length + placed.toAsk.length > 0;
}

/** A `Map` has the type of rows too, but its `entries` ignores the prefix. */
function toRows<Row>(entries: readonly [string, Row][]): Rows<Row> {
  const rows = new Map(entries);
  return {
    get: (id) => rows.get(id),
    has: (id) => rows.has(id),
    entries: (prefix = "") => entries.filter(([id]) => id.startsWith(prefix)).values(),
    size: rows.size,
  };
}

/** Why no more of them can start; null if nothing prevents it. */
export function explainBlockedStart(
  c: Pick<PlacementContext, "members">,
  { mayRun }: Pick<RolloutStep, "mayRun">,
) {
  if (mayRun === null) return null;
  const where = memberName(c, mayRun.member);
  return `replica ${mayRun.id} may still run at ${where}, where nothing ends it: this starts when that member is back, or, if its machine is gone for good, when the contract has removed it`;
}

/**
 * All replicas that may still run. A lost one has certainly stopped if it was set to stop by itself, and that time has
 * passed.
 */
function listPossiblyRunning(c: Pick<PlacementContext, "replicas" | "members">, name: string) {
  return listReplicas(c, name).filter((replica) => {
    const silentMs = memberSilenceMs(c, replica.member);
    // Replicas that are not unique may have been given up early, and their member may be back since.
    const hasStopped = replica.atMostOnce || silentMs >= certainlyStoppedAfterMs(replica);
    return replica.state !== "lost" || !hasStopped;
  });
}

function startReplica(
  c: DeploymentTables,
  deployment: Deployment,
  { member, placement }: ReplicaStart,
  nth: number,
) {
  const { name, generation, spec } = deployment;
  const { stopGraceMs } = spec.policy;
  const id = `${c.index}-${nth}`;
  c.replicas.set(`${name}/${id}`, {
    id,
    deployment: name,
    generation,
    member,
    wanted: true,
    sinceMs: c.now,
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
    ...(hasVolumes(spec) && { volumes: assignVolumes(c, deployment, { id, member }) }),
  });
  recordEvent(c, name, { replica: id, member, state: "pending" });
}

export function stop(c: DeploymentTables, replica: Replica): void {
  const { deployment, id, member } = replica;
  const stopping = { ...replica, wanted: false, state: "stopping", sinceMs: c.now } as const;
  c.replicas.set(`${deployment}/${id}`, stopping);
  recordEvent(c, deployment, { replica: id, member, state: "stopping" });
}

/**
 * Gives up the replicas of members that were silent for too long. They no longer count, and are stopped when their
 * member is back.
 *
 * @returns how many rows it wrote, at most `changesMax`
 */
function markLostReplicas(c: DeploymentTables): number {
  let changes = 0;
  for (const [replicaKey, replica] of c.replicas.entries()) {
    if (changes >= changesMax) break;
    const { member, deployment, id, state, atMostOnce } = replica;
    const version = findReplicaVersion(c, replica);
    if (version !== null && isDone(replica, version.spec)) continue;
    const isMember = c.cluster.members.includes(member);
    if (state === "lost") {
      // Nobody will ever report its end. Whoever removes a member is responsible for its machine.
      if (!isMember && c.replicas.delete(replicaKey)) changes += 1;
      continue;
    }
    // Nobody else has its data.
    if (isMember && replica.wanted && replica.volumes !== undefined) continue;
    const silentMs = memberSilenceMs(c, member);
    // The node of a removed member may run for a moment longer.
    const hasLeft = !isMember && !atMostOnce;
    if (!hasLeft && silentMs < (atMostOnce ? certainlyStoppedAfterMs(replica) : lostMs)) continue;
    const reason = hasLeft
      ? "its member has left the cluster"
      : `nothing was heard of its member for ${Math.round(silentMs / 1_000)} s`;
    const lost = { wanted: false, state: "lost", reason, sinceMs: c.now } as const;
    c.replicas.set(replicaKey, { ...replica, ...lost, urls: [] });
    recordEvent(c, deployment, { replica: id, member, state: "lost", text: reason });
    changes += 1;
  }
  return changes;
}
