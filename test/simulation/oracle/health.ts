/** The state that a cluster must reach when there are no more faults (protocol.md, "Invariants", liveness). */
import { listUnrecorded } from "../../../node/src/consensus/state/elections.ts";
import type { MemberId } from "../../../node/src/consensus/state/ids.ts";
import { isGreater } from "../../../node/src/consensus/state/log.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import { without } from "../contract/roster.ts";
import { fastDigest } from "../digest.ts";
import { isInPlay, taintedTooMany } from "../faults/taint.ts";
import { letterOf } from "../names.ts";
import type { Process } from "../process/process.ts";
import type { Host } from "../world/host.ts";
import { isRevoked } from "../world/operators.ts";
import type { World } from "../world/world.ts";
import { Violation } from "./violation.ts";

/** The number of entries that a member may lag behind and still count as up to date. */
const lagEntriesMax = 20;

/**
 * True if the contract names an active leader, and every living member is normal and keeps up with it. All that
 * should be members are, and all that should leave have left.
 */
export function isHealthy(world: World): boolean {
  return findProblem(world) === null;
}

/** The problem in a few words; null if there is none. */
function findProblem(world: World): string | null {
  const { chain, hosts, processOf } = world;
  const { leader, roster } = chain.head();
  const members = hosts.filter(({ member }) => roster.members.some(({ id }) => id === member));
  const seated = members.filter(({ purpose }) => purpose !== "gone");
  const leading = seated
    .flatMap(({ processes }) => processes)
    .find(({ boot, replica }) => boot.member === leader && replica().leadership?.stage === "active")
    ?.replica();
  if (leading === undefined) return "no active leader";
  if (!matchesContract(world, leading)) return "its leader is not whom the contract names";
  for (const { processes, member } of seated) {
    if (processes.length !== 1) return `${letterOf(member)} has ${processes.length} processes`;
    if (!processes.every((process) => keepsUp(process, leading))) {
      return `${letterOf(member)} does not keep up`;
    }
  }
  const outside = hosts.find((host) => host.purpose === "serving" && !members.includes(host));
  if (outside !== undefined && !isRevoked(world, outside)) {
    return `${letterOf(outside.member)} is not a member yet`;
  }
  const waiting = chain.head().pending.find(({ bootKey }) => processOf.get(bootKey)?.alive());
  if (waiting !== undefined) return `${letterOf(waiting.id)} waits to become a member`;
  const staying = listLeaving(world, members).find(
    (host) => canBeSpared(members, host) && isAllowedToGo(world, host),
  );
  return staying === undefined ? null : `${letterOf(staying.member)} is a member still`;
}

function matchesContract({ chain }: World, { leadership }: Replica): boolean {
  const { mandate, roster } = chain.head();
  return leadership?.mandate === mandate && leadership.roster.hash === roster.hash;
}

/** True if it follows this very leader, and its log has the same beginning, whatever an endpoint showed before. */
function keepsUp({ replica }: Process, leading: Replica): boolean {
  const { status, log, promised, membership } = replica();
  const isBound = promised?.leaderBootKey === leading.setup.self.bootKey;
  const follows = isBound && membership.beginning === leading.membership.beginning;
  return status === "normal" && follows && leading.commitIndex - log.last.index <= lagEntriesMax;
}

/** Members that are departing, revoked, or gone for longer than the leader waits. */
function listLeaving({ chain, scenario }: World, members: readonly Host[]): readonly Host[] {
  const { departing, revoked } = chain.head();
  return members.filter(
    ({ member, purpose }) =>
      departing.has(member) ||
      revoked.has(member) ||
      (purpose === "gone" && scenario.removeAfterMs !== null),
  );
}

/** The leader removes nobody if the rest would lack a living quorum. */
function canBeSpared(members: readonly Host[], host: Host): boolean {
  const rest = members.filter((other) => other !== host);
  const live = rest.filter(({ purpose }) => purpose !== "gone");
  return live.length >= quorumSize(rest.length);
}

/** The chain delays a removal while the remaining roster would have more bad hosts than the fault model allows. */
function isAllowedToGo(world: World, { member }: Host): boolean {
  const rest = without(world.chain.head().roster, member, fastDigest);
  return taintedTooMany(world, rest).length === 0;
}

/**
 * True if a cold start stops so as not to lose entries that may be committed: a member that cannot lead any more has
 * the greatest log, but lacks the entries that the others would have to fetch.
 */
export function isStoppedToAvoidLoss({ hosts, chain }: World): boolean {
  const { roster, revoked } = chain.head();
  const mayLead = ({ member }: Host) =>
    roster.members.some(({ id }) => id === member) && !revoked.has(member);
  const all = hosts.flatMap((host) =>
    host.processes.map(({ replica }) => ({ mayLead: mayLead(host), ...replica() })),
  );
  const greatest = all.reduce((a, b) => (isGreater(b.log.last, a.log.last) ? b : a));
  const leaders = all.filter((replica) => replica.mayLead);
  if (leaders.length === 0 || greatest.mayLead) return false;
  return leaders.every(({ commitIndex }) => commitIndex < greatest.log.before.index);
}

export function describeState(world: World): string {
  const { hosts, chain } = world;
  const { mandate, leader, coldMandate, roster, pending, departing, revoked } = chain.head();
  const gone = hosts.filter(({ purpose }) => purpose === "gone").map(({ member }) => member);
  return [
    `${findProblem(world) ?? "all are well"}: mandate ${mandate} under ${letterOf(leader)}`,
    `members ${formatMembers(roster.members.map(({ id }) => id))}`,
    `pending ${formatMembers(pending.map(({ id }) => id))}`,
    `departing ${formatMembers(departing)}, revoked ${formatMembers(revoked)}, gone ${formatMembers(gone)}`,
    `last cold start ${coldMandate}`,
    ...hosts.flatMap((host) => host.processes.map(describeProcess)),
  ].join("; ");
}

function describeProcess({ name, replica }: Process): string {
  const { status, leadership, log, commitIndex, promised, following, membership, view, elections } =
    replica();
  const inPlay = membership.rosters.map(({ roster }) =>
    formatMembers(roster.members.map(({ id }) => id)),
  );
  return (
    `${name} ${status}, ${leadership === null ? "leads nothing" : `${leadership.stage} in ${leadership.term}`}, ` +
    `log ${log.last.index}/${log.last.term} with rosters ${inPlay.join("|") || "none"}, ` +
    `committed ${commitIndex}, promised ${promised?.term ?? "none"}, ` +
    `follows ${following?.term ?? "nobody"}, ` +
    `sees mandate ${view?.mandate} under ${letterOf(view?.leader ?? null)}` +
    ` with ${listUnrecorded(elections).length} unrecorded`
  );
}

function formatMembers(members: Iterable<MemberId>): string {
  return [...members].map(letterOf).join("") || "nobody";
}

/** For the end of a run: checks that replicas with the same applied index have equal states. */
export function checkEqualMachines(processes: readonly Process[]): void {
  const states = new Map<number, string>();
  for (const process of processes) {
    const index = process.applied.index();
    const state = Buffer.from(process.applied.state()).toString("latin1");
    const other = states.get(index) ?? state;
    states.set(index, state);
    if (other !== state) throw new Violation("equal index, equal state", `at index ${index}`);
  }
}

/** True if the host must run once everything is healed. */
export function isNeeded(world: World, host: Host): boolean {
  if (host.purpose === "gone") return false;
  return host.purpose !== "absent" || isInPlay(world, host);
}
