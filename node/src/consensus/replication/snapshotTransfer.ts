/** Snapshots for followers whose next entry is no longer in the leader's log. */

import { frontierAt, rebaseFrontiers } from "../checkpoints/frontiers.ts";
import type { Write } from "../effect.ts";
import type { StateCaptured } from "../input.ts";
import type { SnapshotAck, SnapshotChunk } from "../message.ts";
import { allocate } from "../state/allocate.ts";
import { recordLogLeft } from "../state/forks.ts";
import type { Boot, BootKey } from "../state/ids.ts";
import {
  append,
  compact,
  entryAt,
  type Log,
  logAfter,
  positionAt,
  sliceEntries,
} from "../state/log.ts";
import {
  closedMembership,
  dropReplacedRosters,
  membershipAfter,
  openMembership,
} from "../state/membership.ts";
import {
  andThen,
  asLeader,
  emit,
  type IncomingSnapshot,
  type Leading,
  type Progress,
  type Replica,
  type Step,
  stay,
  withProgress,
} from "../state/replica.ts";
import type { Snapshot } from "../state/snapshot.ts";
import { haltIfReplaced, updateStatus } from "./bootStatus.ts";
import { recordLeaderContact } from "./follow.ts";
import { oldestNeededIndex, retainedBytesLimit } from "./lag.ts";
import { membershipAt } from "./mergeEntries.ts";

/** A transfer may take one suspicion time per chunk, plus this many suspicion times for its files and for restarts. */
const transferTimeouts = 30;

/**
 * The runtime captured the state at `index`. The snapshot replaces the entries up to that index. The same state may be
 * captured again, so that the snapshot references different files.
 */
export function onStateCaptured(replica: Replica, input: StateCaptured): Step {
  const { index, state, erasedIndex = 0 } = input;
  const { log, snapshot, commitIndex } = replica;
  const at = positionAt(log, index);
  if (at === null || index > commitIndex || index < (snapshot?.at.index ?? 1)) return stay(replica);
  if (!maySnapshotAt(replica, index)) return stay(replica);
  const membership = closedMembership(dropReplacedRosters(membershipAt(replica, index), index));
  const wantedAfter = Math.min(retainedAfter(replica, input), oldestNeededIndex(replica, index));
  const compacted = compact(log, Math.max(wantedAfter, findLastCommand(log, erasedIndex)));
  const keepAfter = Math.max(compacted.before.index, erasedIndex);
  const [tree, base] = [frontierAt(replica, index), frontierAt(replica, compacted.before.index)];
  if (tree === null || base === null) return stay(replica);
  const captured: Snapshot = { at, membership, tree, state };
  return emit(
    {
      ...(erasedIndex === 0 ? replica : replaceOffers(replica, captured)),
      snapshot: captured,
      log: compacted,
      frontiers: rebaseFrontiers(replica.frontiers, base),
    },
    {
      kind: "persist",
      writes: [{ kind: "snapshot", snapshot: captured, keepAfter }],
    },
  );
}

/** A snapshot states that its entries were committed under its beginning (17.7), and has no boots of removed members (3.6). */
export function maySnapshotAt(replica: Replica, index: number): boolean {
  const { inherited, log, snapshot } = replica;
  if (inherited.some(({ after, before }) => after < index && index < before)) return false;
  const isNewTermStart =
    index > (snapshot?.at.index ?? 0) && entryAt(log, index)?.body.kind === "term-start";
  return !isNewTermStart || membershipAt(replica, index).outgoing.size === 0;
}

/** Only commands hold data. Other entries stay in memory, so that an idle member can still show its last checkpoint. */
function findLastCommand(log: Log, upTo: number): number {
  let index = upTo;
  while (index > log.before.index && entryAt(log, index)?.body.kind !== "command") index -= 1;
  return index;
}

