/** How a leader appends, replicates and commits, one entry at a time (sections 5 to 7, 12 and 15). */
import {
  commitTo,
  endIfReplaced,
  makeVoid,
  maybeSign,
  mayRejoin,
  promise,
  turnTo,
  updateStatus,
} from "./boot.ts";
import { isOvertaken, lacksAnchor } from "./contract.ts";
import {
  checkCommitted,
  entryAt,
  extend,
  findLastMark,
  holds,
  isQuorum,
  isSameRoster,
  listAfter,
  listMembers,
} from "./log.ts";
import type {
  Beginning,
  Body,
  Boot,
  Entry,
  Label,
  Leadership,
  Member,
  Model,
  Roster,
  Write,
} from "./state.ts";

/** Rule 4.2. Otherwise the boot would refuse the leader, or keep its message for later. */
export function isAddressable(leader: Boot, boot: Boot): boolean {
  const { leadership } = leader;
  if (leadership === null || boot.member === leader.member) return false;
  const hasPromised = boot.leader === leader && boot.term === leadership.term;
  return hasPromised || boot.view.mandate === leadership.block.mandate;
}

/** Rules 4.3 and 4.7. */
export function isRefusedForTerm(leader: Boot, leadership: Leadership, boot: Boot): boolean {
  const { term, blockedBy } = leadership;
  if (boot.term < term || (boot.term === term && boot.leader === leader)) return false;
  leadership.blockedBy = Math.max(boot.term, blockedBy ?? 0);
  return true;
}

/** Rule 10.4. */
export function isNamed(roster: Roster, boot: Boot): boolean {
  return (roster[boot.member] ?? boot) === boot;
}

/** Rule 5.8: the view must show both logs' beginnings. */
function canHear(leader: Boot, boot: Boot): boolean {
  const { beginning } = entryAt(boot.log, boot.commitIndex).membership;
  const needed = Math.max(beginning, leader.log.membership.newest);
  return boot.isAlive && isAddressable(leader, boot) && boot.view.newest >= needed;
}

/** Rule 17.2: no overtaken log replaces the anchored one. */
function refusesLog({ view, log }: Boot, beginning: Beginning): boolean {
  return view.anchor?.own === log.membership.beginning && isOvertaken(view, beginning);
}

/** The leader looks for the place where the logs match, and sends all but the last `withheld` entries from there on. */
export function replicate(model: Model, leader: Boot, boot: Boot, withheld: number): boolean {
  const { leadership, log } = leader;
  if (leadership === null || leadership.stage === "gathering" || !canHear(leader, boot))
    return false;
  leadership.acks[boot.member] = undefined;
  if (isRefusedForTerm(leader, leadership, boot)) return true;
  const end = entryAt(log, log.index - withheld);
  const acknowledge = ({ index }: Entry) => {
    leadership.acks[boot.member] = { boot, index, isNormal: boot.isNormal };
    maybeCommit(model, leader);
  };
  const send = (previous: Entry, entry: Entry) =>
    receive(model, boot, { leader, leadership, previous, entry });

  let sent = log;
  let reply = send(log, log);
  while (typeof reply === "number") {
    if (reply >= sent.index) return true;
    if (reply < leader.snapshot.index) {
      sent = leader.snapshot;
      reply = install(model, boot, sent);
    } else if (reply < end.index) {
      sent = entryAt(log, reply + 1);
      reply = send(sent.parent ?? sent, sent);
    } else return true;
  }
  if (reply === "none") return true;
  acknowledge(sent);
  let last = sent;
  for (const entry of listAfter(end, sent.index)) {
    if (send(last, entry) !== "ack") return true;
    last = entry;
  }
  if (last !== sent) acknowledge(last);
  return true;
}

/** A heartbeat has no new entry, so `entry` is `previous`. */
type Append = {
  readonly leader: Boot;
  readonly leadership: Leadership;
  readonly previous: Entry;
  readonly entry: Entry;
};

/** A number is the hint of a `reject`. */
type Reply = "ack" | "none" | number;

