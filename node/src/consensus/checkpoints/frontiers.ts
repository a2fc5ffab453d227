/**
 * The Merkle tree over a replica's log, kept as frontiers: one at the start of the log, and one at some of the later
 * checkpoints. They cover committed entries only, so no frontier is ever rolled back.
 */
import type { Entry } from "../state/entry.ts";
import { sliceEntries } from "../state/log.ts";
import type { Replica } from "../state/replica.ts";
import { extend, type Frontier } from "./merkle.ts";

/** Frontiers are kept at least this many entries apart. */
const spacingEntriesMin = 500;

/**
 * The tree over the first `size` entries.
 *
 * @param entries the entries of a log to adopt that follow its common prefix with the replica's log; empty by default
 * @returns null when `size` is before the first retained entry or after the last entry
 */
export function frontierAt(
  { frontiers, log, setup }: Replica,
  size: number,
  entries: readonly Entry[] = [],
): Frontier | null {
  const startFrontier = frontiers.findLast((frontier) => frontier.size <= size);
  if (startFrontier === undefined) return null;
  const firstAdoptedIndex = entries[0]?.index ?? Number.POSITIVE_INFINITY;
  const localEntries = sliceEntries(log, startFrontier.size, Math.min(size, firstAdoptedIndex - 1));
  const adoptedEntries = entries.filter(({ index }) => index > startFrontier.size && index <= size);
  const hashes = [...localEntries, ...adoptedEntries].map(({ hash }) => hash);
  const extended = extend(startFrontier, hashes, setup.treeHash);
  return extended.size === size ? extended : null;
}

/** Caches the frontier of a checkpoint, so that the next frontier need not be computed from the start of the log. */
export function rememberFrontier(replica: Replica, frontier: Frontier): Replica {
  const { frontiers } = replica;
  const newest = frontiers.at(-1);
  if (newest !== undefined && newest.size >= frontier.size) return replica;
  const secondNewest = frontiers.at(-2);
  const isClose =
    secondNewest !== undefined && frontier.size - secondNewest.size < spacingEntriesMin;
  return { ...replica, frontiers: [...(isClose ? frontiers.slice(0, -1) : frontiers), frontier] };
}

/** Drops the frontiers up to `base.size`, after these entries were compacted. */
export function rebaseFrontiers(
  frontiers: readonly Frontier[],
  base: Frontier,
): readonly Frontier[] {
  return [base, ...frontiers.filter(({ size }) => size > base.size)];
}
