/**
 * The state hashes at the last marks.
 *
 * After a snapshot is restored, the Merkle tree is built here in turns, while the member serves. Marks wait for it.
 */

import { type Hash, hash } from "../../consensus/state/ids.ts";
import type { StateMachine } from "../../stateMachine/stateMachine.ts";
import type { Bytes } from "../../store/bytes.ts";
import type { StateProof } from "../../store/stateHash.ts";
import type { Steps } from "../../store/steps.ts";
import type { Moment } from "../../store/store.ts";
import { runInTurns } from "../lib/runInTurns.ts";

/** A checkpoint is appended soon after its mark, and signed soon after that, so keeping a few hashes is enough. */
const hashesMax = 16;
/**
 * Maximum number of marks that wait to be hashed. Beyond this limit the oldest mark is skipped, and this member does
 * not sign its checkpoint. A leader needs only the hash at the newest mark, which is never skipped.
 */
const waitingMax = 8;

export type Marks = ReturnType<typeof createMarks>;

/** The value of a client's key in the state with this hash. */
export type Proven = { readonly stateHash: Hash; readonly proof: StateProof };

/** `ownHash` is undefined when this member hashed no mark at that index, or did so too long ago. */
export type HashCallback = (ownHash: Hash | undefined) => void;

export function createMarks(machine: StateMachine) {
  const hashes = new Map<number, { readonly stateHash: Hash; readonly moment: Moment }>();
  /** Marks whose hashing has not begun, oldest first. */
  let waiting: Hashing[] = [];
  /** At most one of `hashing` and `building` is in progress. */
  let hashing: Hashing | null = null;
  let building: Steps<void> | null = null;

  function hashNext(): void {
    if (hashing !== null || building !== null) return;
    const next = waiting.shift();
    if (next === undefined) return;
    hashing = next;
    const isWanted = () => hashing === next;
    runInTurns(next.steps, (bytes) => finish(next, hash(toHex(bytes))), { isWanted });
  }

  function finish({ index, moment, callbacks }: Hashing, stateHash: Hash): void {
    hashing = null;
    hashes.set(index, { stateHash, moment });
    for (const oldest of hashes.keys()) if (hashes.size > hashesMax) hashes.delete(oldest);
    for (const callback of callbacks) callback(stateHash);
    hashNext();
  }

  function onBuilt(): void {
    building = null;
    hashNext();
  }

  const unfinished = () => (hashing === null ? waiting : [hashing, ...waiting]);

  return {
    /** Hashes the current state in steps. */
    add(index: number, onHashed: (index: number, stateHash: Hash) => void): void {
      const callbacks: HashCallback[] = [
        (ownHash) => ownHash !== undefined && onHashed(index, ownHash),
      ];
      waiting.push({ index, moment: machine.committed(), steps: machine.hash(), callbacks });
      if (waiting.length > waitingMax) {
        machine.skipHash();
        abandon(waiting.splice(0, 1));
      }
      hashNext();
    },
    /** Calls `callback` with the hash, at once or when it is computed. */
    hashAt(index: number, callback: HashCallback): void {
      const mark = unfinished().find((candidate) => candidate.index === index);
      if (mark === undefined) callback(hashes.get(index)?.stateHash);
      else mark.callbacks.push(callback);
    },
    /** The moment of one of the last marks; null unless the state at that mark has this hash. */
    findMoment(index: number, stateHash: Hash): Moment | null {
      const hashed = hashes.get(index);
      return hashed?.stateHash === stateHash ? hashed.moment : null;
    },
    isBuildingTree: (): boolean => building !== null,
    /** Proves a key at the last mark; null if that mark's tree was discarded, or the next mark is being hashed. */
    prove(key: Bytes): Proven | null {
      const proven = machine.prove(key);
      return proven && { stateHash: hash(toHex(proven.stateHash)), proof: proven.proof };
    },
    drop: (index: number): unknown => hashes.delete(index),
    /** Call this when another state has replaced the hashed one. It forgets all hashes, and builds the new tree. */
    restart(): void {
      const abandoned = unfinished();
      const steps = machine.buildTree();
      waiting = [];
      hashing = null;
      building = steps;
      hashes.clear();
      abandon(abandoned);
      runInTurns(steps, onBuilt, { isWanted: () => building === steps });
    },
  };
}

function abandon(marks: readonly Hashing[]): void {
  for (const { callbacks } of marks) for (const callback of callbacks) callback(undefined);
}

type Hashing = {
  readonly index: number;
  readonly moment: Moment;
  readonly steps: Steps<string>;
  readonly callbacks: HashCallback[];
};

function toHex(bytes: string): string {
  return Buffer.from(bytes, "latin1").toString("hex");
}
