/** The operator of a majority that does not serve. It does only what a member's `/health` would suggest. */
import { isWaitingForFunds } from "../../../node/src/consensus/leadership/emptyWallets.ts";
import { listObstacles, type Obstacle } from "../../../node/src/consensus/leadership/obstacles.ts";
import { listUnrecorded } from "../../../node/src/consensus/state/elections.ts";
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { isGreater } from "../../../node/src/consensus/state/log.ts";
import { isValidVoter, listSuspended } from "../../../node/src/consensus/state/membership.ts";
import { isQuorumOfEach, quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import { permitColdStart } from "../contract/mandates.ts";
import { rostersInPlay } from "../faults/taint.ts";
import { letterOf } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import { type Host, isTainted } from "../world/host.ts";
import { mustRegisterAgain, registerAgain } from "../world/operators.ts";
import type { World } from "../world/world.ts";
import { listMissingChannels } from "./channels.ts";
import { addToMajority, canReturn, listHosts } from "./majority.ts";

export type Remedy = "repair the chain" | "fund the wallets" | "permit" | "bring members back";

/**
 * @param frozenMs when the faults were frozen
 * @returns null if no member reports anything that a remedy could change, or if the majority should need none
 */
export function applyRemedy(world: World, majority: Host[], frozenMs: number): Remedy | null {
  const replicas = majority.flatMap(({ processes }) => processes.map(({ replica }) => replica()));
  // Without the chain, a start or a new channel may lack its witnesses (14.3, 14.4).
  if (!world.chain.isWorking() && listMissingChannels(majority).some(({ isOwed }) => !isOwed)) {
    world.trace.note(() => "remedy: repair the chain, because witnesses are missing");
    world.chain.repair();
    return "repair the chain";
  }
  const removed = majority.find((host) => mustRegisterAgain(world, host));
  if (removed !== undefined) {
    world.trace.note(() => "remedy: restart a removed member");
    registerAgain(world, removed);
    return "bring members back";
  }
  if (needsNoOperator(world, replicas)) return null;
  // A node that has never read the contract reports that it waits for the chain.
  const obstacles = replicas.flatMap((replica): readonly Obstacle[] =>
    replica.view === null
      ? [{ kind: "chain", step: "genesis" }]
      : listObstacles(replica, replica.view),
  );
  const remedy =
    repairChain(world, replicas, obstacles, frozenMs) ??
    helpWithMembers(world, majority, obstacles);
  if (remedy !== null) world.trace.note(() => `remedy: ${remedy}`);
  return remedy;
}

/**
 * The exceptions, as the simulation knows them: true if none applies. Then the members that are normal, have a log,
 * have read the present roster, and go by no election that a revocation has undone, are a
 * quorum of each roster in play.
 */
function needsNoOperator(world: World, replicas: readonly Replica[]): boolean {
  const [first] = replicas;
  if (first === undefined || world.scenario.chainWaitMs === null) return false;
  // A reorganisation can take a beginning's confirmations away after the members have acted on it (10.9).
  const { confirmed, coldMandate, mandate } = world.chain.newestView();
  if (!confirmed && coldMandate === mandate) return false;
  const { roster, revoked } = world.chain.head();
  const { membership } = replicas.reduce((a, b) => (isGreater(b.log.last, a.log.last) ? b : a));
  const committed = Math.max(...replicas.map(({ commitIndex }) => commitIndex));
  const able = replicas.filter(
    ({ status, log, elections, view, setup }) =>
      status === "normal" &&
      isValidVoter(membership, roster, setup.self, committed) &&
      log.last.index > 0 &&
      !listUnrecorded(elections).some(({ successor }) => revoked.has(successor)) &&
      view?.roster.hash === roster.hash &&
      view.beginnings.length === world.chain.head().beginnings.length,
  );
  const rosters = [...rostersInPlay(world), ...membership.rosters.map((logged) => logged.roster)];
  return isQuorumOfEach(rosters, new Set(able.map(({ setup }) => setup.self.member)));
}

function repairChain(
  world: World,
  replicas: readonly Replica[],
  obstacles: readonly Obstacle[],
  frozenMs: number,
): Remedy | null {
  const { chain, hosts } = world;
  if (!obstacles.some(({ kind }) => kind !== "no-quorum" && kind !== "restarts")) return null;
  if (!chain.isWorking()) {
    checkChangeWasSafe(world, replicas, frozenMs);
    chain.repair();
    return "repair the chain";
  }
  if (!replicas.some(reportsEmptyWallet)) return null;
  for (const host of hosts) host.isWalletEmpty = false;
  return "fund the wallets";
}

function reportsEmptyWallet(replica: Replica): boolean {
  return replica.cannotPay || (replica.view !== null && isWaitingForFunds(replica, replica.view));
}

/** An endpoint may fail during a change of members. But a leader must not ask for one that it can see will fail. */
function checkChangeWasSafe(world: World, replicas: readonly Replica[], frozenMs: number): void {
  const { chain, hosts, lastChange, scenario } = world;
  const { member, atMs } = lastChange;
  if (member === null || atMs < frozenMs + 5 * scenario.heartbeatMs) return;
  const { roster } = chain.head();
  const isUnaware = ({ view }: Replica) =>
    view !== null &&
    view.roster.hash !== roster.hash &&
    ![...view.pending.map(({ id }) => id), ...view.departing, ...view.revoked].includes(member);
  const unaware = replicas.filter(isUnaware).map(({ setup }) => setup.self.member);
  const readers = listHosts(hosts, roster).filter(
    ({ member: id, processes }) =>
      !unaware.includes(id) && processes.some(({ paused }) => !paused()),
  );
  if (unaware.length === 0 || readers.length >= quorumSize(roster.members.length)) return;
  throw new Violation(
    "a connected majority serves",
    `its leader changed ${letterOf(member)}, of which ${unaware.map(letterOf).join("")} had read nothing`,
  );
}

function helpWithMembers(
  world: World,
  majority: Host[],
  obstacles: readonly Obstacle[],
): Remedy | null {
  const { chain, hosts, oracle, scenario } = world;
  const isOutside = (id: MemberId) => majority.every(({ member }) => member !== id);
  const listMissing = (kind: "no-quorum" | "restarts") => [
    ...new Set(
      obstacles
        .flatMap((obstacle) => (obstacle.kind === kind ? obstacle.missing : []))
        .filter(isOutside),
    ),
  ];
  const reported =
    scenario.coldStart === "all" ? (askLeader(world, majority) ?? listMissing("restarts")) : [];
  const absent = reported.filter((id) => !isPlainlySuspended(world, id));
  const isPermitted = absent.every((id) => chain.head().permitted.includes(id));
  const isPermitUnused = isPermitted && !isWaitingForPermit(world);
  const instead = mayLoseWrites(world, absent)
    ? [...absent, chain.head().leader]
    : absent.filter((id) => isPermitUnused && isHeardBy(majority, id));
  const halfConnected =
    scenario.coldStart === "all"
      ? []
      : listMissing("restarts").filter((id) => isHeardBy(majority, id));
  const needed = [...listMissing("no-quorum"), ...instead, ...halfConnected];
  const returning = hosts.filter(
    (host) => needed.includes(host.member) && isOutside(host.member) && canReturn(host),
  );
  for (const host of returning) addToMajority(world, majority, host);
  if (returning.length > 0) return "bring members back";
  if (isPermitted || mayLoseWrites(world, absent) || isWaitingForPermit(world)) return null;
  oracle.permitted(absent);
  permits.set(world, world.queue.nowMs());
  chain.send(null, { name: "the owner's permit", call: permitColdStart(absent) });
  return "permit";
}

/** No remedy is owed for a member if every log but its own proves its suspension, and no cold start has followed. */
function isPlainlySuspended({ chain, hosts }: World, member: MemberId): boolean {
  const { roster, beginnings } = chain.head();
  const others = listHosts(hosts, roster).filter((host) => host.member !== member);
  const logs = others.flatMap(({ processes }) =>
    processes.map(({ replica }) => replica().membership),
  );
  return (
    others.length < roster.members.length &&
    logs.every((log) => log.beginning === beginnings.at(-1) && listSuspended(log).includes(member))
  );
}

/** A member that is still heard keeps a cold start from leaving it out, with a permit and with `COLD_START=majority`. */
function isHeardBy(majority: readonly Host[], member: MemberId): boolean {
  return majority
    .flatMap(({ processes }) => processes.map(({ replica }) => replica()))
    .some(({ peers, awakeMs, setup }) =>
      [...peers.values()].some(
        ({ boot, heardAwakeMs }) =>
          boot.member === member && awakeMs - heardAwakeMs < setup.suspectAfterMs,
      ),
    );
}

/**
 * Only the leader can make a cold start, so the others refer to its `/health`. It may lack a member that they reach.
 *
 * @returns the members that its cold start waits for; null unless it reaches a quorum
 */
function askLeader({ chain, hosts }: World, majority: readonly Host[]): readonly MemberId[] | null {
  const host = hosts.find(({ member }) => member === chain.head().leader);
  const process = host?.processes.at(-1);
  if (host === undefined || majority.includes(host) || process === undefined) return null;
  const replica = process.replica();
  if (process.paused() || replica.view?.leader !== host.member) return null;
  const obstacles = listObstacles(replica, replica.view);
  return obstacles.find((obstacle) => obstacle.kind === "restarts")?.missing ?? null;
}

/** When the owner last sent a permit. */
const permits = new WeakMap<World, number>();

/** The owner gives a permit the time to be mined and used. */
function isWaitingForPermit(world: World): boolean {
  const { blockMs, confirmations, heartbeatMs } = world.scenario;
  const sentMs = permits.get(world) ?? Number.NEGATIVE_INFINITY;
  return world.queue.nowMs() - sentMs < 200 * heartbeatMs + 3 * (confirmations + 1) * blockMs;
}

/** True if the absent members and those with old disks or clones are a quorum. The permit's warning covers that. */
function mayLoseWrites(world: World, absent: readonly MemberId[]): boolean {
  return rostersInPlay(world).some((roster) => {
    const doubtful = listHosts(world.hosts, roster).filter(
      (host) => absent.includes(host.member) || isTainted(host),
    );
    return doubtful.length >= quorumSize(roster.members.length);
  });
}
