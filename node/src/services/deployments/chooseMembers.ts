/** Chooses the members on which new replicas start. It changes nothing. */
import type { Rows } from "../../framework/tables.ts";
import { explainAssignment, plan } from "../scheduler/plan.ts";
import { findStrategy, type WithStrategies } from "../scheduler/strategy.ts";
import type { Job, Worker } from "../scheduler/types.ts";
import { checkSealedRoom, type Question, type Verdict } from "./sealedRoom.ts";
import { lostMs, memberSilenceMs } from "./silence.ts";
import type { DeploymentSpec } from "./spec.ts";
import {
  type Capacity,
  type Deployment,
  type Member,
  memberName,
  type Replica,
  type Volume,
} from "./tables.ts";
import { findHomes, hasVolumes } from "./volumes.ts";

export type PlacementContext = WithStrategies & {
  readonly replicas: Rows<Replica>;
  readonly members: Rows<Member>;
  readonly verdicts: Rows<Verdict>;
  readonly volumes: Rows<Volume>;
  readonly cluster: { readonly members: readonly string[]; readonly departing: readonly string[] };
};

/** `placement` says why this member was chosen. */
export type ReplicaStart = { readonly member: string; readonly placement: string };
type PlacementResult = {
  readonly starts: readonly ReplicaStart[];
  /** Why there are not more; null if there is room for all. */
  readonly waiting: string | null;
  /** Members that may have room, but have not answered yet. */
  readonly toAsk: readonly Question[];
};
type DeploymentToPlace = Pick<Deployment, "name" | "spec" | "generation">;

/** Chooses members for `count` more replicas. */
export function placeReplicas(
  c: PlacementContext,
  deployment: DeploymentToPlace,
  count: number,
): PlacementResult {
  if (count === 0) return { starts: [], waiting: null, toAsk: [] };
  const staying = c.cluster.members.filter((member) => !c.cluster.departing.includes(member));
  return hasVolumes(deployment.spec)
    ? placeWithVolumes(c, deployment, count, staying)
    : placeAmong(c, deployment, count, staying);
}

/** Replicas go to their homes. Other members get one only while there are fewer homes than replicas. */
function placeWithVolumes(
  c: PlacementContext,
  deployment: DeploymentToPlace,
  count: number,
  staying: readonly string[],
) {
  const { homes } = findHomes(c, deployment);
  const taken = [...c.replicas.entries(`${deployment.name}/`)].map(([, { member }]) => member);
  const attempts = homes
    .filter((member) => !taken.includes(member))
    .map((member) => placeAtHome(c, deployment, member));
  const atHome = attempts.flatMap(({ starts }) => starts).length;
  const newCount = Math.min(count - atHome, deployment.spec.replicas - homes.length);
  if (newCount > 0) {
    const others = staying.filter((member) => !homes.includes(member) && !taken.includes(member));
    const full = { starts: [], waiting: onePerMemberReason, toAsk: [] };
    attempts.push(others.length === 0 ? full : placeAmong(c, deployment, newCount, others));
  }
  const starts = attempts.flatMap((each) => each.starts).slice(0, count);
  if (starts.length === count) return { starts, waiting: null, toAsk: [] };
  const reasons = [
    ...homes.flatMap((member) => explainUnreachableHome(c, member) ?? []),
    ...attempts.flatMap(({ waiting }) => waiting ?? []),
  ];
  const waiting = reasons[0] ?? "its volumes are in use until the replica before it has ended";
  return {
    starts,
    waiting,
    toAsk: attempts.flatMap(({ toAsk: capacityQuestions }) => capacityQuestions),
  };
}

