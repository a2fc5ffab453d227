/**
 * Follows a step's effects in their order, as the disk and the state machine will. Each message must be covered by the
 * writes before it, and the effects must end where the new replica is.
 */
import type { Promised, Send, Write } from "../effect.ts";
import type { Ack, PromiseMessage } from "../message.ts";
import type { Entry } from "../state/entry.ts";
import { hashAt } from "../state/log.ts";
import type { Replica, Step } from "../state/replica.ts";
import { BrokenInvariant } from "./brokenInvariant.ts";

/** What the disk will hold once the writes so far are durable. */
type Disk = { promised: Promised | null; lastIndex: number; lastHash: string | undefined };

export function assertEffects(before: Replica, { replica: after, effects }: Step): void {
  const { promised, log } = before;
  const disk: Disk = { promised, lastIndex: log.last.index, lastHash: log.last.hash };
  let appliedIndex = before.commitIndex;
  for (const effect of effects) {
    switch (effect.kind) {
      case "send":
        assertSend(disk, effect, after);
        break;
      case "persist":
        for (const write of effect.writes) applyWrite(disk, write, before, after);
        break;
      case "commit":
        if (!areConsecutive(appliedIndex, effect.entries))
          throw new BrokenInvariant("appliedInOrder", { appliedIndex });
        appliedIndex += effect.entries.length;
        break;
      case "restore":
        appliedIndex = effect.snapshot.at.index;
        break;
      default:
        break;
    }
  }
  if (appliedIndex !== after.commitIndex)
    throw new BrokenInvariant("appliedInOrder", { appliedIndex, commitIndex: after.commitIndex });
  if (disk.promised !== after.promised || disk.lastHash !== after.log.last.hash) {
    throw new BrokenInvariant("written", {
      writtenTerm: disk.promised?.term ?? 0,
      promisedTerm: after.promised?.term ?? 0,
      writtenIndex: disk.lastIndex,
      lastIndex: after.log.last.index,
    });
  }
}

function applyWrite(disk: Disk, write: Write, before: Replica, { commitIndex }: Replica): void {
  switch (write.kind) {
    case "entries": {
      const { after, entries } = write;
      if (after < before.commitIndex)
        throw new BrokenInvariant("committedKept", { index: after + 1 });
      if (after > disk.lastIndex || !areConsecutive(after, entries))
        throw new BrokenInvariant("written", { writtenIndex: disk.lastIndex, after });
      disk.lastIndex = after + entries.length;
      disk.lastHash = entries.at(-1)?.hash ?? hashAt(before.log, after);
      return;
    }
    case "promise": {
      const { term } = write.promised;
      if (disk.promised !== null && term <= disk.promised.term)
        throw new BrokenInvariant("promiseRises", { termBefore: disk.promised.term, term });
      disk.promised = write.promised;
      return;
    }
    case "snapshot":
      // A boot takes its snapshot for committed.
      if (write.snapshot.at.index > commitIndex)
        throw new BrokenInvariant("written", {
          snapshotIndex: write.snapshot.at.index,
          commitIndex,
        });
      return;
    case "install":
      disk.lastIndex = write.snapshot.at.index;
      disk.lastHash = write.snapshot.at.hash;
      return;
    default:
      return;
  }
}

function areConsecutive(after: number, entries: readonly Entry[]): boolean {
  let expected = after;
  for (const { index } of entries) {
    expected += 1;
    if (index !== expected) return false;
  }
  return true;
}

function assertSend(disk: Disk, send: Send, after: Replica): void {
  const { message } = send;
  const { kind } = message;
  const isClaim = kind === "append" || kind === "prepare" || kind === "snapshot-chunk";
  if (!isClaim && kind !== "ack" && kind !== "promise") return;
  const { term } = message;
  const { promised, lastIndex } = disk;
  const leader = isClaim ? after.setup.self : send.to;
  if (promised?.term !== term || promised.leaderBootKey !== leader.bootKey)
    throw new BrokenInvariant("keepsPromise", { term, promisedTerm: promised?.term ?? 0 });
  if (send.after !== "durable" && kind !== "append" && kind !== "snapshot-chunk")
    throw new BrokenInvariant("durableFirst", { term });
  if (kind === "prepare" || kind === "snapshot-chunk") return;
  const { commitIndex } = after;
  const isTrue =
    kind === "append" ? message.commitIndex <= commitIndex : isTrueResponse(disk, message, after);
  if (!isTrue) throw new BrokenInvariant("reportsOwnLog", { term, lastIndex, commitIndex });
}

function isTrueResponse(
  disk: Disk,
  response: Ack | PromiseMessage,
  { status, log, commitIndex }: Replica,
): boolean {
  if (response.status === "normal" && status !== "normal") return false;
  if (response.kind === "promise")
    return response.last.hash === disk.lastHash && response.commitIndex <= commitIndex;
  const { matchIndex, matchHash } = response;
  if (matchIndex > disk.lastIndex) return false;
  // The ack of a snapshot below the commit index repeats the leader's hash, since that entry may be compacted here.
  return matchIndex <= commitIndex || hashAt(log, matchIndex) === matchHash;
}
