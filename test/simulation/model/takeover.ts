/** How a boot reads the contract, becomes a candidate, and adopts a log (sections 4 and 10). */
import { isVoid, makeVoid, maybeSign, mayCount, promise, turnTo, updateStatus } from "./boot.ts";
import { isOvertaken, lacksAnchor } from "./contract.ts";
import {
  emptyLog,
  entryAt,
  extend,
  findGreatest,
  holds,
  isGreater,
  isQuorum,
  isSameRoster,
  listMembers,
  supersedes,
} from "./log.ts";
import { isAddressable, isNamed, isRefusedForTerm, maybeCommit } from "./replication.ts";
import type { Block, Boot, Entry, Leadership, Member, Model, Promised, Roster } from "./state.ts";

export function read(model: Model, boot: Boot, view: Block): boolean {
  if (boot.view === view) return false;
  boot.view = view;
  const isNewOmission = view.roster.includes("omitted") && !boot.omissions[view.newest];
  if (isNewOmission)
    boot.omissions = Object.assign([...boot.omissions], { [view.newest]: view.roster });
  if (boot.isRegistered && view.roster[boot.member] === boot && mayCount(model, boot))
    boot.isNormal = true;
  if (boot.leadership?.stage !== "gathering" && isOvertaken(view, boot.log.membership.beginning))
    boot.leadership = null;
  const { leadership } = boot;
  const isEarlier = leadership !== null && view.mandate < leadership.block.mandate;
  if (leadership?.block.mandate === view.mandate) leadership.blockedBy ||= null;
  else if (view.leader !== boot.member) boot.leadership = isEarlier ? leadership : null;
  else if (isEarlier && leadership.stage === "active") leadership.blockedBy ??= 0;
  else becomeCandidate(model, boot);
  // The core decides again after each write to its disk.
  if (isNewOmission) {
    maybeAdopt(model, boot);
    maybeCommit(model, boot);
  }
  return true;
}

/**
 * Time passes for the leader, so its exclusions end, and it takes a higher term if it was refused. Then it asks this boot for a
 * promise.
 */
export function ask(model: Model, leader: Boot, boot: Boot): boolean {
  const isBlocked = leader.leadership?.blockedBy != null && leader.view.leader === leader.member;
  if (!isBlocked && leader.leadership?.stage !== "gathering") return false;
  if (isBlocked && leader.view.mandate > boot.view.mandate) return false;
  if (!isBlocked && !isAddressable(leader, boot)) return false;
  leader.leadership?.excluded.clear();
  if (isBlocked) becomeCandidate(model, leader);
  else maybeAdopt(model, leader);
  maybeSign(model, leader);
  const { leadership } = leader;
  if (leadership?.stage !== "gathering" || !isAddressable(leader, boot)) return true;
  if (isRefusedForTerm(leader, leadership, boot)) return true;
  const { view } = boot;
  const isInColdStart = view.isCold && view.mandate === leadership.block.mandate;
  if (!boot.isNormal && !(isInColdStart && isNamed(view.roster, boot))) return true;
  if (isInColdStart && view.roster[leader.member] === leader && isVoid(boot, view.newest))
    return true;
  promise(boot, leader, leadership.term);
  leadership.promises.set(boot, describePromise(model, boot, isInColdStart));
  maybeAdopt(model, leader);
  return true;
}

/** Rules 4.1 and 10.10. */
function becomeCandidate(model: Model, boot: Boot): void {
  const { view, member, commitIndex } = boot;
  const { beginning, valid, namedAt } = boot.log.membership;
  const term = Math.max(boot.term, boot.leadership?.blockedBy ?? 0) + 1;
  const isSettled = valid[member] !== undefined && (namedAt[member] ?? 0) <= commitIndex;
  const isDone = beginning === view.newest && isSettled;
  promise(boot, boot, term);
  boot.leadership = {
    term,
    block: view,
    isCold: view.isCold && view.roster[member] === boot && !isVoid(boot, view.newest) && !isDone,
    stage: "gathering",
    blockedBy: null,
    promises: new Map(),
    excluded: new Set(),
    fetched: null,
    start: emptyLog,
    rosters: [],
    excused: [],
    acks: [],
    followers: 0,
    rejoining: 0,
    committedIndex: 0,
  };
  maybeAdopt(model, boot);
}

function describePromise(model: Model, boot: Boot, isInColdStart: boolean): Promised {
  const { log, commitIndex, isNormal, view, omissions } = boot;
  const isStillAbsent = (member: Member) => {
    const former = model.beginnings[view.newest]?.former ?? -1;
    for (let later = former + 1; later <= view.newest; later += 1)
      if (omissions[later]?.[member] !== "omitted") return false;
    return true;
  };
  const stillAbsent = isInColdStart ? listMembers(view.roster).filter(isStillAbsent) : [];
  return { boot, log, commitIndex, isNormal, stillAbsent };
}