function placeAtHome(
  c: PlacementContext,
  deployment: DeploymentToPlace,
  member: string,
): PlacementResult {
  const unreachableReason = explainUnreachableHome(c, member);
  if (unreachableReason !== null) return { starts: [], waiting: unreachableReason, toAsk: [] };
  const { starts, waiting, toAsk: capacityQuestions } = placeAmong(c, deployment, 1, [member]);
  return {
    starts: starts.map(() => ({ member, placement: "its volumes are there" })),
    waiting: waiting && `its volumes are at ${memberName(c, member)}, and ${waiting}`,
    toAsk: capacityQuestions,
  };
}

/** @returns null if the member is reachable */
function explainUnreachableHome(c: PlacementContext, member: string): string | null {
  const isMember = c.cluster.members.includes(member);
  if (isMember && memberSilenceMs(c, member) < lostMs) return null;
  const how = isMember ? "is silent" : "has left the cluster";
  return `its volumes are at ${memberName(c, member)}, which ${how}: to begin elsewhere without their data, use \`deployment remove-volume\``;
}

/** For `pareto`. Replicas are all alike, so there are few plans, and one reconciliation may place 200 deployments. */
const evaluationsMax = 120;
const onePerMemberReason = "each member that could has one already";

function placeAmong(
  c: PlacementContext,
  deployment: DeploymentToPlace,
  count: number,
  among: readonly string[],
): PlacementResult {
  const { name, spec, generation } = deployment;
  const capacityQuestions: Question[] = [];
  const hosts = findCandidateHosts(c, deployment, among, capacityQuestions);
  if (typeof hosts === "string") return { starts: [], waiting: hosts, toAsk: capacityQuestions };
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
  const strategy = findStrategy(c, "containers");
  // Deployments without room are reconciled repeatedly, and a search would find none either.
  const quick = plan(hosts, jobs);
  const isSettled = strategy === undefined || quick.assignments.length === 0;
  const chosen = isSettled ? quick : plan(hosts, jobs, { strategy, evaluationsMax });
  const { assignments, waiting } = chosen;
  const starts = assignments
    .filter(({ worker }, nth, all) => {
      return !isOnePerMember(spec) || all.findIndex((each) => each.worker === worker) === nth;
    })
    .map((each) => ({ member: each.worker, placement: explainAssignment(chosen, each) }));
  if (starts.length === count) return { starts, waiting: null, toAsk: [] };
  const [unplaced] = waiting;
  const why =
    unplaced === undefined
      ? onePerMemberReason
      : (describeShortage(c, spec, hosts, starts) ?? unplaced.why);
  return {
    starts,
    waiting: `there is no room for ${count - starts.length} more: ${why}`,
    toAsk: capacityQuestions,
  };
}

/**
 * Describes the needed and the free capacity after these starts; null if no machine is large enough, or one has sealed
 * its capacity.
 */
function describeShortage(
  c: PlacementContext,
  { resources }: DeploymentSpec,
  hosts: readonly Worker[],
  starts: readonly ReplicaStart[],
): string | null {
  const large = hosts.filter(
    ({ total }) => total.cpu >= resources.cpu && total.memoryMb >= resources.memoryMb,
  );
  const isSealed = large.some(({ address }) => c.members.get(address)?.sealed !== null);
  if (large.length === 0 || isSealed) return null;
  const formatCapacity = ({ cpu, memoryMb }: Capacity) =>
    `${Math.round(cpu * 100) / 100} CPUs and ${memoryMb} MB`;
  const free = large.map(({ address, free }) => {
    const here = starts.filter(({ member }) => member === address).map(() => ({ resources }));
    return `${formatCapacity(remainingCapacity(free, here))} at ${memberName(c, address)}`;
  });
  return `each needs ${formatCapacity(resources)}; free are ${free.join(", ")}`;
}

/** Why no member can run or look up an image; null if one can, or none has given a reason. */
export function explainNoCapableMember(
  c: Pick<PlacementContext, "members" | "cluster">,
): string | null {
  const members = c.cluster.members.flatMap((member) => c.members.get(member) ?? []);
  const reasons = members.some(isReady) ? null : formatMemberReasons(members);
  // Commands give up when all members lack an engine. One that is still starting may have one.
  const unheard = c.cluster.members.length - members.length;
  return reasons === null || unheard === 0 ? reasons : `${reasons}; ${unheard} not heard yet`;
}