/** A later tick begins each transfer again. */
function replaceOffers(replica: Replica, snapshot: Snapshot): Replica {
  let replaced = replica;
  for (const follower of asLeader(replica)?.progress.values() ?? []) {
    const leadership = asLeader(replaced);
    if (leadership === null || follower.transfer === null) continue;
    replaced = withProgress(replaced, leadership, {
      ...follower,
      transfer: { snapshot, offset: 0 },
    });
  }
  return replaced;
}

function retainedAfter(
  { log, setup }: Replica,
  { index, tailBytesMax = Number.POSITIVE_INFINITY }: StateCaptured,
): number {
  let after = index;
  let bytes = 0;
  while (after > Math.max(log.before.index, index - setup.retainedEntries)) {
    bytes += entryAt(log, after)?.bytes.length ?? 0;
    if (bytes > Math.min(tailBytesMax, retainedBytesLimit(setup))) break;
    after -= 1;
  }
  return after;
}

/** Starts to send the newest snapshot, or offers the current one again while the entries after it are kept. */
export function sendSnapshot(replica: Replica, key: BootKey): Step {
  const { log, nowMs, setup, snapshot } = replica;
  const leadership = asLeader(replica);
  const follower = leadership?.progress.get(key);
  if (leadership === null || follower === undefined || snapshot === null) return stay(replica);
  const chunks = Math.ceil(snapshot.state.length / setup.chunkBytesMax);
  const isRetry =
    follower.transfer !== null &&
    nowMs < follower.keptUntilMs &&
    follower.transfer.snapshot.at.index >= log.before.index;
  const current: Progress = {
    ...follower,
    transfer: { snapshot: isRetry ? follower.transfer.snapshot : snapshot, offset: 0 },
    keptUntilMs: isRetry
      ? follower.keptUntilMs
      : nowMs + setup.suspectAfterMs * (transferTimeouts + chunks),
    sentMs: nowMs,
  };
  return sendChunk(withProgress(replica, leadership, current), key);
}

function sendChunk(replica: Replica, key: BootKey): Step {
  const { setup } = replica;
  const leadership = asLeader(replica);
  const follower = leadership?.progress.get(key);
  if (leadership === null || follower === undefined || follower.transfer === null)
    return stay(replica);
  const { snapshot, offset } = follower.transfer;
  const message: SnapshotChunk = {
    kind: "snapshot-chunk",
    term: leadership.term,
    mandate: leadership.mandate,
    rosterHash: leadership.roster.hash,
    at: snapshot.at,
    membership: snapshot.membership,
    tree: snapshot.tree,
    offset,
    totalBytes: snapshot.state.length,
    bytes: snapshot.state.subarray(offset, offset + setup.chunkBytesMax),
  };
  return emit(replica, { kind: "send", to: follower.boot, message, after: "now" });
}

export function onSnapshotAck(
  replica: Replica,
  leadership: Leading,
  from: Boot,
  ack: SnapshotAck,
): Step {
  const { nowMs } = replica;
  const follower = leadership.progress.get(from.bootKey);
  if (follower === undefined) return stay(replica);
  const { transfer } = follower;
  // Respond only when the offset advances: a repeated ack must not start a second stream of chunks.
  if (transfer === null || ack.atIndex !== transfer.snapshot.at.index) return stay(replica);
  if (ack.offset <= transfer.offset) return stay(replica);
  const updated = withProgress(replica, leadership, {
    ...follower,
    transfer: { ...transfer, offset: ack.offset },
    sentMs: nowMs,
    ackedMs: nowMs,
  });
  return ack.offset < transfer.snapshot.state.length
    ? sendChunk(updated, from.bootKey)
    : stay(updated);
}

export function onSnapshotChunk(replica: Replica, from: Boot, chunk: SnapshotChunk): Step {
  // Only an append reports whether its leader is active. A chunk may come from a leader that is still starting.
  const { following } = replica;
  const active = following?.term === chunk.term && following.active;
  return andThen(recordLeaderContact(replica, from, { ...chunk, active }), (next) =>
    receiveChunk(next, from, chunk),
  );
}

