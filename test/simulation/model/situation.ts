/**
 * Sorts the states of a boot into situations, which guide the search. Each topic is something that the argument of section 17
 * fears, and its questions ask how near the boot has come to it. None asks which clause is missing.
 */
import type { Action } from "./actions.ts";
import {
  entryAt,
  holds,
  isGreater,
  isQuorum,
  isSameRoster,
  listLiving,
  listMembers,
  supersedes,
} from "./log.ts";
import type { Block, Boot, Entry, Member, Model } from "./state.ts";

/** Returns the answers to its questions, or none if the topic does not concern the boot. */
type Topic = (model: Model, boot: Boot) => readonly boolean[];

export const topics: readonly Topic[] = [
  describeHiddenLoss,
  describeFalseCommit,
  describeRepeatedColdStart,
  describeSharedBoot,
  describeLeftLog,
  describeResponses,
  describeRosters,
  describeRivalTail,
  describeSuspension,
];

/** The boot whose log or commit index the action may have changed. */
export function findSubject({ boots }: Model, action: Action): Boot | undefined {
  if (action.kind === "replicate") return boots.get(action.peer);
  const hasSubject =
    action.kind === "ask" || action.kind === "compact" || action.kind === "respond";
  return hasSubject ? boots.get(action.boot) : undefined;
}

/** @returns a number for each topic that concerns the action's subject. Its remainder by the number of topics is the topic. */
export function listSituations(model: Model, action: Action): number[] {
  const boot = findSubject(model, action);
  if (boot === undefined || !boot.isAlive || boot.leadership?.stage === "gathering") return [];
  const { coldStart, memberCount } = model.settings;
  const situations = [];
  for (const [position, topic] of topics.entries()) {
    const answers = topic(model, boot);
    if (answers.length === 0) continue;
    const bits = [coldStart === "all", memberCount === 5, ...answers].reduce(
      (sum, answer) => sum * 2 + Number(answer),
      0,
    );
    situations.push(bits * topics.length + position);
  }
  return situations;
}

/** A snapshot covers the anchor's place in a log that lacks it. */
function describeHiddenLoss({ head: { anchor }, boots }: Model, { log, snapshot }: Boot) {
  if (anchor === null || snapshot.index < anchor.mark.index || holds(log, anchor.mark)) return [];
  const hasAnchoredName = (other: Entry) =>
    other.membership.beginning === anchor.own && holds(other, snapshot);
  return [
    log.membership.beginning >= anchor.own,
    [...boots.values()].some((other) => hasAnchoredName(other.log)),
  ];
}

/** The boot's commit index covers an entry that is not committed under its beginning. */
function describeFalseCommit(model: Model, { log, commitIndex, snapshot }: Boot) {
  const entry = entryAt(log, commitIndex);
  const tip = model.tips[entry.membership.beginning];
  if (tip === undefined || holds(tip, entry)) return [];
  return [!holds(entry, tip), canGoOnWithout(model, entry), snapshot === entry];
}

/** A committed entry depends on this boot, which does not know of the commit. Another boot holds entries that could cut it. */
function describeRivalTail({ tips, boots }: Model, boot: Boot) {
  const { beginning } = boot.log.membership;
  const tip = tips[beginning];
  if (tip === undefined || boot.commitIndex >= tip.index || !isDecisive(boot, tip)) return [];
  const committed = entryAt(boot.log, boot.commitIndex);
  const rivals = [...boots.values()].filter(({ log }) => {
    const next = entryAt(log, committed.index + 1);
    return (
      next.parent === committed && next.membership.beginning === beginning && !holds(tip, next)
    );
  });
  if (rivals.length === 0) return [];
  const inheriting = rivals.filter(({ log }) => log.membership.beginning !== beginning);
  return [
    inheriting.length > 0,
    inheriting.some(({ member, leadership }) => leadership !== null && member !== boot.member),
  ];
}

/** The boot has led a cold start, and its log no longer shows that this is over. */
function describeRepeatedColdStart(model: Model, boot: Boot) {
  const { log, member, leadership } = boot;
  const { beginning, newest, valid } = log.membership;
  const led = model.beginnings.findLastIndex(({ leader }) => leader === boot);
  if (led < 0 || model.tips[led] === undefined) return [];
  const isRepeating = leadership?.isCold === true && leadership.stage === "starting";
  if (beginning === led && valid[member] === boot && !isRepeating) return [];
  return [beginning === led, beginning < led && newest < led, isRepeating];
}

/** The boot counts under its own beginning, and under an earlier one that can go on without it. */
function describeSharedBoot(model: Model, boot: Boot) {
  const { log, member, commitIndex, isNormal } = boot;
  const { beginning, valid, coldIndex } = log.membership;
  const tip = model.tips[beginning];
  if (!isNormal || tip === undefined || valid[member] !== boot) return [];
  const sharing = model.tips.filter(
    (other) => supersedes(tip, other) && other.membership.valid[member] === boot,
  );
  if (!sharing.some((other) => canGoOnWithout(model, log, other))) return [];
  return [commitIndex < coldIndex, isDecisive(boot, tip)];
}

