/** Chooses the members on which new replicas start. It changes nothing. */
import type { Rows } from "../../framework/tables.ts";
import type { Job, Worker } from "../jobs/plan/types.ts";
import { plan, reasonFor } from "../jobs/plan.ts";
import { strategyFor, type WithStrategies } from "../jobs/strategy.ts";
import { type Question, roomAt, type Verdict } from "./sealedRoom.ts";
import { lostMs, silentMsOf } from "./silence.ts";
import type { DeploymentSpec } from "./spec.ts";
import {
  type Capacity,
  type Deployment,
  type Member,
  nameOf,
  type Replica,
  type Volume,
} from "./tables.ts";
import { hasVolumes, homesOf } from "./volumes.ts";

export type Placing = WithStrategies & {
  readonly replicas: Rows<Replica>;
  readonly members: Rows<Member>;
  readonly verdicts: Rows<Verdict>;
  readonly volumes: Rows<Volume>;
  readonly cluster: { readonly members: readonly string[]; readonly departing: readonly string[] };
};

/** `placement` says why this member was chosen. */
export type Start = { readonly member: string; readonly placement: string };
type Placed = {
  readonly starts: readonly Start[];
  /** Why there are not more; null if there is room for all. */
  readonly waiting: string | null;
  /** Members that may have room, but have not answered yet. */
  readonly toAsk: readonly Question[];
};
type Wanted = Pick<Deployment, "name" | "spec" | "generation">;

/** On which members so many more replicas would start. */
export function place(c: Placing, wanted: Wanted, count: number): Placed {
  if (count === 0) return { starts: [], waiting: null, toAsk: [] };
  const staying = c.cluster.members.filter((member) => !c.cluster.departing.includes(member));
  return hasVolumes(wanted.spec)
    ? placeWithVolumes(c, wanted, count, staying)
    : placeAmong(c, wanted, count, staying);
}

/** Replicas go to their homes. Other members get one only while there are fewer homes than replicas. */
function placeWithVolumes(c: Placing, wanted: Wanted, count: number, staying: readonly string[]) {
  const { homes } = homesOf(c, wanted);
  const taken = [...c.replicas.entries(`${wanted.name}/`)].map(([, { member }]) => member);
  const tries = homes
    .filter((member) => !taken.includes(member))
    .map((member) => placeAtHome(c, wanted, member));
  const atHome = tries.flatMap(({ starts }) => starts).length;
  const newCount = Math.min(count - atHome, wanted.spec.replicas - homes.length);
  if (newCount > 0) {
    const others = staying.filter((member) => !homes.includes(member) && !taken.includes(member));
    const full = { starts: [], waiting: oneEach, toAsk: [] };
    tries.push(others.length === 0 ? full : placeAmong(c, wanted, newCount, others));
  }
  const starts = tries.flatMap((each) => each.starts).slice(0, count);
  if (starts.length === count) return { starts, waiting: null, toAsk: [] };
  const reasons = [
    ...homes.flatMap((member) => whyAway(c, member) ?? []),
    ...tries.flatMap(({ waiting }) => waiting ?? []),
  ];
  const waiting = reasons[0] ?? "its volumes are in use until the replica before it has ended";
  return { starts, waiting, toAsk: tries.flatMap(({ toAsk }) => toAsk) };
}

function placeAtHome(c: Placing, wanted: Wanted, member: string): Placed {
  const away = whyAway(c, member);
  if (away !== null) return { starts: [], waiting: away, toAsk: [] };
  const { starts, waiting, toAsk } = placeAmong(c, wanted, 1, [member]);
  return {
    starts: starts.map(() => ({ member, placement: "its volumes are there" })),
    waiting: waiting && `its volumes are at ${nameOf(c, member)}, and ${waiting}`,
    toAsk,
  };
}

/** @returns null if the member is there */
function whyAway(c: Placing, member: string): string | null {
  const isMember = c.cluster.members.includes(member);
  if (isMember && silentMsOf(c, member) < lostMs) return null;
  const how = isMember ? "is silent" : "has left the cluster";
  return `its volumes are at ${nameOf(c, member)}, which ${how}: to begin elsewhere without their data, use \`deployment remove-volume\``;
}

/** For `pareto`. Replicas are all alike, so there are few plans, and one look may place 200 deployments. */
const evaluationsMax = 120;
const oneEach = "each member that could has one already";

