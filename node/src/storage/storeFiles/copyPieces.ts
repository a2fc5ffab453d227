/** Enough to fill the widest window (pieceWindow.ts) while earlier pieces are being written. */
const piecesAtOnce = 12;

/**
 * Copies several pieces at a time, and begins no further one after a failure. It ends only when all have ended, so that
 * no read or write outlasts it.
 *
 * @returns whether all were copied
 * @throws the first error of `copy`
 */
export async function copyPieces<Piece>(
  pieces: Iterable<Piece>,
  copy: (piece: Piece) => Promise<boolean>,
): Promise<boolean> {
  const queue = pieces[Symbol.iterator]();
  let isComplete = true;
  async function work(): Promise<void> {
    for (let next = queue.next(); next.done !== true && isComplete; next = queue.next()) {
      let isCopied = false;
      try {
        isCopied = await copy(next.value);
      } finally {
        isComplete &&= isCopied;
      }
    }
  }
  for (const result of await Promise.allSettled(Array.from({ length: piecesAtOnce }, work))) {
    if (result.status === "rejected") throw result.reason;
  }
  return isComplete;
}