function receive(model: Model, boot: Boot, append: Append): Reply {
  const { leader, leadership, previous, entry } = append;
  const { beginning, newest } = leadership.start.membership;
  if (refusesLog(boot, beginning)) return "none";
  promise(boot, leader, leadership.term);
  if (leadership.stage === "active") {
    leadership.followers |= boot.bit;
    if (!boot.isNormal && boot.view.roster[boot.member] !== undefined && mayRejoin(boot.log, boot))
      leadership.rejoining |= boot.bit;
  }
  const isStart =
    entry === leadership.start && entry !== previous && leadership.stage === "starting";
  if (isStart && beginning !== newest) makeVoid(boot, newest);
  if (previous.index > boot.log.index) return boot.log.index;
  if (previous.index < boot.snapshot.index) return boot.commitIndex;
  const matches = holds(boot.log, previous);
  if (!matches && previous.index > boot.commitIndex) return boot.commitIndex;
  if (matches && isStart && leadership.isCold && refusesColdStart(model, boot, append))
    return "none";
  const isHeld = holds(boot.log, entry);
  // Rule 5.6.
  boot.isAlive = isHeld || (matches && entry.index > boot.commitIndex);
  if (!boot.isAlive) return "none";
  turnTo(model, boot, isHeld ? boot.log : entry, beginning);
  const own = boot.log.membership;
  const hasReached = own.beginning === beginning && entry.index >= own.coldIndex;
  if (hasReached || model.without === "17.6 follower")
    commitTo(model, boot, Math.min(leader.commitIndex, entry.index));
  updateStatus(model, boot);
  return boot.isAlive ? "ack" : "none";
}

/** Rules 10.8 and 17.2. */
function refusesColdStart(model: Model, boot: Boot, { previous, entry }: Append): boolean {
  const { view } = boot;
  const { beginning } = entry.membership;
  if (view.anchor?.own === beginning && view.anchor.newest === beginning) return false;
  const newest = model.beginnings[view.newest];
  const former = newest && isSameRoster(newest.roster, view.roster) ? newest.former : -1;
  return (
    (isOvertaken(view, former) && model.without !== "17.2 accept") || lacksAnchor(boot, previous)
  );
}

/** Rule 6.3. */
function install(model: Model, boot: Boot, snapshot: Entry): Reply {
  const { beginning } = snapshot.membership;
  const continues = holds(boot.log, snapshot);
  if (!continues && refusesLog(boot, beginning)) return "none";
  turnTo(model, boot, continues ? boot.log : snapshot, beginning);
  boot.snapshot = snapshot;
  boot.commitIndex = snapshot.index;
  updateStatus(model, boot);
  endIfReplaced(boot);
  return boot.isAlive ? "ack" : "none";
}

/** Rules 5.4 and 10.4. */
function isCounted(leader: Boot, leadership: Leadership, boot: Boot, isNormal: boolean): boolean {
  const { stage, isCold, block } = leadership;
  if (isCold && stage === "starting") return isNamed(block.roster, boot);
  const { known, succeededAt } = leader.log.membership;
  if (stage === "active" && (succeededAt[boot.member] ?? 0) > leader.commitIndex) return false;
  return isNormal && known[boot.member] === boot;
}

/** Rules 4.14, 5.3 and 10.6. */
export function maybeCommit(model: Model, leader: Boot): void {
  const { leadership, log } = leader;
  if (leadership === null || leadership.stage === "gathering") return;
  const { stage, isCold, acks, rosters, excused, start, block } = leadership;
  acks[leader.member] = { boot: leader, index: log.index, isNormal: leader.isNormal };
  const reached = acks.map((ack) =>
    ack && isCounted(leader, leadership, ack.boot, ack.isNormal) ? ack.index : 0,
  );
  const isHeld = (index: number) => {
    const holdsIndex = (member: Member) => (reached[member] ?? 0) >= index;
    if (stage === "active") return isQuorum(block.roster, holdsIndex);
    if (!rosters.every((roster) => isQuorum(roster, holdsIndex))) return false;
    if (!isCold || model.settings.coldStart === "majority") return true;
    return rosters.flatMap(listMembers).every((one) => holdsIndex(one) || excused.includes(one));
  };
  let index = Math.max(leader.commitIndex, start.index - 1);
  const before = index;
  for (const candidate of reached) if (candidate > index && isHeld(candidate)) index = candidate;
  if (index === before) return;
  commitTo(model, leader, index);
  if (!leader.isAlive) return;
  leadership.committedIndex = index;
  checkCommitted(model, entryAt(log, index));
  if (stage === "active") return;
  leadership.stage = "active";
  updateStatus(model, leader);
  const bodies: Body[] = [];
  if (!leader.isNormal && mayRejoin(log, leader))
    bodies.push({ kind: "rejoin", member: leader.member, seat: leader });
  if (rosters.length > 1) bodies.push({ kind: "mark" });
  if (bodies.length > 0) append(model, leader, bodies);
}

