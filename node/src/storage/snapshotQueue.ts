/**
 * Writes snapshots in the background, concurrently with the entries.
 *
 * Only the newest snapshot is queued. It covers everything that an older snapshot does, and it may fit on a disk that
 * has no room for the older snapshot. So at most two snapshots are in memory: the one being written, and the one that
 * is queued.
 */
import type { Write } from "../consensus/effect.ts";
import type { WriteRetrier } from "./writeRetrier.ts";

export type SnapshotWrite = Extract<Write, { kind: "snapshot" }>;

export type SnapshotQueue = {
  /** Resolves once the snapshot is durable, or once a later snapshot has replaced it in the queue. */
  add(write: SnapshotWrite): Promise<void>;
  /**
   * Call this when another writer needs the snapshot file. The queued snapshot is dropped, and later snapshots wait
   * until every `pause` has been matched by a `resume`.
   */
  pause(): void;
  resume(): void;
  /** Resolves when no snapshot is being written. */
  idle(): Promise<void>;
};

type QueuedSnapshot = {
  readonly write: SnapshotWrite;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
};

/** @param attempt tries once to write a snapshot */
export function createSnapshotQueue(
  retrier: WriteRetrier,
  attempt: (write: SnapshotWrite) => Promise<void>,
): SnapshotQueue {
  let waiting: QueuedSnapshot | null = null;
  let current: QueuedSnapshot | null = null;
  let pauses = 0;
  let draining: Promise<void> | null = null;

  async function attemptNewest(): Promise<void> {
    if (waiting !== null || pauses > 0) {
      current?.resolve();
      current = null;
    }
    if (pauses > 0) return;
    current ??= waiting;
    waiting = null;
    if (current !== null) await attempt(current.write);
  }

  async function drainQueue(): Promise<void> {
    while (waiting !== null && pauses === 0) {
      await retrier.retry(attemptNewest).then(
        () => current?.resolve(),
        (error: unknown) => current?.reject(error),
      );
      current = null;
    }
    draining = null;
  }

  function startDraining(): void {
    if (waiting !== null && pauses === 0) draining ??= drainQueue();
  }

  return {
    add(write) {
      // A snapshot that replaces another must also delete the entries that the other would have deleted.
      const keepAfter = Math.max(write.keepAfter, (waiting ?? current)?.write.keepAfter ?? 0);
      waiting?.resolve();
      return new Promise((resolve, reject) => {
        waiting = { write: { ...write, keepAfter }, resolve, reject };
        startDraining();
      });
    },
    pause() {
      pauses += 1;
      waiting?.resolve();
      waiting = null;
    },
    resume() {
      pauses -= 1;
      startDraining();
    },
    async idle() {
      await draining;
    },
  };
}