function receiveChunk(replica: Replica, from: Boot, chunk: SnapshotChunk): Step {
  if (chunk.at.index <= replica.commitIndex) return acknowledgeSnapshot(replica, from, chunk);
  const inProgress = replica.incomingSnapshot;
  const continues =
    inProgress?.from === from.bootKey &&
    inProgress.at.hash === chunk.at.hash &&
    inProgress.totalBytes === chunk.totalBytes;
  const current: IncomingSnapshot = continues
    ? inProgress
    : {
        from: from.bootKey,
        at: chunk.at,
        membership: chunk.membership,
        tree: chunk.tree,
        totalBytes: chunk.totalBytes,
        state: allocate(chunk.totalBytes),
        offset: 0,
      };
  const isNextChunk = chunk.offset === current.offset;
  if (isNextChunk) current.state.set(chunk.bytes, chunk.offset);
  const incomingSnapshot = isNextChunk
    ? { ...current, offset: current.offset + chunk.bytes.length }
    : current;
  const updated = { ...replica, incomingSnapshot };
  if (incomingSnapshot.offset < incomingSnapshot.totalBytes)
    return acknowledgeChunk(updated, from, chunk);
  const { at, state, ownState } = incomingSnapshot;
  if (ownState !== undefined || replica.setup.referencesFiles?.(state) !== true) {
    return andThen(installSnapshot(updated, incomingSnapshot), (installed) =>
      acknowledgeSnapshot(installed, from, chunk),
    );
  }
  const fetching = {
    ...updated,
    incomingSnapshot: { ...incomingSnapshot, deferred: { from, chunk } },
  };
  return andThen(emit(fetching, { kind: "fetch-files", from, at, state }), (next) =>
    acknowledgeChunk(next, from, chunk),
  );
}

function acknowledgeChunk(replica: Replica, from: Boot, chunk: SnapshotChunk): Step {
  return emit(replica, {
    kind: "send",
    to: from,
    after: "durable",
    message: {
      kind: "snapshot-ack",
      term: chunk.term,
      atIndex: chunk.at.index,
      offset: replica.incomingSnapshot?.offset ?? 0,
    },
  });
}

/**
 * The snapshot is committed state. Entries that continue it are kept. Entries that conflict with it were never
 * committed.
 */
function installSnapshot(
  replica: Replica,
  { at, membership, tree, state, ownState }: IncomingSnapshot,
): Step {
  const snapshot: Snapshot = { at, membership, tree, state: ownState ?? state };
  const continues = positionAt(replica.log, at.index)?.hash === at.hash;
  const suffix = continues ? sliceEntries(replica.log, at.index, replica.log.last.index) : [];
  const log: Log = append(logAfter(at), suffix);
  // An install drops the whole log from the disk, and a crash could come before the suffix is written again.
  const writes: Write[] = [
    suffix.length > 0
      ? { kind: "snapshot", snapshot, keepAfter: at.index }
      : { kind: "install", snapshot },
  ];
  const installed = updateStatus({
    ...recordLogLeft(replica, membership.beginning),
    log,
    snapshot,
    frontiers: [tree],
    membership: membershipAfter(openMembership(snapshot), suffix),
    commitIndex: at.index,
    incomingSnapshot: null,
  });
  const effects = [{ kind: "persist", writes } as const, { kind: "restore", snapshot } as const];
  return andThen(emit(installed, ...effects), haltIfReplaced);
}

function acknowledgeSnapshot(replica: Replica, from: Boot, chunk: SnapshotChunk): Step {
  return emit(replica, {
    kind: "send",
    to: from,
    after: "durable",
    message: {
      kind: "ack",
      term: chunk.term,
      status: replica.status,
      matchIndex: chunk.at.index,
      matchHash: chunk.at.hash,
      round: 0,
    },
  });
}
