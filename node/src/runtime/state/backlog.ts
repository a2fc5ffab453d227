/**
 * Committed entries that are not applied yet, because a snapshot is being read or because there are many entries.
 * Either case takes many turns of the event loop.
 *
 * Invariant: nothing is applied to a state that a snapshot is about to replace.
 */
import type { Snapshot } from "../../consensus/state/snapshot.ts";
import type { Steps } from "../../store/steps.ts";
import { type ProgressCallback, runInTurns } from "../lib/runInTurns.ts";

/** Does as much of the work as one turn allows. @returns whether it is finished */
export type Work = () => boolean;

export type BacklogOptions = {
  /** @returns whether the snapshot could be read, and is now the state */
  readonly read: (snapshot: Snapshot) => Steps<boolean>;
  readonly onRead: (snapshot: Snapshot) => void;
};

export type Backlog = {
  /** Starts the work at once if nothing waits. @param bytes the size of its entries */
  add(work: Work, bytes?: number): void;
  /**
   * Reads a snapshot. It replaces any snapshot that is still being read, and all queued work.
   *
   * Rejects when the snapshot cannot be read.
   */
  restore(snapshot: Snapshot, onProgress?: ProgressCallback): Promise<void>;
  isEmpty(): boolean;
  /** The size of the entries that wait. */
  waitingBytes(): number;
};

type Queue = { readonly work: Work; readonly bytes: number }[];

export function createBacklog({ read, onRead }: BacklogOptions): Backlog {
  /** null if nothing waits and no snapshot is being read. */
  let activeQueue: Queue | null = null;
  let waitingBytes = 0;

  function catchUp(queue: Queue): void {
    const [next] = queue;
    if (activeQueue !== queue) return;
    if (next === undefined) {
      activeQueue = null;
      return;
    }
    if (next.work()) {
      queue.shift();
      waitingBytes -= next.bytes;
    }
    setImmediate(catchUp, queue);
  }

  function* tryReading(snapshot: Snapshot): Steps<{ readonly error: unknown } | null> {
    try {
      if (yield* read(snapshot)) return null;
      const message = `the snapshot at index ${snapshot.at.index} cannot be read: it may have been written by a later version`;
      return { error: new Error(message) };
    } catch (error) {
      return { error };
    }
  }

  return {
    add(work, bytes = 0) {
      if (activeQueue === null) {
        if (work()) return;
        activeQueue = [];
        setImmediate(catchUp, activeQueue);
      }
      activeQueue.push({ work, bytes });
      waitingBytes += bytes;
    },
    restore(snapshot, onProgress) {
      const queue: Queue = [];
      activeQueue = queue;
      waitingBytes = 0;
      return new Promise((resolve, reject) => {
        function onFinished(failure: { readonly error: unknown } | null): void {
          if (failure !== null) {
            reject(failure.error);
            return;
          }
          onRead(snapshot);
          resolve();
          catchUp(queue);
        }
        runInTurns(tryReading(snapshot), onFinished, {
          isWanted: () => activeQueue === queue,
          onProgress,
        });
      });
    },
    isEmpty: () => activeQueue === null,
    waitingBytes: () => waitingBytes,
  };
}
