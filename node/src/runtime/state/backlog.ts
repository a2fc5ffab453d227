/**
 * Committed entries that are not applied yet, because a snapshot is being read or there are many of them. Both
 * take many turns of the event loop.
 *
 * Invariant: nothing is applied to a state that a snapshot is about to replace.
 */
import type { Snapshot } from "../../consensus/state/snapshot.ts";
import type { Steps } from "../../store/steps.ts";
import { inTurns, type Tell } from "../lib/inTurns.ts";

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
   * Reads a snapshot. It replaces one that is being read, and all work that waits.
   *
   * @throws Error when the snapshot cannot be read, as a rejected promise
   */
  restore(snapshot: Snapshot, tell?: Tell): Promise<void>;
  isEmpty(): boolean;
  /** The size of the entries that wait. */
  waitingBytes(): number;
};

type Queue = { readonly work: Work; readonly bytes: number }[];

export function createBacklog({ read, onRead }: BacklogOptions): Backlog {
  /** null if nothing waits and no snapshot is being read. */
  let waiting: Queue | null = null;
  let waitingBytes = 0;

  function catchUp(after: Queue): void {
    const [next] = after;
    if (waiting !== after) return;
    if (next === undefined) {
      waiting = null;
      return;
    }
    if (next.work()) {
      after.shift();
      waitingBytes -= next.bytes;
    }
    setImmediate(catchUp, after);
  }

  function* tryReading(snapshot: Snapshot): Steps<{ readonly error: unknown } | null> {
    try {
      if (yield* read(snapshot)) return null;
      const why = `the snapshot at index ${snapshot.at.index} cannot be read: is it a later version's?`;
      return { error: new Error(why) };
    } catch (error) {
      return { error };
    }
  }

  return {
    add(work, bytes = 0) {
      if (waiting === null) {
        if (work()) return;
        waiting = [];
        setImmediate(catchUp, waiting);
      }
      waiting.push({ work, bytes });
      waitingBytes += bytes;
    },
    restore(snapshot, tell) {
      const after: Queue = [];
      waiting = after;
      waitingBytes = 0;
      return new Promise((resolve, reject) => {
        function take(failure: { readonly error: unknown } | null): void {
          if (failure !== null) {
            reject(failure.error);
            return;
          }
          onRead(snapshot);
          resolve();
          catchUp(after);
        }
        inTurns(tryReading(snapshot), take, { isWanted: () => waiting === after, tell });
      });
    },
    isEmpty: () => waiting === null,
    waitingBytes: () => waitingBytes,
  };
}
