/**
 * Limits the pieces of files that are on their way from one member.
 *
 * From a distant member, many must be on their way at once. On a narrow link they would only queue, and heartbeats behind
 * them. So the window grows while pieces arrive about as fast as the fastest did, and shrinks when they take longer.
 */
import type { FetchPiece } from "./storeFiles.ts";

const windowBytesMin = 1_048_576;
/** The widest window carries 100 MB a second at a round trip of 80 ms, and takes half of a channel's buffer. */
const windowBytesMax = 8_388_608;
/** Well below the time after which a silent leader is suspected. */
const queueMsMax = 250;

type Waiting = { readonly length: number; readonly start: (isWanted: boolean) => void };

/** When a piece fails, the waiting ones fail too: the caller gives up anyway, and each would take its time. */
export function limitPieces(fetchPiece: FetchPiece, nowMs: () => number): FetchPiece {
  const waiting: Waiting[] = [];
  let [sizeBytes, usedBytes] = [windowBytesMin, 0];
  let fastestMs = Number.POSITIVE_INFINITY;

  function startWaiting(): void {
    for (let next = waiting[0]; next !== undefined; next = waiting[0]) {
      if (usedBytes > 0 && usedBytes + next.length > sizeBytes) return;
      waiting.shift();
      usedBytes += next.length;
      next.start(true);
    }
  }

  function adapt(length: number, tookMs: number): void {
    fastestMs = Math.min(fastestMs, tookMs);
    const wanted = sizeBytes + (tookMs > fastestMs + queueMsMax ? -length : length / 2);
    sizeBytes = Math.min(Math.max(wanted, windowBytesMin), windowBytesMax);
  }

  return async (request) => {
    const { promise: turn, resolve: start } = Promise.withResolvers<boolean>();
    waiting.push({ length: request.length, start });
    startWaiting();
    if (!(await turn)) return null;
    const startMs = nowMs();
    const piece = await fetchPiece(request);
    usedBytes -= request.length;
    if (piece === null) for (const each of waiting.splice(0)) each.start(false);
    else adapt(request.length, nowMs() - startMs);
    startWaiting();
    return piece;
  };
}
