/**
 * Forwards one direction of a connection through a link.
 *
 * Invariant: bytes arrive complete and in order, whatever the link's state. A close by the sender is queued like data,
 * so it does not reach the receiver while the link is cut.
 */
import type { Duplex } from "node:stream";
import { type Link, type LinkState, stallMs } from "./link.ts";

/** Data, or the way in which the sender closed: "end" for a clean close, and "destroyed" if its process exited. */
type ChunkOrClose = Buffer | "end" | "destroyed";
type QueuedItem = { readonly chunk: ChunkOrClose; readonly dueMs: number };

/** The bytes that a link queues in addition to those in transit. */
const bufferBytes = 256 * 1024;
/** Bounds the memory that one direction of a connection takes, however long the delay is. */
const inTransitBytesMax = 64 * 1024 * 1024;

/** @param onWritten gets each chunk once `to` has written it */
export function pipe(
  from: Duplex,
  to: Duplex,
  link: Link,
  onWritten?: (chunk: Buffer) => void,
): void {
  const queue: QueuedItem[] = [];
  let waitingBytes = 0;
  let [dueMs, linkFreeAtMs] = [0, 0];
  let timer: NodeJS.Timeout | null = null;

  function enqueue(chunk: ChunkOrClose): void {
    dueMs = Math.max(dueMs, arrivalMs(typeof chunk === "string" ? 0 : chunk.length));
    queue.push({ chunk, dueMs });
    // A timer is for an earlier chunk, which this one cannot overtake.
    if (timer === null) deliverDueChunks();
  }

  function arrivalMs(bytes: number): number {
    const { delayMs, jitterMs, loss, bytesPerSecond } = link.state();
    const nowMs = performance.now();
    if (bytesPerSecond !== null) {
      linkFreeAtMs = Math.max(linkFreeAtMs, nowMs) + (1_000 * bytes) / bytesPerSecond;
    }
    const extraDelayMs = stallMs(loss, Math.random) + delayMs + jitterMs * Math.random();
    return Math.max(nowMs, bytesPerSecond === null ? 0 : linkFreeAtMs) + extraDelayMs;
  }

  function deliverDueChunks(): void {
    if (timer !== null) clearTimeout(timer);
    timer = null;
    for (let next = queue[0]; next !== undefined && !link.state().isCut; next = queue[0]) {
      const remainingMs = next.dueMs - performance.now();
      if (remainingMs > 0.5) {
        timer = setTimeout(deliverDueChunks, remainingMs);
        return;
      }
      queue.shift();
      deliver(next.chunk);
    }
  }

  function deliver(chunk: ChunkOrClose): void {
    if (chunk === "destroyed") to.destroy();
    else if (chunk === "end") to.end();
    else {
      waitingBytes -= chunk.length;
      link.notifyDelivery(chunk.length);
      if (!to.destroyed) to.write(chunk, (error) => error ?? onWritten?.(chunk));
      applyBackpressure();
    }
  }

  function applyBackpressure(): void {
    if (to.writableNeedDrain || waitingBytes >= capacityBytes(link.state())) from.pause();
    else from.resume();
  }

  from.on("data", (bytes: Buffer) => {
    waitingBytes += bytes.length;
    enqueue(bytes);
    applyBackpressure();
  });
  to.on("drain", applyBackpressure);
  from.on("end", () => enqueue("end"));
  from.on("close", () => enqueue("destroyed"));
  const unsubscribe = link.onChange(deliverDueChunks);
  to.on("close", () => {
    unsubscribe();
    if (timer !== null) clearTimeout(timer);
    queue.length = 0;
  });
}

/**
 * The maximum number of queued bytes. Above it, the sender's own buffers fill up, as with any slow receiver. It includes
 * the bytes in transit, because a delay would otherwise limit the bandwidth to one buffer per delay.
 */
function capacityBytes({ isCut, delayMs, jitterMs, bytesPerSecond }: LinkState): number {
  const transitMs = delayMs + jitterMs;
  if (isCut || transitMs === 0) return bufferBytes;
  const inTransitBytes = ((bytesPerSecond ?? Number.POSITIVE_INFINITY) * transitMs) / 1_000;
  return bufferBytes + Math.min(inTransitBytes, inTransitBytesMax);
}