function formatMemberReasons(members: readonly Member[]): string | null {
  const reasons = [...new Set(members.flatMap(({ reason }) => reason ?? []))];
  return reasons.length === 0 ? null : `no member can: ${reasons.join("; ")}`;
}

/** The members that may run it, or why there are none. */
function findCandidateHosts(
  c: PlacementContext,
  { name, spec, generation }: DeploymentToPlace,
  among: readonly string[],
  capacityQuestions: Question[],
): readonly Worker[] | string {
  const { members: allowed } = spec.constraints;
  const isAllowed = (member: string) => allowed.length === 0 || allowed.includes(member);
  const members = among.filter(isAllowed).flatMap((member) => c.members.get(member) ?? []);
  const ready = members.filter(isReady);
  if (ready.length === 0) {
    const otherwise =
      allowed.length === 0
        ? "no member has said yet what it can run"
        : "none of the members that it may run on is there";
    return formatMemberReasons(members) ?? otherwise;
  }
  const assigned = [...c.replicas.entries()].map(([, replica]) => replica).filter(isNotLost);
  const workers = ready.flatMap((candidate) => {
    const own = assigned.filter(({ member }) => member === candidate.member);
    const { sealed } = candidate;
    if (sealed === null) return toWorker(candidate, own);
    const room = checkSealedRoom(c.verdicts, { ...candidate, sealed }, own, spec.resources);
    if (typeof room === "object") capacityQuestions.push(room);
    // Sealed capacities cannot be compared, so each counts as just enough.
    return room === true
      ? toWorker({ ...candidate, capacity: spec.resources }, own, spec.resources)
      : [];
  });
  if (workers.length === 0) return "none of the members that could has room, as far as they say";
  const ports = listPublishedPorts(spec);
  const hasRoom = ({ address, replicas }: Worker): boolean => {
    const taken = assigned.flatMap(({ member, published }) =>
      member === address ? published : [],
    );
    if (ports.some((port) => taken.includes(port))) return false;
    return !isOnePerMember(spec) || replicas?.includes(`${name}/${generation}`) !== true;
  };
  const free = workers.filter(hasRoom);
  if (free.length > 0) return free;
  return ports.length === 0
    ? onePerMemberReason
    : `port ${ports.join(", ")} is taken at each member that could`;
}

/** @param free the free capacity, if it is known without counting */
function toWorker(
  { member, capacity }: Member,
  assigned: readonly Replica[],
  free: Capacity = remainingCapacity(capacity, assigned),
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
    replicas: assigned
      .filter(({ wanted }) => wanted)
      .map(({ deployment, generation }) => `${deployment}/${generation}`),
  };
}

function remainingCapacity(
  capacity: Capacity | null,
  assigned: readonly Pick<Replica, "resources">[],
): Capacity {
  const left = (resource: keyof Capacity) =>
    assigned.reduce(
      (free, { resources }) => Math.max(0, free - resources[resource]),
      capacity?.[resource] ?? 0,
    );
  return { cpu: left("cpu"), memoryMb: left("memoryMb") };
}

const isReady = ({ capacity, sealed, silentMs }: Member): boolean =>
  (capacity !== null || sealed !== null) && silentMs < lostMs;
const isNotLost = ({ state }: Replica): boolean => state !== "lost";
export const listPublishedPorts = ({ ports }: DeploymentSpec): number[] =>
  ports.flatMap(({ published }) => published ?? []);
/** Whether it allows at most one replica for each member. */
const isOnePerMember = (spec: DeploymentSpec): boolean =>
  spec.spread === "require" || listPublishedPorts(spec).length > 0 || hasVolumes(spec);
