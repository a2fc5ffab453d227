/** The chain as the hosts use it: they choose what is mined and when, and assemble certificates themselves. */
import type { Checkpoint } from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import { anchor, oneLogRevision, signCheckpoint } from "../contract/checkpoints.ts";
import {
  countRecoveries,
  getQuorumSize,
  isInGoodStanding,
  type Ledger,
  toContractView,
} from "../contract/ledger.ts";
import type { Transaction } from "../world/chain.ts";
import { areOnOneChain, emptyLog, getEntry, holds } from "./history.ts";
import { checkAnchor, checkName, checkOneChain } from "./oracle.ts";
import { type Block, noAnchor, type Process, type Signed, type World } from "./world.ts";

/** @returns false if the transaction reverts */
export function mine(world: World, { name, call }: Transaction): boolean {
  const { counts, head } = world;
  const before = head.ledger;
  const after = call(before, world.nowMs);
  if (after === null) return false;
  const isRecovery = countRecoveries(after) > countRecoveries(before);
  if (isRecovery) counts.recoveries += 1;
  else if (before.mandate > 0) {
    const growth = after.roster.members.length - before.roster.members.length;
    if (growth !== 0) counts[growth > 0 ? "members admitted" : "members removed"] += 1;
    if (after.coldMandate > before.coldMandate) counts["cold starts recorded"] += 1;
  }
  world.trace.note(() => `chain: ${name} is mined in block ${head.number + 1}`);
  addBlock(world, after, isRecovery ? noAnchor : head);
  return true;
}

function addBlock(
  world: World,
  ledger: Ledger,
  { anchored, anchoredBy }: Pick<Block, "anchored" | "anchoredBy">,
): void {
  const isPaired = ledger.anchor !== null && ledger.anchor.beginning !== anchoredBy;
  const acceptsTwoLogs = isPaired && world.settings.contractRevision < oneLogRevision;
  const view = { ...toContractView(ledger, true), ...(acceptsTwoLogs ? { acceptsTwoLogs } : {}) };
  world.head = { number: world.blocks.length, ledger, view, anchored, anchoredBy };
  world.blocks.push(world.head);
}

export function toKey({ beginning, stateHash }: Checkpoint): string {
  return beginning + stateHash;
}

export function recordSignature(world: World, process: Process, checkpoint: Checkpoint): void {
  const mark = getEntry(world.history, checkpoint.stateHash);
  // A cold start may certify a mark from before it, so the mark itself may have an earlier beginning.
  const { beginning } = process.checkpoints.get(checkpoint.index) ?? mark;
  const signed: Signed = world.signed.get(toKey(checkpoint)) ?? {
    checkpoint,
    mark,
    beginning,
    signers: new Set(),
    isAgainstView: false,
    isSentByLeader: false,
  };
  world.signed.set(toKey(checkpoint), signed);
  signed.signers.add(process.boot.member);
  signed.isAgainstView ||= !areOnOneChain(mark, process.block?.anchored ?? emptyLog);
  const tips = world.tips.signed;
  if (!tips.has(beginning) && [...tips.values()].some((tip) => !areOnOneChain(tip, mark)))
    world.counts["forks signed"] += 1;
  checkName(world, process, signed);
  checkOneChain(world, process, { kind: "signed", beginning, entry: mark });
}

/** The checkpoints that the contract would take as its next anchor, oldest first. */
export function listAnchorable(world: World): readonly Signed[] {
  return [...world.signed.values()].filter((signed) => tryAnchor(world, signed) !== null);
}

function tryAnchor(
  { head, settings, nowMs }: World,
  { checkpoint, signers }: Signed,
): Ledger | null {
  const { ledger, anchored } = head;
  if (checkpoint.index <= anchored.index || signers.size < getQuorumSize(ledger)) return null;
  const signatures = [...signers]
    .filter((member) => isInGoodStanding(ledger, member))
    .map((member) => ({ member, signature: signCheckpoint(member, checkpoint) }));
  return anchor({ checkpoint, signatures }, settings.contractRevision)(ledger, nowMs);
}

export function submitAnchor(world: World, signed: Signed): void {
  const { counts, trace, blocks } = world;
  const after = tryAnchor(world, signed);
  if (after === null) return;
  trace.note(() => {
    const log = `log ${after.beginnings.indexOf(signed.beginning) + 1} of ${after.beginnings.length}`;
    return `chain: anchor at ${signed.mark.index} for ${log} is mined in block ${blocks.length}`;
  });
  checkAnchor(world, signed);
  counts.anchors += 1;
  if (signed.checkpoint.beginning !== signed.beginning) counts["anchors under a paired name"] += 1;
  if (!signed.isSentByLeader) counts["anchors that no leader sent"] += 1;
  if (countRecoveries(after) > 0) counts["anchors after a recovery"] += 1;
  addBlock(world, after, { anchored: signed.mark, anchoredBy: signed.beginning });
}

/** Submits every certificate that would undo an anchored entry. The contract must refuse them all. */
export function submitConflicting(world: World): void {
  for (const signed of world.signed.values())
    if (!holds(signed.mark, world.head.anchored)) submitAnchor(world, signed);
}
