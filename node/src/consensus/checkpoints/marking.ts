/**
 * Marks and checkpoints in the log (protocol.md, "Checkpoints").
 *
 * The state at an index is known only once that index is committed and applied, but entries are appended without
 * waiting for that. So a checkpoint takes two entries. At the first entry, a mark, every replica hashes its state. The
 * second entry, the checkpoint, contains the leader's hash. Both are sent with the next commands or on the next tick,
 * so under load neither needs a separate batch.
 */
import type { Body } from "../state/entry.ts";
import type { Leading, Replica } from "../state/replica.ts";
import { frontierAt, rememberFrontier } from "./frontiers.ts";
import { rootOf } from "./merkle.ts";

/**
 * Minimum time between the first entry that a mark covers and the mark itself, since each mark costs every member a
 * state hash and a signature. It is measured on the leader's monotonic clock, so a host that freezes the wall clock
 * cannot stop checkpoints.
 */
const spacingMs = 250;

/**
 * The entry that the active leader should append now, if any. The returned replica has cached the Merkle frontier.
 *
 * @param requestedIndex an entry that a checkpoint should cover without delay
 */
export function nextMarkOrCheckpoint(
  replica: Replica,
  requestedIndex = 0,
): {
  readonly replica: Replica;
  readonly bodies: readonly Body[];
} {
  const { leadership, setup, nowMs, log } = replica;
  const noEntry = { replica, bodies: [] };
  if (leadership?.stage !== "active") return noEntry;
  const { lastIndex, coveredIndex, unmarkedCount, sinceMs } = leadership.marks;
  const awaitsCheckpoint = coveredIndex < lastIndex;
  // If a mark was compacted away before a checkpoint covered it, a new mark is needed.
  if (awaitsCheckpoint && lastIndex > log.before.index)
    return nextCheckpoint(replica, leadership) ?? noEntry;
  const ageMs = nowMs - sinceMs;
  // Clients verify a restarted member by a checkpoint, and after a cold start they may have no other member to use.
  const isAwaited = leadership.cold && lastIndex < leadership.startIndex;
  const isUrgent = isAwaited || unmarkedCount >= setup.checkpointEvery;
  const isDue =
    requestedIndex > coveredIndex ||
    (isUrgent && ageMs >= spacingMs) ||
    ageMs >= setup.checkpointMs;
  return isDue && (unmarkedCount > 0 || awaitsCheckpoint)
    ? { replica, bodies: [{ kind: "mark" }] }
    : noEntry;
}

/** The checkpoint for the last mark, once the state hash at that mark is known. */
function nextCheckpoint(replica: Replica, { marks }: Leading) {
  const { lastStateHash, setup, membership } = replica;
  if (lastStateHash === null || lastStateHash.index !== marks.lastIndex) return null;
  const frontier = frontierAt(replica, marks.lastIndex);
  const logRoot = frontier === null ? null : rootOf(frontier, setup.treeHash);
  if (frontier === null || logRoot === null) return null;
  const { newestBeginning: beginning } = membership;
  const checkpoint = {
    beginning,
    index: marks.lastIndex,
    logRoot,
    stateHash: lastStateHash.stateHash,
  };
  const bodies: Body[] = [{ kind: "checkpoint", checkpoint }];
  return { replica: rememberFrontier(replica, frontier), bodies };
}
