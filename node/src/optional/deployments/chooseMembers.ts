/** Chooses the members on which new replicas start. It changes nothing. */
import type { Rows } from "../../framework/tables.ts";
import { explainAssignment, plan } from "../scheduler/plan.ts";
import { findStrategy, type WithStrategies } from "../scheduler/strategy.ts";
import type { Job, Worker } from "../scheduler/types.ts";
import { type CapacityQuestion, checkSealedRoom, type Verdict } from "./sealedRoom.ts";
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
import { isThisMachine } from "./urls.ts";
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
  /** Why the remaining replicas cannot start; null if there is room for all of them. */
  readonly waiting: string | null;
  /** Capacity checks that are still needed, for members whose capacity is sealed and that may have room. */
  readonly capacityQuestions: readonly CapacityQuestion[];
};
type DeploymentToPlace = Pick<Deployment, "name" | "spec" | "generation">;

/** Chooses members for `count` more replicas. */
export function placeReplicas(
  context: PlacementContext,
  deployment: DeploymentToPlace,
  count: number,
): PlacementResult {
  if (count === 0) return { starts: [], waiting: null, capacityQuestions: [] };
  const remainingMembers = context.cluster.members.filter(
    (member) => !context.cluster.departing.includes(member),
  );
  return hasVolumes(deployment.spec)
    ? placeWithVolumes(context, deployment, count, remainingMembers)
    : placeAmong(context, deployment, count, remainingMembers);
}

/**
 * Places replicas on their homes, the members that hold their volumes. Another member gets a replica only while there
 * are fewer homes than replicas.
 */
function placeWithVolumes(
  context: PlacementContext,
  deployment: DeploymentToPlace,
  count: number,
  remainingMembers: readonly string[],
) {
  const { homes } = findHomes(context, deployment);
  const occupiedMembers = [...context.replicas.entries(`${deployment.name}/`)].map(
    ([, { member }]) => member,
  );
  const attempts = homes
    .filter((member) => !occupiedMembers.includes(member))
    .map((member) => placeAtHome(context, deployment, member));
  const startsAtHomeCount = attempts.flatMap(({ starts }) => starts).length;
  const newCount = Math.min(count - startsAtHomeCount, deployment.spec.replicas - homes.length);
  if (newCount > 0) {
    const freeMembers = remainingMembers.filter(
      (member) => !homes.includes(member) && !occupiedMembers.includes(member),
    );
    const noFreeMember = { starts: [], waiting: onePerMemberReason, capacityQuestions: [] };
    attempts.push(
      freeMembers.length === 0
        ? noFreeMember
        : placeAmong(context, deployment, newCount, freeMembers),
    );
  }
  const starts = attempts.flatMap((each) => each.starts).slice(0, count);
  if (starts.length === count) return { starts, waiting: null, capacityQuestions: [] };
  const reasons = [
    ...homes.flatMap((member) => explainUnreachableHome(context, member) ?? []),
    ...attempts.flatMap(({ waiting }) => waiting ?? []),
  ];
  const waiting = reasons[0] ?? "its volumes are in use until the replica before it has ended";
  return {
    starts,
    waiting,
    capacityQuestions: attempts.flatMap(({ capacityQuestions }) => capacityQuestions),
  };
}

function placeAtHome(
  context: PlacementContext,
  deployment: DeploymentToPlace,
  member: string,
): PlacementResult {
  const unreachableReason = explainUnreachableHome(context, member);
  if (unreachableReason !== null)
    return { starts: [], waiting: unreachableReason, capacityQuestions: [] };
  const { starts, waiting, capacityQuestions } = placeAmong(context, deployment, 1, [member]);
  return {
    starts: starts.map(() => ({ member, placement: "its volumes are there" })),
    waiting: waiting && `its volumes are at ${memberName(context, member)}, and ${waiting}`,
    capacityQuestions,
  };
}

/** @returns null if the member is reachable */
function explainUnreachableHome(context: PlacementContext, member: string): string | null {
  const isMember = context.cluster.members.includes(member);
  if (isMember && memberSilenceMs(context, member) < lostMs) return null;
  const condition = isMember ? "is silent" : "has left the cluster";
  return `its volumes are at ${memberName(context, member)}, which ${condition}: to begin elsewhere without their data, use \`deployment remove-volume\``;
}

