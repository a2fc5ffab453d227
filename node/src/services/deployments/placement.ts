/** Starts and stops replicas: after any change, it looks at all deployments once. */
import type { Effect, Timer } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { nobodyCan, type Placing, place, publishedBy, type Start } from "./chooseMembers.ts";
import { isDone, nextStep, type Step } from "./rollout.ts";
import { placeOf, type Question } from "./sealedRoom.ts";
import { lostMs, silenceOf, silentMsOf, surelyOverMs } from "./silence.ts";
import {
  type Books,
  type Deployment,
  type Former,
  nameOf,
  note,
  type Replica,
  replicasOf,
  setWaiting,
  versionOf,
} from "./tables.ts";
import { hasVolumes, homesOf, volumesFor } from "./volumes.ts";

/** The default time that a unique replica runs on at a member that is cut off. */
const onlyOneMs = 30_000;
/**
 * Rows that one look writes, plus at most those of one more deployment. The log entry has to hold them, whatever
 * members and owners send, or nothing would ever be placed again.
 */
const changesMax = 200;
const whyMax = 1_000;

export function lookSoon(c: Books, look: Timer<null>): void {
  if (c.isLookDue.get() === true) return;
  c.isLookDue.set(true);
  c.at(c.now, look, null);
}

/**
 * @param judge asks whether members with sealed capacity have room, and then triggers another look
 * @returns whether another look is needed: there was more to write than fits, or some replicas were started and more
 * may follow, because members with sealed capacity answer for one at a time
 */
export function lookAtAll(c: Books, judge: Effect<readonly Question[]>): boolean {
  c.isLookDue.delete();
  let changes = loseReplicas(c);
  for (const [, replica] of c.replicas.entries()) {
    if (changes >= changesMax) return true;
    if (!replica.wanted || c.deployments.has(replica.deployment)) continue;
    stop(c, replica);
    changes += 1;
  }
  let hasMore = false;
  for (const [, deployment] of c.deployments.entries()) {
    if (changes >= changesMax) return true;
    const decision = lookAt(c, deployment, judge);
    changes += decision.changes;
    hasMore ||= decision.hasMore;
  }
  return hasMore;
}

function lookAt(c: Books, deployment: Deployment, judge: Effect<readonly Question[]>) {
  const former = c.formers.get(deployment.name) ?? null;
  const { step, placed } = decide(c, deployment, former);
  for (const replica of step.stop) stop(c, replica);
  for (const [nth, each] of placed.starts.entries()) start(c, deployment, each, nth);
  // New replicas come first: those that make room for them must not take it back.
  const before = { ...deployment, ...former };
  const restored = place(c, before, step.restore);
  const { length } = placed.starts;
  for (const [nth, each] of restored.starts.entries()) start(c, before, each, length + nth);
  const toAsk = [...placed.toAsk, ...restored.toAsk];
  for (const { left, ...question } of toAsk)
    c.verdicts.set(placeOf(question), { left, hasRoom: null });
  if (toAsk.length > 0) c.run(judge, toAsk);
  // While a question is open, the reason for waiting stays visible.
  const reason =
    deployment.image === null ? whyUnresolved(c, deployment) : (placed.waiting ?? whyNot(c, step));
  const why = reason?.slice(0, whyMax).toWellFormed() ?? null;
  const isNews = setWaiting(c, deployment.name, why);
  if (isNews && why !== null) note(c, deployment.name, { text: `waiting: ${why}` });
  const started = length + restored.starts.length;
  return {
    changes: step.stop.length + started + toAsk.length + Number(isNews),
    hasMore: started > 0 && (why ?? restored.waiting) !== null,
  };
}

/** Which replicas stop next, and where new ones start. It changes nothing. */
export function decide(c: Placing, deployment: Deployment, former: Former | null) {
  const isStaying = hasVolumes(deployment.spec);
  const remaining = thoseLeft(c, deployment.name).map((replica): Replica => {
    // An update must not count on a replica that stays with a silent member.
    return isStaying && silenceOf(c, replica) !== null
      ? { ...replica, state: "unhealthy" }
      : replica;
  });
  const departing = isStaying ? homesOf(c, deployment).spare : c.cluster.departing;
  const step = nextStep(deployment, remaining, { former, departing });
  const placed = place(c, deployment, step.start);
  if (placed.waiting === null || placed.starts.length > 0) return { step, placed };
  // A running replica may hold the resources that the next one needs.
  const making = nextStep(deployment, remaining, { former, departing, hasRoom: false });
  return { step: isOfHelp(c, deployment, making) ? making : step, placed };
}

/** Members with an engine say why they cannot resolve a tag. Without any, the reason has to come from here. */
function whyUnresolved(c: Books, { name }: Deployment): string | null {
  const said = c.waiting.get(name);
  return said === undefined || said.startsWith("no member can: ") ? nobodyCan(c) : said;
}