/** Rules 4.8 to 4.10. */
function maybeAdopt(model: Model, leader: Boot): void {
  const { leadership, view } = leader;
  if (leadership?.stage !== "gathering") return;
  const { isCold, block } = leadership;
  const promises = [
    ...leadership.promises.values(),
    describePromise(model, leader, view.isCold),
  ].filter(
    ({ boot, log, isNormal }) =>
      log.membership.beginning <= view.newest &&
      !leadership.excluded.has(boot) &&
      (isCold ? isNamed(block.roster, boot) : isNormal),
  );
  if (!areEnough(model, leadership, [block.roster], promises, null)) return;
  const holder = findGreatest(promises);
  const { log } = holder;
  if (log.index < leader.commitIndex) return;
  if ((isCold || log.index === 0) && !mayBegin(model, view, leadership, log)) return;
  if (!holds(leader.log, log) && leadership.fetched !== log) {
    leadership.fetched = canFetch(leader, holder) ? log : null;
    if (leadership.fetched === null) {
      leadership.excluded.add(holder.boot);
      maybeAdopt(model, leader);
      return;
    }
  }
  if (isCold && wouldBeginSecondLog(model, leader, log)) {
    makeVoid(leader, view.newest);
    becomeCandidate(model, leader);
  } else maybeStartTerm(model, leader, leadership, promises, log);
}

/** Rules 4.15 and 10.9. */
function mayBegin(model: Model, view: Block, { block }: Leadership, log: Entry): boolean {
  const { beginning } = log.membership;
  const newest = model.beginnings[view.newest];
  if (newest === undefined || view.mandate !== block.mandate) return false;
  const follows = beginning === newest.former || beginning === view.newest;
  return follows && isSameRoster(view.roster, newest.roster);
}

/** Rule 4.9: from the leader's commit index on, or else from the holder's. */
function canFetch(leader: Boot, { boot, log, commitIndex }: Promised): boolean {
  if (!boot.isAlive || boot.leader !== leader || boot.term !== leader.term) return false;
  return [leader.commitIndex, Math.max(commitIndex, leader.commitIndex)].some((index) => {
    const base = entryAt(leader.log, index);
    return base.index >= boot.snapshot.index && holds(log, base);
  });
}

/** Rule 17.4. */
function wouldBeginSecondLog({ without }: Model, { view, log: own }: Boot, log: Entry): boolean {
  const { beginning, newest, coldIndex } = log.membership;
  if (beginning === view.newest) return coldIndex !== log.index && without !== "17.4 gone on";
  const lacksEarlierStart = own.membership.beginning === view.newest && without !== "17.4 lacks";
  return lacksEarlierStart || newest === view.newest;
}

function maybeStartTerm(
  model: Model,
  leader: Boot,
  leadership: Leadership,
  promises: readonly Promised[],
  log: Entry,
): void {
  const { view } = leader;
  const { isCold, term, block } = leadership;
  const { roster } = block;
  const { beginning, known, succeededAt } = log.membership;
  const proved = promises.map((promised) => findProvedIndex(model, promised, log));
  const committed = Math.max(leader.commitIndex, ...proved);
  const counts = ({ boot, log: own }: Promised) =>
    (known[boot.member] ?? roster[boot.member]) === boot &&
    (succeededAt[boot.member] ?? 0) <= committed &&
    (!isGreater(own, log) || model.without === "17.5 passed over");
  const valid = isCold ? promises : promises.filter(counts);
  const rosters = listRostersInPlay(roster, log, committed);
  if (!areEnough(model, leadership, rosters, valid, log)) return;
  if (isOvertaken(view, beginning) && model.without !== "17.2 adopt") return;
  if (isCold && lacksAnchor(leader, log)) return;

  const start = extend(log, term, { kind: "term-start", roster, isCold, newest: view.newest });
  if (start.membership.beginning !== view.newest) makeVoid(leader, view.newest);
  turnTo(model, leader, start, start.membership.beginning);
  updateStatus(model, leader);
  leadership.stage = "starting";
  leadership.start = start;
  leadership.rosters = rosters;
  leadership.excused = listExcused(roster, valid, log);
  maybeCommit(model, leader);
}

/** Rule 17.6. */
function findProvedIndex(model: Model, { log: own, commitIndex }: Promised, log: Entry): number {
  if (supersedes(log, own)) return 0;
  const { beginning, coldIndex } = log.membership;
  const counts = own.membership.beginning === beginning || model.without === "17.6 promise";
  return counts ? commitIndex : Math.min(commitIndex, coldIndex - 1);
}

/** Rule 3.5. */
function listRostersInPlay(own: Roster, { membership }: Entry, committed: number): Roster[] {
  const first = Math.max(
    0,
    membership.rosters.findLastIndex(({ index }) => index <= committed),
  );
  const others = membership.rosters.slice(first).map(({ roster }) => roster);
  return [own, ...others.filter((roster) => !isSameRoster(roster, own))];
}

/** Rules 4.14 and 10.5. @param log null before the greatest log is known */
function areEnough(
  model: Model,
  { isCold, block }: Leadership,
  rosters: readonly Roster[],
  promises: readonly Promised[],
  log: Entry | null,
): boolean {
  const hasPromised = (member: Member) => promises.some(({ boot }) => boot.member === member);
  if (!rosters.every((roster) => isQuorum(roster, hasPromised))) return false;
  if (!isCold || model.settings.coldStart === "majority") return true;
  const excused = listExcused(block.roster, promises, log);
  return rosters.flatMap(listMembers).every((one) => hasPromised(one) || excused.includes(one));
}

/** Rule 15.3. */
function listExcused(roster: Roster, promises: readonly Promised[], log: Entry | null): Member[] {
  const states = (member: Member, absent: Member) =>
    promises.some(
      ({ boot, stillAbsent }) => boot.member === member && stillAbsent.includes(absent),
    );
  return listMembers(roster).filter(
    (absent) =>
      roster[absent] === "omitted" &&
      (log === null || log.membership.valid[absent] === "suspended") &&
      isQuorum(roster, (member) => states(member, absent)),
  );
}
