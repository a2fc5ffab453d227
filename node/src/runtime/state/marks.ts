/** The state hashes at the last marks. */

import type { StateMachine } from "../../commands/stateMachine.ts";
import { type Hash, hash } from "../../consensus/state/ids.ts";
import type { Bytes } from "../../store/bytes.ts";
import type { StateProof } from "../../store/stateHash.ts";
import type { Steps } from "../../store/steps.ts";
import { inTurns } from "../lib/inTurns.ts";

/**
 * A checkpoint is in the log soon after its mark, and signed soon after that, so a few are enough.
 */
const hashesMax = 16;

export type Marks = ReturnType<typeof createMarks>;

/** The value of a client's key in the state with this hash. */
export type Proven = { readonly stateHash: Hash; readonly proof: StateProof };

/** `own` is undefined when no mark was applied here at that index, or it was too long ago. */
export type TakeHash = (own: Hash | undefined) => void;

export function createMarks(machine: StateMachine) {
  const hashes = new Map<number, Hash>();
  /** States to hash, oldest first, one after another. */
  let waiting: Hashing[] = [];

  function proceed(): void {
    const [oldest] = waiting;
    if (oldest === undefined) return;
    const isNext = () => waiting[0] === oldest;
    inTurns(oldest.steps, (bytes) => finish(oldest, hash(hexOf(bytes))), { isWanted: isNext });
  }

  function finish({ index, takers }: Hashing, stateHash: Hash): void {
    waiting.shift();
    keep(hashes, index, stateHash);
    for (const take of takers) take(stateHash);
    proceed();
  }

  return {
    /** Hashes the current state in steps. */
    add(index: number, onHashed: (index: number, stateHash: Hash) => void): void {
      const takers: TakeHash[] = [(own) => own !== undefined && onHashed(index, own)];
      waiting.push({ index, steps: machine.hash(), takers: takers });
      if (waiting.length === 1) proceed();
    },
    /** Calls `take` with the hash, at once or when it is computed. */
    hashAt(index: number, take: TakeHash): void {
      const hashing = waiting.find((each) => each.index === index);
      if (hashing === undefined) take(hashes.get(index));
      else hashing.takers.push(take);
    },
    /**
     * Proves a key at the last mark; null if that is forgotten, or the next one is being hashed.
     */
    prove(key: Bytes): Proven | null {
      const proven = machine.prove(key);
      return proven && { stateHash: hash(hexOf(proven.stateHash)), proof: proven.proof };
    },
    drop: (index: number): unknown => hashes.delete(index),
    /** Forgets all hashes, because another state has replaced the hashed one. */
    forget(): void {
      const given = waiting;
      waiting = [];
      hashes.clear();
      for (const { takers } of given) for (const take of takers) take(undefined);
    },
  };
}

type Hashing = {
  readonly index: number;
  readonly steps: Steps<string>;
  readonly takers: TakeHash[];
};

function keep(hashes: Map<number, Hash>, index: number, stateHash: Hash): void {
  hashes.set(index, stateHash);
  for (const oldest of hashes.keys()) {
    if (hashes.size <= hashesMax) return;
    hashes.delete(oldest);
  }
}

function hexOf(bytes: string): string {
  return Buffer.from(bytes, "latin1").toString("hex");
}
