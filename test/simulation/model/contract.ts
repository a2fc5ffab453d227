/** The contract, and what a view of it shows. Hosts can get the votes for any leader from some fork, so the model has none. */
import { checkAnchor, findGreatest, holds, isQuorum } from "./log.ts";
import type { Beginning, Block, Boot, Certificate, Entry, Label, Member, Model } from "./state.ts";

/** Rule 17.2. */
export function isOvertaken({ anchor }: Block, beginning: Beginning): boolean {
  if (anchor === null || anchor.own === beginning) return false;
  return beginning >= 0 && beginning <= anchor.newest;
}

/** Rule 10.8. A boot cannot check an anchor that it has compacted. */
export function lacksAnchor({ view: { anchor }, snapshot }: Boot, log: Entry): boolean {
  return anchor !== null && anchor.mark.index > snapshot.index && !holds(log, anchor.mark);
}

export function addBlock(model: Model, block: Block): void {
  model.head = block;
  model.blocks.set(block.label, block);
}

export function startMandate(model: Model, label: Label, change: Partial<Block>): void {
  const { head } = model;
  addBlock(model, { ...head, label, mandate: head.mandate + 1, isCold: false, ...change });
}

/** Only if a leader could ask for it: fewer than a quorum of these boots count, and any other member may be omitted (10.2, 15.3). */
export function recordColdStart(model: Model, label: Label, boots: readonly Boot[]): boolean {
  const { head, settings, beginnings } = model;
  const find = (member: Member) => boots.find((boot) => boot.member === member);
  if (boots.some(({ member }) => head.roster[member] === undefined)) return false;
  const leader = find(head.leader);
  if (leader === undefined || !isQuorum(head.roster, (member) => !!find(member))) return false;
  const { valid, beginning: former } = findGreatest(boots).log.membership;
  const counts = (member: Member) =>
    find(member)?.isNormal === true && valid[member] === find(member);
  if (former < 0 || isQuorum(head.roster, counts)) return false;
  const roster = head.roster.map((seat, member) => seat && (find(member) ?? "omitted"));
  const lacksMember = roster.some(
    (seat, member) => seat === "omitted" && valid[member] !== "suspended",
  );
  if (lacksMember && settings.coldStart === "all") return false;
  const newest = beginnings.push({ roster, former, leader }) - 1;
  startMandate(model, label, { roster, isCold: true, newest, mayChangeLog: true });
  return true;
}

/** Members change only at the request of an active leader (11.6). */
export function hasActiveLeader({ boots, head }: Model): boolean {
  return [...boots.values()].some(
    ({ leadership }) => leadership?.stage === "active" && leadership.block.mandate === head.mandate,
  );
}

export function submitAnchor(model: Model, label: Label, certificate: Certificate): boolean {
  const { head } = model;
  const { anchor } = head;
  const { mark, own, newest, signers } = certificate;
  if (newest !== head.newest || mark.index <= (anchor?.mark.index ?? 0)) return false;
  if (!isQuorum(head.roster, (member) => signers.has(member))) return false;
  const changesLog = anchor !== null && (anchor.own !== own || anchor.newest !== newest);
  if (changesLog && !head.mayChangeLog && model.without !== "17.1") return false;
  checkAnchor(model, certificate);
  addBlock(model, { ...head, label, anchor: certificate, mayChangeLog: false });
  return true;
}

/** Submits every certificate that would undo an anchored entry. */
export function submitConflicting(model: Model): void {
  const { anchor, newest, label } = model.head;
  if (anchor === null) return;
  for (const certificate of model.certificates)
    if (certificate.newest === newest && !holds(certificate.mark, anchor.mark))
      submitAnchor(model, label, certificate);
}
