/** Copies bytes between two connections, with backpressure, and without blocking the node's main thread. */
import type { StreamEnd } from "./ends.ts";

/**
 * Limits what all streams together copy in one turn of the event loop, so that time remains for heartbeats and the log.
 */
export type Pacer = {
  /** @returns false once this turn's share is used up */
  spend(bytes: number): boolean;
  /** Calls `resume` in a later turn, in first-in, first-out order. */
  runLater(resume: () => void): void;
};

const turnBytesMax = 512 * 1024;
/**
 * Maximum number of streams that are resumed per turn. Each may copy a buffer of 64 KiB before it has to wait again.
 */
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
    runLater: (resume) => {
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
 * Each direction ends independently. If a connection closes before both directions have ended, the other connection is
 * aborted.
 *
 * @returns resolves once both connections are closed
 */
export async function relay(
  firstEnd: StreamEnd,
  secondEnd: StreamEnd,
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
  await Promise.all([serve(firstEnd, secondEnd), serve(secondEnd, firstEnd)]);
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
      to.socket.once("drain", () => pacer.runLater(resume));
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
      pacer.runLater(resume);
    },
    () => {
      onEnd();
      to.end();
      // Resume `from` now: `to` emits no `drain` after it has ended, and `from` closes only once its remaining data is
      // read.
      from.socket.resume();
    },
  );
}