/** Whether stopping these replicas, besides those that stop anyway, makes room for one more. */
function isOfHelp(c: Placing, deployment: Deployment, { stop }: Step): boolean {
  const ending = stop.map(({ id }) => `${deployment.name}/${id}`);
  const replicas = rowsOf(
    [...c.replicas.entries()].filter(([at, { wanted }]) => wanted && !ending.includes(at)),
  );
  const { members, verdicts, volumes, cluster } = c;
  // Any strategy finds room for one if there is some, and the default is the cheapest.
  const strategies = { get: () => undefined };
  const placed = place(
    { replicas, members, verdicts, volumes, strategies, cluster },
    deployment,
    1,
  );
  // A member with sealed capacity is asked once they have stopped.
  return placed.starts.length + placed.toAsk.length > 0;
}

/** A `Map` has the type of rows too, but its `entries` ignores the prefix. */
function rowsOf<Row>(entries: readonly [string, Row][]): Rows<Row> {
  const rows = new Map(entries);
  return {
    get: (id) => rows.get(id),
    has: (id) => rows.has(id),
    entries: (prefix = "") => entries.filter(([id]) => id.startsWith(prefix)).values(),
    size: rows.size,
  };
}

/** Why no more of them can start; null if nothing prevents it. */
export function whyNot(c: Pick<Placing, "members">, { mayRun }: Pick<Step, "mayRun">) {
  if (mayRun === null) return null;
  const where = nameOf(c, mayRun.member);
  return `replica ${mayRun.id} may still run at ${where}, where nothing ends it: this starts when that member is back, or, if its machine is gone for good, when the contract has removed it`;
}

/** All replicas that may still run. A lost one is certainly over if it was to end by itself, and has had the time. */
function thoseLeft(c: Pick<Placing, "replicas" | "members">, name: string) {
  return replicasOf(c, name).filter((replica) => {
    const silentMs = silentMsOf(c, replica.member);
    // Replicas that are not unique may have been given up early, and their member may be back since.
    const isOver = replica.atMostOnce || silentMs >= surelyOverMs(replica);
    return replica.state !== "lost" || !isOver;
  });
}

function start(c: Books, deployment: Deployment, { member, placement }: Start, nth: number) {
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
    published: publishedBy(spec),
    atMostOnce: spec.policy.atMostOnce,
    stopAfterDisconnectMs:
      spec.policy.stopAfterDisconnectMs ?? (spec.policy.atMostOnce ? onlyOneMs : null),
    placement,
    ...(stopGraceMs !== undefined && { stopGraceMs }),
    ...(hasVolumes(spec) && { volumes: volumesFor(c, deployment, { id, member }) }),
  });
  note(c, name, { replica: id, member, state: "pending" });
}

export function stop(c: Books, replica: Replica): void {
  const { deployment, id, member } = replica;
  const stopping = { ...replica, wanted: false, state: "stopping", sinceMs: c.now } as const;
  c.replicas.set(`${deployment}/${id}`, stopping);
  note(c, deployment, { replica: id, member, state: "stopping" });
}

/**
 * Gives up the replicas of members that were silent for too long. They no longer count, and are stopped when their
 * member is back.
 *
 * @returns how many rows it wrote, at most `changesMax`
 */
function loseReplicas(c: Books): number {
  let changes = 0;
  for (const [place, replica] of c.replicas.entries()) {
    if (changes >= changesMax) break;
    const { member, deployment, id, state, atMostOnce } = replica;
    const version = versionOf(c, replica);
    if (version !== null && isDone(replica, version.spec)) continue;
    const isMember = c.cluster.members.includes(member);
    if (state === "lost") {
      // Nobody will ever report its end. Whoever removes a member is responsible for its machine.
      if (!isMember && c.replicas.delete(place)) changes += 1;
      continue;
    }
    // Nobody else has its data.
    if (isMember && replica.wanted && replica.volumes !== undefined) continue;
    const silentMs = silentMsOf(c, member);
    // The node of a removed member may run for a moment longer.
    const hasLeft = !isMember && !atMostOnce;
    if (!hasLeft && silentMs < (atMostOnce ? surelyOverMs(replica) : lostMs)) continue;
    const reason = hasLeft
      ? "its member has left the cluster"
      : `nothing was heard of its member for ${Math.round(silentMs / 1_000)} s`;
    const lost = { wanted: false, state: "lost", reason, sinceMs: c.now } as const;
    c.replicas.set(place, { ...replica, ...lost, urls: [] });
    note(c, deployment, { replica: id, member, state: "lost", text: reason });
    changes += 1;
  }
  return changes;
}
