/**
 * Writes snapshots in the background, beside the entries.
 *
 * Only the newest snapshot waits. It covers all that an older one does, and it may fit on a disk that has no room for
 * the older one. So the queue holds at most two in memory: one that is being written, and one that waits.
 */
import type { Write } from "../consensus/effect.ts";
import type { WriteRetrier } from "./writeRetrier.ts";

export type SnapshotWrite = Extract<Write, { kind: "snapshot" }>;

export type SnapshotQueue = {
  /** Resolves once the snapshot is durable, or once a later one has taken its place in the queue. */
  add(write: SnapshotWrite): Promise<void>;
  /**
   * Call this when another writer needs the snapshot's file. The waiting snapshot is dropped, and later ones wait until
   * `resume` has been called as often.
   */
  pause(): void;
  resume(): void;
  /** Resolves when no snapshot is being written. */
  idle(): Promise<void>;
};

type Waiting = {
  readonly write: SnapshotWrite;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
};

/** @param attempt tries once to write a snapshot */
export function createSnapshotQueue(
  persistence: WriteRetrier,
  attempt: (write: SnapshotWrite) => Promise<void>,
): SnapshotQueue {
  let waiting: Waiting | null = null;
  let current: Waiting | null = null;
  let pauses = 0;
  let working: Promise<void> | null = null;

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

  async function work(): Promise<void> {
    while (waiting !== null && pauses === 0) {
      await persistence.retry(attemptNewest).then(
        () => current?.resolve(),
        (error: unknown) => current?.reject(error),
      );
      current = null;
    }
    working = null;
  }

  function startWork(): void {
    if (waiting !== null && pauses === 0) working ??= work();
  }

  return {
    add(write) {
      waiting?.resolve();
      return new Promise((resolve, reject) => {
        waiting = { write, resolve, reject };
        startWork();
      });
    },
    pause() {
      pauses += 1;
      waiting?.resolve();
      waiting = null;
    },
    resume() {
      pauses -= 1;
      startWork();
    },
    async idle() {
      await working;
    },
  };
}
