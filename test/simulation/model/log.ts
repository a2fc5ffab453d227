/** All entries form one tree, so a log is just its last entry. Each entry carries what the log says up to there (3.3 to 3.5). */
import {
  type Body,
  type Boot,
  type Certificate,
  type Entry,
  type Member,
  type Membership,
  type Model,
  membersMax,
  type Roster,
} from "./state.ts";

export const noRoster: Roster = Array.from({ length: membersMax });
const zeros = noRoster.map(() => 0);

export const emptyLog: Entry = {
  parent: null,
  index: 0,
  term: 0,
  kind: "write",
  mark: null,
  isCovered: true,
  membership: {
    beginning: -1,
    newest: -1,
    coldIndex: 0,
    superseded: 0,
    superseding: 0,
    rosters: [],
    valid: noRoster,
    known: noRoster,
    named: 0,
    namedAt: zeros,
    succeededAt: zeros,
  },
};

export function extend(parent: Entry, term: number, body: Body): Entry {
  const { kind } = body;
  const index = parent.index + 1;
  let { membership } = parent;
  if (kind === "term-start") membership = startTerm(membership, index, body);
  else if (parent.kind === "term-start") membership = settle(membership);
  if (kind === "rejoin") {
    const { member, seat } = body;
    const namedAt = membership.namedAt.with(member, index);
    membership = seatBoots({ ...membership, namedAt }, index, membership.valid.with(member, seat));
  }
  const isCovered = kind === "checkpoint" || (kind !== "mark" && parent.isCovered);
  return { parent, index, term, kind, mark: findLastMark(parent), isCovered, membership };
}

function startTerm(
  before: Membership,
  index: number,
  { roster, isCold, newest }: Extract<Body, { kind: "term-start" }>,
): Membership {
  const valid = roster.map((seat, member) => {
    if (seat === "omitted" && before.valid[member] === "suspended") return "suspended";
    return isCold || seat === undefined ? seat : (before.known[member] ?? seat);
  });
  const beginsAgain = isCold && before.beginning !== newest;
  const after = {
    ...before,
    beginning: isCold || index === 1 ? newest : before.beginning,
    newest,
    coldIndex: isCold ? index : before.coldIndex,
    superseding: before.superseding | (beginsAgain ? 1 << before.beginning : 0),
    rosters: [...before.rosters, { index, roster }],
    namedAt: before.namedAt.map((at, member) =>
      isCold || before.valid[member] === undefined ? index : at,
    ),
  };
  return seatBoots(after, index, valid);
}

function seatBoots(before: Membership, index: number, valid: Roster): Membership {
  const known = valid.map((seat, member) => seat ?? before.known[member]);
  let { named } = before;
  for (const seat of valid) if (typeof seat === "object") named |= seat.bit;
  const succeededAt = before.succeededAt.map((at, member) =>
    (before.known[member] ?? known[member]) === known[member] ? at : index,
  );
  return { ...before, valid, known, named, succeededAt };
}

/** A further entry of its term shows that the last `term-start` is committed. */
function settle(before: Membership): Membership {
  const { superseded, superseding, rosters, valid, succeededAt } = before;
  return {
    ...before,
    superseded: superseded | superseding,
    superseding: 0,
    rosters: rosters.slice(-1),
    known: valid,
    succeededAt: succeededAt.map((at, member) => (valid[member] === undefined ? 0 : at)),
  };
}

export function findLastMark(log: Entry): Entry | null {
  return log.kind === "mark" ? log : log.mark;
}

/** The entry at `index`, or the last one if the log is shorter. */
export function entryAt(log: Entry, index: number): Entry {
  let entry = log;
  while (entry.index > index && entry.parent !== null) entry = entry.parent;
  return entry;
}

/** The entries after `index`, oldest first. */
export function listAfter(log: Entry, index: number): Entry[] {
  const entries = [];
  for (let entry = log; entry.index > index && entry.parent !== null; entry = entry.parent)
    entries.push(entry);
  return entries.reverse();
}

export function holds(log: Entry, entry: Entry): boolean {
  return entryAt(log, entry.index) === entry;
}

export function isGreater(a: Entry, b: Entry): boolean {
  return a.term > b.term || (a.term === b.term && a.index > b.index);
}

export function supersedes(log: Entry, other: Entry): boolean {
  const { beginning } = other.membership;
  const { membership } = log;
  return membership.beginning !== beginning && (membership.superseded & (1 << beginning)) !== 0;
}

/** Rules 4.9 and 10.12. */
export function findGreatest<Holder extends { readonly log: Entry }>(
  holders: readonly Holder[],
): Holder {
  const best = holders.reduce((a, b) => (isGreater(b.log, a.log) ? b : a));
  const later = holders
    .filter(({ log }) => supersedes(log, best.log))
    .map(({ log }) => log.membership.beginning);
  if (later.length === 0) return best;
  return findGreatest(holders.filter(({ log }) => later.includes(log.membership.beginning)));
}

export function listMembers(roster: Roster): Member[] {
  const members = [];
  for (let member = 0; member < membersMax; member += 1)
    if (roster[member] !== undefined) members.push(member);
  return members;
}

export function listLiving(roster: Roster): Boot[] {
  return roster.filter((seat): seat is Boot => typeof seat === "object" && seat.isAlive);
}

export function isQuorum(roster: Roster, counts: (member: Member) => boolean): boolean {
  let lead = 0;
  for (let member = 0; member < membersMax; member += 1)
    if (roster[member] !== undefined) lead += counts(member) ? 1 : -1;
  return lead > 0;
}

export function isSameRoster(a: Roster, b: Roster): boolean {
  return a === b || a.every((seat, member) => seat === b[member]);
}

/** Call this with each entry that a leader commits, and with the end of each snapshot. */
export function checkCommitted(model: Model, entry: Entry): void {
  const { beginning } = entry.membership;
  const tip = model.tips[beginning] ?? entry;
  if (holds(entry, tip)) model.tips[beginning] = entry;
  else if (!holds(tip, entry))
    model.harm ??= "all that is committed under one beginning lies on one chain";
}

export function checkAnchor(model: Model, { mark }: Certificate): void {
  const { anchor } = model.head;
  if (anchor !== null && !holds(mark, anchor.mark))
    model.harm ??= "each anchor extends the one before";
}