/** The boot still counts in a log that it has left. */
function describeLeftLog(model: Model, boot: Boot) {
  const { log, leftAt, member, isNormal } = boot;
  const tip = model.tips[leftAt.membership.beginning];
  if (!isNormal || tip?.membership.valid[member] !== boot || holds(log, leftAt)) return [];
  const { valid } = tip.membership;
  const unaware = listLiving(valid).filter(
    (one) => one.commitIndex < tip.index && holds(tip, entryAt(one.log, one.commitIndex)),
  );
  const hasLeftTip = holds(leftAt, tip) && !holds(log, tip);
  const mayLoseTip = hasLeftTip && canGoOnWithout(model, tip);
  return [
    log.membership.beginning === leftAt.membership.beginning,
    isGreater(leftAt, log),
    hasLeftTip && supersedes(tip, log),
    mayLoseTip,
    mayLoseTip && isQuorum(valid, (other) => unaware.some((one) => one.member === other)),
  ];
}

/**
 * The boot awaits the response to a write that another fork has committed. Its own fork may come to lead the same term, to
 * have an uncommitted write at the same index, and to send it that one.
 */
function describeResponses(model: Model, { log, bit, commitIndex, isNormal }: Boot) {
  const { beginning } = log.membership;
  const holdsTerm = (term: number) =>
    [...model.boots.values()].some(
      ({ leadership }) =>
        leadership?.stage === "active" &&
        leadership.term === term &&
        leadership.start.membership.beginning === beginning,
    );
  let nearness = 0;
  for (const { entry, followers, leadership } of isNormal ? model.writes.values() : []) {
    const isAwaited =
      (followers & bit) !== 0 &&
      commitIndex < entry.index &&
      entry.index <= leadership.committedIndex;
    if (!isAwaited || entry.membership.beginning === beginning) continue;
    if ((model.tips[beginning]?.term ?? 0) > entry.term && !holdsTerm(entry.term)) continue;
    nearness = Math.max(nearness, holdsTerm(entry.term) ? 2 : 1);
    for (const { entry: other } of model.writes.values()) {
      if (
        other.index !== entry.index ||
        other.term !== entry.term ||
        other.membership.beginning !== beginning
      )
        continue;
      if (canGoOnWithout(model, other) || !holds(model.tips[beginning] ?? other, other))
        nearness = Math.max(nearness, holds(log, other) ? 4 : 3);
    }
  }
  return nearness === 0 ? [] : [nearness > 1, nearness > 2, nearness > 3];
}

/** A leader's roster is so far from the committed one that their quorums need not meet, and another member could lead that one. */
function describeRosters(model: Model, { log, leadership, member }: Boot) {
  const { beginning } = log.membership;
  const committed = model.tips[beginning]?.membership.rosters.at(-1)?.roster;
  if (leadership?.stage !== "starting" || committed === undefined) return [];
  const [before, after] = [listMembers(committed), listMembers(leadership.block.roster)];
  const sharedCount = before.filter((one) => after.includes(one)).length;
  if (before.length + after.length - 2 * sharedCount < 2) return [];
  const mayGoOn = ({ leader, roster, newest }: Block) =>
    leader !== member && newest >= beginning && listMembers(roster).join() === before.join();
  if (![...model.blocks.values()].some(mayGoOn)) return [];
  const rivals = [...model.boots.values()].filter(
    (other) =>
      other.member !== member &&
      other.isAlive &&
      other.isNormal &&
      other.commitIndex >= log.index &&
      other.log.membership.beginning !== beginning &&
      !supersedes(other.log, log) &&
      !supersedes(log, other.log),
  );
  const needsCommitted = leadership.rosters.some((roster) => isSameRoster(roster, committed));
  const hasLesserRival = rivals.some((other) => isGreater(log, other.log));
  return [after.length === 1, rivals.length > 0, hasLesserRival, needsCommitted];
}

/** The boot's log shows a member as suspended, which may still count in another log. */
function describeSuspension({ tips }: Model, { log }: Boot) {
  const { valid, beginning, rosters } = log.membership;
  const absent = valid.indexOf("suspended");
  if (absent < 0) return [];
  const counts = (tip?: Entry) => typeof tip?.membership.valid[absent] === "object";
  return [
    rosters.at(-1)?.roster[absent] === "omitted",
    counts(tips[beginning]),
    counts(tips[beginning - 1]),
  ];
}

/** True if a quorum of the boots that count at `tip` lack the entry. */
function canGoOnWithout(
  { tips }: Model,
  entry: Entry,
  tip = tips[entry.membership.beginning] ?? entry,
): boolean {
  const { valid } = tip.membership;
  const lacking = listLiving(valid).filter(({ isNormal, log }) => isNormal && !holds(log, entry));
  return isQuorum(valid, (member) => lacking.some((boot) => boot.member === member));
}

/** True if the boot holds the entry, and is a quorum together with the boots that lack it. */
function isDecisive(boot: Boot, entry: Entry): boolean {
  const { valid } = entry.membership;
  const others = listLiving(valid).filter(({ log }) => !holds(log, entry));
  const isLacking = (member: Member) => others.some((other) => other.member === member);
  return (
    holds(boot.log, entry) &&
    isQuorum(valid, (member) => member === boot.member || isLacking(member))
  );
}