/**
 * The search budget of the `pareto` strategy. It is small, because identical replicas allow few distinct plans, and one
 * reconciliation may place 200 deployments.
 */
const evaluationsMax = 120;
const onePerMemberReason = "each member that could has one already";

function placeAmong(
  context: PlacementContext,
  deployment: DeploymentToPlace,
  count: number,
  candidateMembers: readonly string[],
): PlacementResult {
  const { name, spec, generation } = deployment;
  const capacityQuestions: CapacityQuestion[] = [];
  const hosts = findCandidateHosts(context, deployment, candidateMembers, capacityQuestions);
  if (typeof hosts === "string") return { starts: [], waiting: hosts, capacityQuestions };
  const createJob = (index: number): Job => ({
    id: String(index).padStart(3, "0"),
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
  const jobs = Array.from({ length: count }, (_, index) => createJob(index));
  const strategy = findStrategy(context, "containers");
  // Skip the expensive search if the default plan places nothing. The search would find no room either, and such
  // deployments are reconciled repeatedly.
  const defaultPlan = plan(hosts, jobs);
  const skipsSearch = strategy === undefined || defaultPlan.assignments.length === 0;
  const chosenPlan = skipsSearch ? defaultPlan : plan(hosts, jobs, { strategy, evaluationsMax });
  const { assignments, waiting } = chosenPlan;
  const hasPorts = listPublishedPorts(spec).length > 0;
  const conflicts = (one: string, other: string) =>
    hasPorts ? sharePorts(context, one, other) : isOnePerMember(spec) && one === other;
  const starts = assignments
    .filter(({ worker }, index) =>
      assignments.slice(0, index).every((earlier) => !conflicts(earlier.worker, worker)),
    )
    .map((each) => ({ member: each.worker, placement: explainAssignment(chosenPlan, each) }));
  if (starts.length === count) return { starts, waiting: null, capacityQuestions: [] };
  const [unplaced] = waiting;
  const reason =
    unplaced === undefined
      ? onePerMemberReason
      : (describeShortage(context, spec, hosts, starts) ?? unplaced.why);
  return {
    starts,
    waiting: `there is no room for ${count - starts.length} more: ${reason}`,
    capacityQuestions,
  };
}

/**
 * Describes the required capacity, and the capacity that is free after these starts. Returns null if no machine is
 * large enough, or if a large enough machine has sealed its capacity.
 */
function describeShortage(
  context: PlacementContext,
  { resources }: DeploymentSpec,
  hosts: readonly Worker[],
  starts: readonly ReplicaStart[],
): string | null {
  const largeEnoughHosts = hosts.filter(
    ({ total }) => total.cpu >= resources.cpu && total.memoryMb >= resources.memoryMb,
  );
  const isSealed = largeEnoughHosts.some(
    ({ address }) => context.members.get(address)?.sealed !== null,
  );
  if (largeEnoughHosts.length === 0 || isSealed) return null;
  const formatCapacity = ({ cpu, memoryMb }: Capacity) =>
    `${Math.round(cpu * 100) / 100} CPUs and ${memoryMb} MB`;
  const free = largeEnoughHosts.map(({ address, free }) => {
    const startsOnHost = starts
      .filter(({ member }) => member === address)
      .map(() => ({ resources }));
    return `${formatCapacity(remainingCapacity(free, startsOnHost))} at ${memberName(context, address)}`;
  });
  return `each needs ${formatCapacity(resources)}; free are ${free.join(", ")}`;
}

/**
 * Explains why no member can run or resolve an image. Returns null if some member can, or if no member has reported a
 * reason.
 */
export function explainNoCapableMember(
  context: Pick<PlacementContext, "members" | "cluster">,
): string | null {
  const members = context.cluster.members.flatMap((member) => context.members.get(member) ?? []);
  const reasons = members.some(isReady) ? null : formatMemberReasons(members);
  // CLI commands give up when no member has a container engine. A member that is still starting may have one, so
  // mention such members.
  const unreportedCount = context.cluster.members.length - members.length;
  return reasons === null || unreportedCount === 0
    ? reasons
    : `${reasons}; ${unreportedCount} not heard yet`;
}

function formatMemberReasons(members: readonly Member[]): string | null {
  const reasons = [...new Set(members.flatMap(({ reason }) => reason ?? []))];
  return reasons.length === 0 ? null : `no member can: ${reasons.join("; ")}`;
}

/** Returns the members that can run a replica of the deployment, or the reason why there are none. */
function findCandidateHosts(
  context: PlacementContext,
  { name, spec, generation }: DeploymentToPlace,
  candidateMembers: readonly string[],
  capacityQuestions: CapacityQuestion[],
): readonly Worker[] | string {
  const { members: allowed } = spec.constraints;
  const isAllowed = (member: string) => allowed.length === 0 || allowed.includes(member);
  const members = candidateMembers
    .filter(isAllowed)
    .flatMap((member) => context.members.get(member) ?? []);
  const ready = members.filter(isReady);
  if (ready.length === 0) {
    const defaultReason =
      allowed.length === 0
        ? "no member has said yet what it can run"
        : "none of the members that it may run on is there";
    return formatMemberReasons(members) ?? defaultReason;
  }
  const assigned = [...context.replicas.entries()].map(([, replica]) => replica).filter(isNotLost);
  const workers = ready.flatMap((candidate) => {
    const memberReplicas = assigned.filter(({ member }) => member === candidate.member);
    const { sealed } = candidate;
    if (sealed === null) return toWorker(candidate, memberReplicas);
    const room = checkSealedRoom(
      context.verdicts,
      { ...candidate, sealed },
      memberReplicas,
      spec.resources,
    );
    if (typeof room === "object") capacityQuestions.push(room);
    // Sealed capacities cannot be compared, so each such member is treated as having exactly the required capacity.
    return room === true
      ? toWorker({ ...candidate, capacity: spec.resources }, memberReplicas, spec.resources)
      : [];
  });
  if (workers.length === 0) return "none of the members that could has room, as far as they say";
  const ports = listPublishedPorts(spec);
  const hasRoom = ({ address, replicas }: Worker): boolean => {
    const usedPorts = assigned.flatMap(({ member, published }) =>
      published.length > 0 && sharePorts(context, member, address) ? published : [],
    );
    if (ports.some((port) => usedPorts.includes(port))) return false;
    return !isOnePerMember(spec) || replicas?.includes(`${name}/${generation}`) !== true;
  };
  const free = workers.filter(hasRoom);
  if (free.length > 0) return free;
  if (ports.length === 0) return onePerMemberReason;
  const isShared = workers.some(({ address }) =>
    candidateMembers.some((other) => other !== address && sharePorts(context, other, address)),
  );
  const note = isShared ? ", because the members share one machine" : "";
  return `port ${ports.join(", ")} is taken at each member that could${note}`;
}

/**
 * Whether two members publish their replicas' ports on the same machine. Members whose clients reach them at different
 * loopback URLs do, as in a local cluster. Members with the same loopback URL cannot be on one machine.
 */
function sharePorts({ members }: PlacementContext, one: string, other: string): boolean {
  if (one === other) return true;
  const [first, second] = [one, other].map((member) => members.get(member)?.endpoint ?? null);
  return first !== second && isThisMachine(first ?? null) && isThisMachine(second ?? null);
}

/** @param free the free capacity; by default, it is computed from the assigned replicas */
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
  const remaining = (resource: keyof Capacity) =>
    assigned.reduce(
      (free, { resources }) => Math.max(0, free - resources[resource]),
      capacity?.[resource] ?? 0,
    );
  return { cpu: remaining("cpu"), memoryMb: remaining("memoryMb") };
}

const isReady = ({ capacity, sealed, silentMs }: Member): boolean =>
  (capacity !== null || sealed !== null) && silentMs < lostMs;
const isNotLost = ({ state }: Replica): boolean => state !== "lost";
export const listPublishedPorts = ({ ports }: DeploymentSpec): number[] =>
  ports.flatMap(({ published }) => published ?? []);
/** Whether the spec allows at most one replica per member. */
const isOnePerMember = (spec: DeploymentSpec): boolean =>
  spec.spread === "require" || listPublishedPorts(spec).length > 0 || hasVolumes(spec);
