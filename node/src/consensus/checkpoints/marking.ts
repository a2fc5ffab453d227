/**
 * Marks and checkpoints in the log (protocol.md, "Checkpoints").
 *
 * The state at an index is known only once that index is committed and applied, but entries are appended without
 * waiting for that. So a checkpoint takes two entries. At the first, a mark, every replica hashes its state. The
 * second, the checkpoint, contains the leader's hash. Both travel with the next commands or the next tick, so neither
 * costs a batch of its own under load.
 */
import type { Body } from "../state/entry.ts";
import type { Leading, Replica } from "../state/replica.ts";
import { frontierAt, rememberFrontier } from "./frontiers.ts";
import { rootOf } from "./merkle.ts";

/**
 * Minimum time from the first entry that a mark covers to the mark, since each mark costs every member a state hash and
 * a signature. It is measured on the leader's own machine, whose host cannot stop this clock alone.
 */
const spacingMs = 250;

/** The entry that the active leader should append now, if any. The returned replica remembers the tree. */
export function nextMarkOrCheckpoint(replica: Replica): {
  readonly replica: Replica;
  readonly bodies: readonly Body[];
} {
  const { leadership, setup, nowMs, log } = replica;
  const nothing = { replica, bodies: [] };
  if (leadership?.stage !== "active") return nothing;
  const { at, covered, unmarked, sinceMs } = leadership.marks;
  const isOpen = covered < at;
  // A mark that was compacted away before a checkpoint covered it needs a new one.
  if (isOpen && at > log.before.index) return nextCheckpoint(replica, leadership) ?? nothing;
  const ageMs = nowMs - sinceMs;
  const isFull = unmarked >= setup.checkpointEvery && ageMs >= spacingMs;
  const isDue = isFull || ageMs >= setup.checkpointMs;
  return isDue && (unmarked > 0 || isOpen) ? { replica, bodies: [{ kind: "mark" }] } : nothing;
}

/** The checkpoint for the last mark, once the state hash at that mark is known. */
function nextCheckpoint(replica: Replica, { marks }: Leading) {
  const { hashed, setup, membership } = replica;
  if (hashed === null || hashed.index !== marks.at) return null;
  const frontier = frontierAt(replica, marks.at);
  const logRoot = frontier === null ? null : rootOf(frontier, setup.treeHash);
  if (frontier === null || logRoot === null) return null;
  const { newestBeginning: beginning } = membership;
  const checkpoint = { beginning, index: marks.at, logRoot, stateHash: hashed.stateHash };
  const bodies: Body[] = [{ kind: "checkpoint", checkpoint }];
  return { replica: rememberFrontier(replica, frontier), bodies };
}
