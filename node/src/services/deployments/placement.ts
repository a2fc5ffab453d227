/** Starts and stops replicas: after any change, it looks at all deployments once. */
import type { Effect, Timer } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import { type Job, plan, type Worker } from "../jobs/plan.ts";
import { isDone, nextStep, type Step } from "./rollout.ts";
import { placeOf, type Question, roomAt, type Verdict } from "./sealedRoom.ts";
import type { DeploymentSpec } from "./spec.ts";
import {
  type Books,
  type Capacity,
  type Deployment,
  type Member,
  nameOf,
  note,
  type Replica,
  setWaiting,
  versionOf,
} from "./tables.ts";

/** After so long without a sign of life, a member gets no replicas, and its own start elsewhere. */
export const lostMs = 10_000;
/** The default time that a unique replica runs on at a member that is cut off. */
const onlyOneMs = 30_000;
/** Time for a member's engine to end a container, after the time at which it begins to. */
const endingMs = 20_000;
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
  const remaining = thoseLeft(c, deployment.name);
  const former = c.formers.get(deployment.name) ?? null;
  const { departing } = c.cluster;
  let step = nextStep(deployment, remaining, { former, departing });
  const placed = place(c, deployment, step.start);
  if (placed.waiting !== null && placed.members.length === 0) {
    // A running replica may hold the resources that the next one needs.
    const making = nextStep(deployment, remaining, { former, departing, hasRoom: false });
    if (isOfHelp(c, deployment, making)) step = making;
  }
  for (const replica of step.stop) stop(c, replica);
  for (const [nth, member] of placed.members.entries()) start(c, deployment, member, nth);
  // New replicas come first: those that make room for them must not take it back.
  const before = { ...deployment, ...former };
  const restored = place(c, before, step.restore);
  const { length } = placed.members;
  for (const [nth, member] of restored.members.entries()) start(c, before, member, length + nth);
  const toAsk = [...placed.toAsk, ...restored.toAsk];
  for (const { left, ...question } of toAsk)
    c.verdicts.set(placeOf(question), { left, hasRoom: null });
  if (toAsk.length > 0) c.run(judge, toAsk);
  // While a question is open, the reason for waiting stays visible.
  const why = (placed.waiting ?? whyNot(c, step))?.slice(0, whyMax).toWellFormed() ?? null;
  const isNews = deployment.image !== null && setWaiting(c, deployment.name, why);
  if (isNews && why !== null) note(c, deployment.name, { text: `waiting: ${why}` });
  const started = length + restored.members.length;
  return {
    changes: step.stop.length + started + toAsk.length + Number(isNews),
    hasMore: started > 0 && (why ?? restored.waiting) !== null,
  };
}

/** Whether stopping these replicas, besides those that stop anyway, makes room for one more. */
function isOfHelp(c: Books, deployment: Deployment, { stop }: Step): boolean {
  const ending = stop.map(({ id }) => `${deployment.name}/${id}`);
  const replicas = new Map(
    [...c.replicas.entries()].filter(([at, { wanted }]) => wanted && !ending.includes(at)),
  );
  const { members, verdicts, cluster } = c;
  const placed = place({ replicas, members, verdicts, cluster }, deployment, 1);
  // A member with sealed capacity is asked once they have stopped.
  return placed.members.length + placed.toAsk.length > 0;
}

/** Why no more of them can start; null if nothing prevents it. */
export function whyNot(c: Pick<Placing, "members">, { mayRun }: Pick<Step, "mayRun">) {
  if (mayRun === null) return null;
  const where = nameOf(c, mayRun.member);
  return `replica ${mayRun.id} may still run at ${where}, where nothing ends it: this starts when that member is back, or, if its machine is gone for good, when the contract has removed it`;
}

/** The oldest come first. */
export function replicasOf(c: { readonly replicas: Rows<Replica> }, name: string) {
  const all = [...c.replicas.entries(`${name}/`)].map(([, replica]) => replica);
  return all.sort((a, b) => Number.parseInt(a.id, 10) - Number.parseInt(b.id, 10));
}

/** All replicas that may still run. A lost one is certainly over if it was to end by itself, and has had the time. */
export function thoseLeft(c: Pick<Placing, "replicas" | "members">, name: string) {
  return replicasOf(c, name).filter((replica) => {
    const silentMs = c.members.get(replica.member)?.silentMs ?? 0;
    // Replicas that are not unique may have been given up early, and their member may be back since.
    const isOver = replica.atMostOnce || silentMs >= surelyOverMs(replica);
    return replica.state !== "lost" || !isOver;
  });
}

/** So long after its member was last heard, a replica has certainly ended; infinite if nothing ends it there. */
export const surelyOverMs = ({ stopAfterDisconnectMs }: Replica): number =>
  (stopAfterDisconnectMs ?? Number.POSITIVE_INFINITY) + endingMs;

function start(c: Books, { name, generation, spec }: Deployment, member: string, nth: number) {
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
  });
  note(c, name, { replica: id, member, state: "pending" });
}

