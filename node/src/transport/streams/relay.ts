/** Copies bytes between two connections, no faster than each is read, and without holding up the node's thread. */
import type { StreamEnd } from "./ends.ts";

/** Limits what all streams together copy in one turn of the event loop, so that heartbeats and the log get theirs. */
export type Pacer = {
  /** @returns false once this turn's share is used up */
  spend(bytes: number): boolean;
  /** Calls back in a later turn, in the order of asking. */
  later(resume: () => void): void;
};

const turnBytesMax = 512 * 1024;
/** Each may copy a buffer of 64 KiB before it has to wait again. */
const resumedPerTurnMax = 8;

export function createPacer(): Pacer {
  const waiting: (() => void)[] = [];
  let spentBytes = 0;
  let isScheduled = false;

  function schedule(): void {
    if (!isScheduled) setImmediate(nextTurn);
    isScheduled = true;
  }

  function nextTurn(): void {
    isScheduled = false;
    spentBytes = 0;
    for (const resume of waiting.splice(0, resumedPerTurnMax)) resume();
    if (waiting.length > 0) schedule();
  }

  return {
    spend: (bytes) => {
      schedule();
      spentBytes += bytes;
      return spentBytes < turnBytesMax;
    },
    later: (resume) => {
      schedule();
      waiting.push(resume);
    },
  };
}

export type RelayOptions = {
  readonly pacer: Pacer;
  readonly onBytes: (from: StreamEnd, bytes: number) => void;
};

/**
 * Each direction ends by itself. If a connection closes before both have ended, the other one is aborted.
 *
 * @returns resolves once both connections are closed
 */
export async function relay(
  one: StreamEnd,
  other: StreamEnd,
  options: RelayOptions,
): Promise<void> {
  let directionsOpen = 2;
  const onEnd = () => {
    directionsOpen -= 1;
  };
  async function serve(from: StreamEnd, to: StreamEnd): Promise<void> {
    if (!from.socket.destroyed) {
      const closed = new Promise((resolve) => from.socket.once("close", resolve));
      copy(from, to, options, onEnd);
      await closed;
    }
    if (directionsOpen > 0) to.abort();
  }
  await Promise.all([serve(one, other), serve(other, one)]);
}

function copy(
  from: StreamEnd,
  to: StreamEnd,
  { pacer, onBytes }: RelayOptions,
  onEnd: () => void,
): void {
  let isWaiting = false;
  function resume(): void {
    // More pieces of the last chunk may have filled the buffer meanwhile.
    if (to.socket.writableNeedDrain) {
      to.socket.once("drain", () => pacer.later(resume));
      return;
    }
    isWaiting = false;
    from.socket.resume();
  }
  from.read(
    (piece) => {
      if (to.socket.destroyed) return;
      onBytes(from, piece.length);
      const hasRoom = to.write(piece);
      const hasTime = pacer.spend(piece.length);
      if ((hasRoom && hasTime) || isWaiting) return;
      isWaiting = true;
      from.socket.pause();
      pacer.later(resume);
    },
    () => {
      onEnd();
      to.end();
      // `drain` never follows an end, and the rest of `from` has to be read for it to close.
      from.socket.resume();
    },
  );
}
