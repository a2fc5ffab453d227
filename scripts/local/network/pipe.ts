/**
 * Forwards one direction of a connection through a link.
 *
 * Invariant: bytes arrive complete and in order, whatever the link's state. A close by the sender is queued like data,
 * so it does not reach the receiver while the link is cut.
 */
import type { Socket } from "node:net";
import { type Link, stallMs } from "./link.ts";

/** Data, or the way in which the sender closed: "end" for a clean close, and "destroyed" if its process exited. */
type ChunkOrClose = Buffer | "end" | "destroyed";
type QueuedItem = { readonly chunk: ChunkOrClose; readonly dueMs: number };

/** The maximum number of queued bytes. Above it, the sender's own buffers fill up, as with any slow receiver. */
const waitingBytesMax = 256 * 1024;

export function pipe(from: Socket, to: Socket, link: Link): void {
  const queue: QueuedItem[] = [];
  let waitingBytes = 0;
  let [dueMs, linkFreeAtMs] = [0, 0];
  let timer: NodeJS.Timeout | null = null;

  function enqueue(chunk: ChunkOrClose): void {
    dueMs = Math.max(dueMs, arrivalMs(typeof chunk === "string" ? 0 : chunk.length));
    queue.push({ chunk, dueMs });
    deliverDueChunks();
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
      if (!to.destroyed && !to.write(chunk)) from.pause();
      else if (waitingBytes < waitingBytesMax) from.resume();
    }
  }

  from.on("data", (bytes: Buffer) => {
    waitingBytes += bytes.length;
    if (waitingBytes >= waitingBytesMax) from.pause();
    enqueue(bytes);
  });
  to.on("drain", () => from.resume());
  from.on("end", () => enqueue("end"));
  from.on("close", () => enqueue("destroyed"));
  const unsubscribe = link.onChange(deliverDueChunks);
  to.on("close", () => {
    unsubscribe();
    if (timer !== null) clearTimeout(timer);
    queue.length = 0;
  });
}