function placeAmong(c: Placing, wanted: Wanted, count: number, among: readonly string[]): Placed {
  const { name, spec, generation } = wanted;
  const toAsk: Question[] = [];
  const hosts = hostsFor(c, wanted, among, toAsk);
  if (typeof hosts === "string") return { starts: [], waiting: hosts, toAsk };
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
  const strategy = strategyFor(c, "containers");
  // Deployments without room are looked at again and again, and a search would find none either.
  const quick = plan(hosts, jobs);
  const isSettled = strategy === undefined || quick.assignments.length === 0;
  const chosen = isSettled ? quick : plan(hosts, jobs, { strategy, evaluationsMax });
  const { assignments, waiting } = chosen;
  const starts = assignments
    .filter(({ worker }, nth, all) => {
      return !isAlone(spec) || all.findIndex((each) => each.worker === worker) === nth;
    })
    .map((each) => ({ member: each.worker, placement: reasonFor(chosen, each) }));
  if (starts.length === count) return { starts, waiting: null, toAsk: [] };
  const [unplaced] = waiting;
  const why = unplaced === undefined ? oneEach : (shortage(c, spec, hosts, starts) ?? unplaced.why);
  return { starts, waiting: `there is no room for ${count - starts.length} more: ${why}`, toAsk };
}

/** What is wanted and what is free after these starts; null if no machine is large enough, or one does not tell. */
function shortage(
  c: Placing,
  { resources }: DeploymentSpec,
  hosts: readonly Worker[],
  starts: readonly Start[],
): string | null {
  const large = hosts.filter(
    ({ total }) => total.cpu >= resources.cpu && total.memoryMb >= resources.memoryMb,
  );
  const isSealed = large.some(({ address }) => c.members.get(address)?.sealed !== null);
  if (large.length === 0 || isSealed) return null;
  const inWords = ({ cpu, memoryMb }: Capacity) =>
    `${Math.round(cpu * 100) / 100} CPUs and ${memoryMb} MB`;
  const free = large.map(({ address, free }) => {
    const here = starts.filter(({ member }) => member === address).map(() => ({ resources }));
    return `${inWords(leftOf(free, here))} at ${nameOf(c, address)}`;
  });
  return `each needs ${inWords(resources)}; free are ${free.join(", ")}`;
}

/** Why no member can run or look up an image; null if one can, or none has given a reason. */
export function nobodyCan(c: Pick<Placing, "members" | "cluster">): string | null {
  const members = c.cluster.members.flatMap((member) => c.members.get(member) ?? []);
  const reasons = members.some(isReady) ? null : reasonsOf(members);
  // Commands give up when all members lack an engine. One that is still starting may have one.
  const unheard = c.cluster.members.length - members.length;
  return reasons === null || unheard === 0 ? reasons : `${reasons}; ${unheard} not heard yet`;
}

function reasonsOf(members: readonly Member[]): string | null {
  const reasons = [...new Set(members.flatMap(({ reason }) => reason ?? []))];
  return reasons.length === 0 ? null : `no member can: ${reasons.join("; ")}`;
}

/** The members that may run it, or why there are none. */
function hostsFor(
  c: Placing,
  { name, spec, generation }: Wanted,
  among: readonly string[],
  toAsk: Question[],
): readonly Worker[] | string {
  const { members: allowed } = spec.constraints;
  const isAllowed = (member: string) => allowed.length === 0 || allowed.includes(member);
  const members = among.filter(isAllowed).flatMap((member) => c.members.get(member) ?? []);
  const able = members.filter(isReady);
  if (able.length === 0) {
    const otherwise =
      allowed.length === 0
        ? "no member has said yet what it can run"
        : "none of the members that it may run on is there";
    return reasonsOf(members) ?? otherwise;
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
    ? oneEach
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

function leftOf(capacity: Capacity | null, held: readonly Pick<Replica, "resources">[]): Capacity {
  const left = (resource: keyof Capacity) =>
    held.reduce(
      (free, { resources }) => Math.max(0, free - resources[resource]),
      capacity?.[resource] ?? 0,
    );
  return { cpu: left("cpu"), memoryMb: left("memoryMb") };
}

const isReady = ({ capacity, sealed, silentMs }: Member): boolean =>
  (capacity !== null || sealed !== null) && silentMs < lostMs;
const isThere = ({ state }: Replica): boolean => state !== "lost";
export const publishedBy = ({ ports }: DeploymentSpec): number[] =>
  ports.flatMap(({ published }) => published ?? []);
/** Whether it allows at most one replica for each member. */
const isAlone = (spec: DeploymentSpec): boolean =>
  spec.spread === "require" || publishedBy(spec).length > 0 || hasVolumes(spec);