function stop(c: Books, replica: Replica): void {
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
    const silentMs = c.members.get(member)?.silentMs ?? 0;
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

export type Placing = {
  readonly replicas: Rows<Replica>;
  readonly members: Rows<Member>;
  readonly verdicts: Rows<Verdict>;
  readonly cluster: { readonly members: readonly string[]; readonly departing: readonly string[] };
};
type Placed = {
  readonly members: readonly string[];
  /** Why there are not more; null if there is room for all. */
  readonly waiting: string | null;
  /** Members that may have room, but have not answered yet. */
  readonly toAsk: readonly Question[];
};

/** On which members so many more replicas would start. */
export function place(
  c: Placing,
  { name, spec, generation }: Pick<Deployment, "name" | "spec" | "generation">,
  count: number,
): Placed {
  if (count === 0) return { members: [], waiting: null, toAsk: [] };
  const toAsk: Question[] = [];
  const hosts = hostsFor(c, { name, spec, generation }, toAsk);
  if (typeof hosts === "string") return { members: [], waiting: hosts, toAsk };
  const job = (nth: number): Job => ({
    id: String(nth).padStart(3, "0"),
    kind: "docker",
    needs: spec.resources,
    avoid: [],
    gpuModel: null,
    vramMb: 0,
    network: false,
    minReputation: 0,
    verifiedOnly: false,
    priority: 0,
    startByMs: 0,
    reward: 0,
    provider: null,
    replicaOf: `${name}/${generation}`,
  });
  const jobs = Array.from({ length: count }, (_, nth) => job(nth));
  const { assignments, waiting } = plan(hosts, jobs);
  const all = assignments.map(({ worker }) => worker);
  const members = isAlone(spec) ? [...new Set(all)] : all;
  if (members.length === count) return { members, waiting: null, toAsk: [] };
  const why = waiting[0]?.why ?? "each member that could has one already";
  return { members, waiting: `there is no room for ${count - members.length} more: ${why}`, toAsk };
}

/** The members that may run it, or why there are none. */
function hostsFor(
  c: Placing,
  { name, spec, generation }: Pick<Deployment, "name" | "spec" | "generation">,
  toAsk: Question[],
): readonly Worker[] | string {
  const { members: allowed } = spec.constraints;
  const isAllowed = (member: string) => allowed.length === 0 || allowed.includes(member);
  const staying = c.cluster.members.filter((member) => !c.cluster.departing.includes(member));
  const known = [...c.members.entries()].map(([, member]) => member);
  const members = known.filter(({ member }) => staying.includes(member) && isAllowed(member));
  const able = members.filter((candidate) => isAble(candidate) && candidate.silentMs < lostMs);
  if (able.length === 0) {
    const reasons = [...new Set(members.flatMap(({ reason }) => reason ?? []))].join("; ");
    if (reasons !== "") return `no member can: ${reasons}`;
    return allowed.length === 0
      ? "no member has said yet what it can run"
      : "none of the members that it may run on is there";
  }
  const held = [...c.replicas.entries()].map(([, replica]) => replica).filter(isThere);
  const workers = able.flatMap((candidate) => {
    const own = held.filter(({ member }) => member === candidate.member);
    const { sealed } = candidate;
    if (sealed === null) return workerOf(candidate, own);
    const room = roomAt(c.verdicts, { ...candidate, sealed }, own, spec.resources);
    if (typeof room === "object") toAsk.push(room);
    // Sealed capacities cannot be compared, so each counts as just enough.
    return room === true
      ? workerOf({ ...candidate, capacity: spec.resources }, own, spec.resources)
      : [];
  });
  if (workers.length === 0) return "none of the members that could has room, as far as they say";
  const ports = publishedBy(spec);
  const hasRoom = ({ address, replicas }: Worker): boolean => {
    const taken = held.flatMap(({ member, published }) => (member === address ? published : []));
    if (ports.some((port) => taken.includes(port))) return false;
    return !isAlone(spec) || replicas?.includes(`${name}/${generation}`) !== true;
  };
  const free = workers.filter(hasRoom);
  if (free.length > 0) return free;
  return ports.length === 0
    ? "each member that could has one already"
    : `port ${ports.join(", ")} is taken at each member that could`;
}

/** @param free the free capacity, if it is known without counting */
function workerOf(
  { member, capacity }: Member,
  held: readonly Replica[],
  free: Capacity = leftOf(capacity, held),
): Worker {
  return {
    address: member,
    group: member,
    verified: true,
    reputation: 1_000,
    latencyMs: null,
    free,
    total: capacity ?? free,
    price: 0,
    docker: true,
    wasm: false,
    network: true,
    gpuModel: null,
    vramMb: 0,
    replicas: held
      .filter(({ wanted }) => wanted)
      .map(({ deployment, generation }) => `${deployment}/${generation}`),
  };
}

function leftOf(capacity: Capacity | null, held: readonly Replica[]): Capacity {
  const left = (resource: keyof Capacity) =>
    held.reduce(
      (free, { resources }) => Math.max(0, free - resources[resource]),
      capacity?.[resource] ?? 0,
    );
  return { cpu: left("cpu"), memoryMb: left("memoryMb") };
}

const isAble = ({ capacity, sealed }: Member): boolean => capacity !== null || sealed !== null;
const isThere = ({ state }: Replica): boolean => state !== "lost";
const publishedBy = ({ ports }: DeploymentSpec): number[] =>
  ports.flatMap(({ published }) => published ?? []);
/** Whether it allows at most one replica for each member. */
const isAlone = (spec: DeploymentSpec): boolean =>
  spec.spread === "require" || publishedBy(spec).length > 0;
