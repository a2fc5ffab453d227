/** The rules that a boot follows in any role: its status, its commits, its signatures and its snapshots. */
import { isOvertaken } from "./contract.ts";
import { checkCommitted, emptyLog, entryAt, isGreater, listAfter } from "./log.ts";
import type { Beginning, Block, Boot, Disk, Entry, Label, Model } from "./state.ts";

/** Sets of boots and of beginnings are the bits of one number. */
export const bitsMax = 30;

/** The view of a boot that has read nothing yet. */
export const noView: Block = {
  label: -1,
  mandate: 0,
  leader: -1,
  roster: emptyLog.membership.valid,
  isCold: false,
  newest: -1,
  anchor: null,
  mayChangeLog: false,
};

export function startBoot(model: Model, label: Label, disk: Disk, isRegistered = false): Boot {
  const boot: Boot = {
    member: disk.member,
    log: disk.log,
    snapshot: disk.snapshot,
    term: disk.term,
    leader: disk.leader,
    omissions: disk.omissions,
    label,
    bit: 1 << model.boots.size,
    isRegistered,
    isAlive: true,
    isNormal: false,
    view: noView,
    commitIndex: disk.snapshot.index,
    leadership: null,
    voided: 0,
    leftAt: emptyLog,
    inherited: [],
    unsigned: null,
    lastSigned: null,
  };
  model.boots.set(label, boot);
  return boot;
}

export function promise(boot: Boot, leader: Boot, term: number): void {
  if (boot.term === term) return;
  boot.term = term;
  boot.leader = leader;
  if (boot.leadership !== null && boot.leadership.term < term) boot.leadership = null;
}

/** Makes this cold start void, and all earlier ones (17.3). */
export function makeVoid(boot: Boot, beginning: Beginning): void {
  boot.voided |= (2 << beginning) - 1;
}

export function isVoid(boot: Boot, beginning: Beginning): boolean {
  return (boot.voided & (1 << beginning)) !== 0;
}

/** Replaces the boot's log with one that is on the way to a log with this beginning (17.4, 17.5). */
export function turnTo(model: Model, boot: Boot, log: Entry, beginning: Beginning): void {
  const left = boot.log.membership.beginning;
  const isLeaving = beginning !== left && isGreater(boot.log, boot.leftAt);
  if (isLeaving) boot.leftAt = boot.log;
  boot.log = log;
  const hasLeft = left >= 0 && (isLeaving || log.membership.beginning !== left);
  if (hasLeft && model.without !== "17.4 left") boot.voided |= 1 << left;
}

/** Rule 3.8. */
export function updateStatus(model: Model, boot: Boot): void {
  const { member, commitIndex } = boot;
  const { valid, namedAt } = boot.log.membership;
  const hasRejoined = valid[member] === boot && (namedAt[member] ?? 0) <= commitIndex;
  boot.isNormal = boot.isNormal ? mayCount(model, boot) : hasRejoined && !isBehind(model, boot);
}

export function mayCount(model: Model, boot: Boot): boolean {
  if (isBehind(model, boot)) return false;
  const { member, commitIndex } = boot;
  const { valid, succeededAt } = boot.log.membership;
  if (valid[member] === boot) return (succeededAt[member] ?? 0) <= commitIndex;
  return valid[member] === undefined || !mayRejoin(boot.log, boot);
}

function isBehind(model: Model, { leftAt, log }: Boot): boolean {
  return model.without !== "17.5 behind" && isGreater(leftAt, log);
}

/** Rules 7.4 and 15.4. */
export function mayRejoin({ membership }: Entry, { member, bit }: Boot): boolean {
  const seat = membership.valid[member];
  return (membership.named & bit) === 0 || seat === "suspending" || seat === "suspended";
}

/** Rule 7.6. */
export function endIfReplaced(boot: Boot): void {
  const { member, log, commitIndex } = boot;
  const { valid, namedAt } = log.membership;
  if (valid[member] === undefined || valid[member] === boot || mayRejoin(log, boot)) return;
  if ((namedAt[member] ?? 0) <= commitIndex) boot.isAlive = false;
}

export function commitTo(model: Model, boot: Boot, index: number): void {
  const after = boot.commitIndex;
  if (index <= after) return;
  const last = entryAt(boot.log, index);
  const { coldIndex } = last.membership;
  if (coldIndex > after) boot.inherited.push({ after, before: coldIndex });
  boot.commitIndex = last.index;
  updateStatus(model, boot);
  endIfReplaced(boot);
  if (!boot.isAlive) return;
  const { membership } = boot.log;
  for (const checkpoint of listAfter(last, after)) {
    const markIndex = checkpoint.mark?.index ?? 0;
    if (checkpoint.kind !== "checkpoint" || markIndex < boot.snapshot.index) continue;
    if (markIndex < membership.coldIndex && model.without !== "17.7 checkpoint") continue;
    boot.unsigned = { checkpoint, own: membership.beginning };
    maybeSign(model, boot);
  }
}

/** Rules 12.5, 12.6, 17.2 and 17.3. */
export function maybeSign(model: Model, boot: Boot): void {
  const { unsigned, view, log, member } = boot;
  if (unsigned === null || view.roster[member] === undefined) return;
  const { own, checkpoint } = unsigned;
  const { mark, membership } = checkpoint;
  const { newest } = view;
  if (mark === null || membership.newest !== newest) return;
  if (own > newest || own !== log.membership.beginning) return;
  if (isOvertaken(view, own) && model.without !== "17.2 sign") return;
  if (own !== newest) {
    if (entryAt(log, boot.commitIndex).term !== boot.term) return;
    makeVoid(boot, newest);
  }
  let certificate = model.certificates.find(
    (other) => other.mark === mark && other.own === own && other.newest === newest,
  );
  if (certificate === undefined) {
    certificate = { mark, own, newest, signers: new Set() };
    model.certificates.push(certificate);
  }
  certificate.signers.add(member);
  boot.unsigned = null;
  boot.lastSigned = certificate;
}

/** Snapshots at a `term-start` or a mark have rules of their own (3.6, 10.12), and are left out. */
export function compact(model: Model, boot: Boot, index: number): boolean {
  const entry = entryAt(boot.log, index);
  if (index <= boot.snapshot.index || entry.kind === "term-start" || entry.kind === "mark")
    return false;
  if (boot.leadership !== null) boot.leadership.acks = [];
  const isInherited = boot.inherited.some(({ after, before }) => after < index && index < before);
  if (isInherited && model.without !== "17.7 snapshot") return true;
  boot.snapshot = entry;
  checkCommitted(model, entry);
  return true;
}