function append(model: Model, leader: Boot, bodies: readonly Body[]): void {
  for (const body of bodies) leader.log = extend(leader.log, leader.term, body);
  maybeCommit(model, leader);
}

/** The last mark, if it still lacks its checkpoint and can get one (12.2). */
function findOpenMark({ log, snapshot }: Boot): Entry | null {
  const mark = findLastMark(log);
  return !log.isCovered && mark !== null && mark.index > snapshot.index ? mark : null;
}

function isCheckpointDue(leader: Boot): boolean {
  return (findOpenMark(leader)?.index ?? Number.POSITIVE_INFINITY) <= leader.commitIndex;
}

export function write(model: Model, label: Label, leader: Boot): boolean {
  const { leadership, log } = leader;
  if (leadership?.stage !== "active") return false;
  const checkpoint: Body[] = isCheckpointDue(leader) ? [{ kind: "checkpoint" }] : [];
  append(model, leader, [{ kind: "write" }, ...checkpoint]);
  const entry = entryAt(leader.log, log.index + 1);
  model.writes.set(label, { label, entry, leadership, followers: leadership.followers });
  return true;
}

/** Appends a mark, or the checkpoint of the last one. */
export function certify(model: Model, leader: Boot): boolean {
  if (leader.leadership?.stage !== "active") return false;
  const isDue = isCheckpointDue(leader);
  if (!isDue && (findOpenMark(leader) !== null || leader.log.kind === "checkpoint")) return false;
  append(model, leader, [{ kind: isDue ? "checkpoint" : "mark" }]);
  return true;
}

/** Rules 7.4 and 15.4. */
export function rejoin(model: Model, leader: Boot, boot: Boot): boolean {
  const { leadership, log, commitIndex } = leader;
  const { member, bit } = boot;
  if (leadership === null || (leadership.rejoining & bit) === 0) return false;
  if (leadership.block.roster[member] === undefined || !mayRejoin(log, boot)) return false;
  const ack = leadership.acks[member];
  const settledIndex = ack?.boot === boot ? Math.min(ack.index, commitIndex) : 0;
  const { named, namedAt } = log.membership;
  if ((named & bit) !== 0 && settledIndex < (namedAt[member] ?? 0)) return false;
  append(model, leader, [{ kind: "rejoin", member, seat: boot }]);
  return true;
}

/** Rules 15.1 and 15.2. Time passes, so nothing else may be due, and all other members must be up to date. */
export function suspend(model: Model, leader: Boot, silent: Member): boolean {
  const { leadership, log, commitIndex } = leader;
  if (leadership?.stage !== "active" || model.settings.coldStart !== "all") return false;
  const { block, blockedBy, start, acks } = leadership;
  const { valid, beginning } = log.membership;
  const isQuiet =
    commitIndex === log.index && log.isCovered && (log.mark?.index ?? 0) > start.index;
  if (!isQuiet || !leader.isNormal || blockedBy !== null || leader.view.mandate !== block.mandate)
    return false;
  const responds = (member: Member) => {
    const ack = acks[member];
    if (member === leader.member) return valid[member] === leader;
    if (member === silent || ack === undefined || ack.boot !== valid[member]) return false;
    const { boot } = ack;
    const isCurrent = boot.log === log && boot.commitIndex === commitIndex && ack.isNormal;
    return (
      isCurrent &&
      boot.term === leader.term &&
      canHear(leader, boot) &&
      !refusesLog(boot, beginning)
    );
  };
  const [missing, ...more] = listMembers(valid).filter(
    (member) => valid[member] !== "suspended" && !responds(member),
  );
  if (missing !== silent || more.length > 0 || !isQuorum(block.roster, responds)) return false;
  acks[silent] = undefined;
  const seat = typeof valid[silent] === "object" ? "suspending" : "suspended";
  append(model, leader, [{ kind: "rejoin", member: silent, seat }]);
  maybeSign(model, leader);
  return true;
}

/** Delivers the response to a write that the boot has forwarded (5.9). */
export function respond(
  model: Model,
  boot: Boot,
  { entry, leadership, followers }: Write,
): boolean {
  const { index, term } = entry;
  if ((followers & boot.bit) === 0 || leadership.committedIndex < index) return false;
  const isHeld = index <= boot.log.index && entryAt(boot.log, index).term === term;
  const isInTerm = boot.term === term || model.without === "17.6 response";
  if (boot.isNormal && boot.leadership === null && isHeld && isInTerm) commitTo(model, boot, index);
  return true;
}
