/** The invariant that holds against all hosts together, and the lemmas that fail sooner. */
import type { Hash } from "../../../node/src/consensus/state/ids.ts";
import { fastDigest } from "../digest.ts";
import { Violation } from "../oracle/violation.ts";
import { emptyLog, holds, type TrueEntry } from "./history.ts";
import type { Process, Signed, World } from "./world.ts";

/** How the hosts have undone an anchored entry. */
export type Way = "old disks" | "kept processes" | "a race" | "a second log with one name";

export class LostAnchor extends Violation {
  readonly way: Way;

  constructor(way: Way, detail: string) {
    super("each anchor extends the one before", `${detail} (${way})`);
    this.way = way;
  }
}

/** Call this before the contract takes the checkpoint as its anchor. */
export function checkAnchor(world: World, next: Signed): void {
  const { anchored } = world.head;
  if (holds(next.mark, anchored)) return;
  throw new LostAnchor(
    findWay(world, next),
    `the anchor at ${next.mark.index} lacks the anchored entry ${anchored.index}`,
  );
}

function findWay(
  { blocks, head }: World,
  { checkpoint, mark, beginning, isAgainstView }: Signed,
): Way {
  if (checkpoint.beginning === head.ledger.anchor?.beginning) return "a second log with one name";
  const lost = blocks[blocks.findLastIndex(({ anchored }) => holds(mark, anchored)) + 1] ?? head;
  const { beginnings } = lost.ledger;
  const isLater = !beginnings.includes(beginning);
  let ancestor = mark;
  while (!beginnings.includes(ancestor.beginning) && ancestor.parent !== null)
    ancestor = ancestor.parent;
  // Kept processes anchored after this log's cold start, or that of a log before it, had been recorded.
  if (
    beginnings.indexOf(isLater ? ancestor.beginning : beginning) >
    beginnings.indexOf(lost.anchoredBy)
  )
    return "a race";
  if (isLater) return "old disks";
  const hasColdStartSince = beginnings.length < head.ledger.beginnings.length;
  return isAgainstView || hasColdStartSince ? "kept processes" : "a race";
}

/** Checks that one beginning has one log. */
export function checkOneChain(
  world: World,
  { name }: Process,
  { kind, beginning, entry }: { kind: keyof World["tips"]; beginning: Hash; entry: TrueEntry },
): void {
  const tip = world.tips[kind].get(beginning) ?? emptyLog;
  if (holds(entry, tip)) world.tips[kind].set(beginning, entry);
  else if (!holds(tip, entry)) {
    reportLemma(
      world,
      `all that is ${kind} under one beginning lies on one chain`,
      `${name} has ${kind} entry ${entry.index}, in another fork than entry ${tip.index}`,
    );
  }
}

/** Checks that a boot does not join the entries of one fork to those of another. */
export function checkContinues(
  world: World,
  { name }: Process,
  previous: Hash,
  entry: TrueEntry,
): void {
  if (entry.parent?.hash !== previous)
    reportLemma(
      world,
      "a log is one hash chain",
      `${name} puts entry ${entry.index} behind another fork`,
    );
}

/** Checks that a signed name has the beginning under which the checkpoint was appended. */
export function checkName(
  world: World,
  { name, block }: Process,
  { checkpoint, beginning }: Signed,
): void {
  const newest = block?.ledger.beginnings.at(-1) ?? beginning;
  const expected =
    newest === beginning ? newest : fastDigest(newest, Buffer.from(beginning, "hex"));
  if (checkpoint.beginning !== expected)
    reportLemma(
      world,
      "a checkpoint is signed in the name of its own log",
      `${name} signs entry ${checkpoint.index} for another`,
    );
}

/** Otherwise two boots of one member could count in one log. */
export function checkValidBoots(
  world: World,
  { name, replica: { log, membership } }: Process,
): void {
  const { valid } = membership;
  const known = world.validBoots.get(log.last.hash);
  if (known === undefined) world.validBoots.set(log.last.hash, valid);
  else if (
    known.size !== valid.size ||
    [...known].some(([member, key]) => valid.get(member) !== key)
  )
    reportLemma(
      world,
      "equal logs have equal valid boots",
      `${name} differs at entry ${log.last.index}`,
    );
}

function reportLemma(world: World, lemma: string, detail: string): void {
  if (world.brokenLemma !== null) return;
  world.brokenLemma = new Violation(lemma, detail);
  world.trace.note(() => `VIOLATION ${lemma}: ${detail}`);
}
