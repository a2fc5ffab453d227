/**
 * The number of keys in one run of the keyspace that hold a value, now and at earlier revisions.
 *
 * The first reader counts the run, and writes then keep that count current. A count at an earlier revision is computed
 * once and cached, because later writes cannot change it.
 */
import type { Summary } from "./sortedRuns.ts";

/** The fields of a key's version that counting reads. */
export type CountedVersion = {
  readonly modRevision: number;
  /** 0 for a deletion. */
  readonly version: number;
  readonly previous: CountedVersion | null;
};

/**
 * Maximum number of cached counts at earlier revisions. Each paginated listing in progress needs one. With more
 * listings than this, changed runs are counted again for each page.
 */
const earlierCountsMax = 32;

export class RunCount implements Summary<CountedVersion> {
  #count: number;
  /** No key of the run was created or deleted after this revision. */
  #since = 0;
  /** Counts by revision, all before `#since`. */
  #earlier: Map<number, number> | null = null;

  constructor(run: readonly CountedVersion[]) {
    this.#count = countAt(run, Number.POSITIVE_INFINITY);
    for (const { modRevision } of run) this.#since = Math.max(this.#since, modRevision);
  }

  update(version: CountedVersion, replaced: CountedVersion | null): boolean {
    // An undo or a version from a snapshot changes earlier revisions, which invalidates the counts.
    if (version.previous !== replaced || version.modRevision < this.#since) return false;
    const added = liveCount(version) - liveCount(replaced);
    this.#count += added;
    if (added !== 0) this.#since = version.modRevision;
    return true;
  }

  /** @returns undefined if the run has to be counted at this revision */
  get(revision: number): number | undefined {
    return revision >= this.#since ? this.#count : this.#earlier?.get(revision);
  }

  /** Caches a count that `get` did not have. */
  set(revision: number, count: number): void {
    this.#earlier ??= new Map();
    const [oldest = 0] = this.#earlier.keys();
    if (this.#earlier.size === earlierCountsMax) this.#earlier.delete(oldest);
    this.#earlier.set(revision, count);
  }
}

/** The number of keys that held a value at `revision`, given the newest version of each. */
export function countAt(newest: readonly CountedVersion[], revision: number): number {
  let count = 0;
  for (const newestVersion of newest) {
    let version: CountedVersion | null = newestVersion;
    while (version !== null && version.modRevision > revision) version = version.previous;
    count += liveCount(version);
  }
  return count;
}

function liveCount(version: CountedVersion | null): number {
  return version === null || version.version === 0 ? 0 : 1;
}
