/**
 * Checks each step before any of its effects is executed, so that a bug stops one member instead of spreading
 * (protocol.md, "Invariants").
 *
 * An assertion judges only what this replica decided in this step. It must hold for any disk, any view and any message
 * that the codec accepts, because otherwise one bad host could stop the honest members. So nothing here compares the
 * disk's promise with the disk's log, or checks the terms of entries that a peer made.
 *
 * Every put passes through here several times, so nothing walks the log or computes a hash.
 */
import type { Input } from "../input.ts";
import type { Append } from "../message.ts";
import { conflictsWith, hashAt } from "../state/log.ts";
import type { Replica, Step } from "../state/replica.ts";
import { assertEffects } from "./assertEffects.ts";
import { assertLeader } from "./assertLeader.ts";
import { BrokenInvariant } from "./brokenInvariant.ts";

/** @throws BrokenInvariant */
export function assertStep(before: Replica, input: Input, taken: Step): void {
  const after = taken.replica;
  if (after.log !== before.log || after.commitIndex !== before.commitIndex) {
    assertLog(before, after);
    if (input.kind === "received" && input.message.kind === "append")
      assertFollowed(before, input.message, after);
  }
  if (after.status !== before.status) assertRejoined(after);
  assertEffects(before, taken);
  if (after.leadership !== null) assertLeader(before, input, taken, after.leadership);
}

function assertLog(before: Replica, { log, commitIndex }: Replica): void {
  const [commitIndexBefore, lastIndex] = [before.commitIndex, log.last.index];
  if (commitIndex < commitIndexBefore || commitIndex < log.before.index || commitIndex > lastIndex)
    throw new BrokenInvariant("commitIndex", {
      commitIndexBefore,
      commitIndex,
      compactedIndex: log.before.index,
      lastIndex,
    });
  if (log === before.log) return;
  if (conflictsWith(log, commitIndexBefore, hashAt(before.log, commitIndexBefore)))
    throw new BrokenInvariant("committedKept", { index: commitIndexBefore });
  const lastIndexBefore = before.log.last.index;
  if (lastIndex < lastIndexBefore && hashAt(before.log, lastIndex) === log.last.hash)
    throw new BrokenInvariant("cutOnConflict", { lastIndexBefore, lastIndex });
}

/** Call this if `append` has changed the log or the commit index. */
function assertFollowed(before: Replica, append: Append, { commitIndex }: Replica): void {
  const { previous, entries } = append;
  const provenIndex = Math.min(append.commitIndex, previous.index + entries.length);
  if (
    conflictsWith(before.log, previous.index, previous.hash) ||
    commitIndex > Math.max(before.commitIndex, provenIndex)
  )
    throw new BrokenInvariant("followsLeader", {
      previousIndex: previous.index,
      provenIndex,
      commitIndex,
    });
}

function assertRejoined({ status, registered, membership, setup, commitIndex }: Replica): void {
  if (status !== "normal" || registered) return;
  const { member, bootKey } = setup.self;
  const namedAt = membership.namedAt.get(member) ?? 0;
  if (membership.valid.get(member) !== bootKey || namedAt > commitIndex)
    throw new BrokenInvariant("rejoined", { namedAt, commitIndex });
}
