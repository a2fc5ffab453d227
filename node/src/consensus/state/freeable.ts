/**
 * Frees large buffers as soon as their owner is done with them.
 *
 * V8 frees a buffer that has lived for a while only in a full collection, and starts one for every 64 MiB of them. With large
 * values, these collections would take a fifth of a member's time, and more in a large store.
 *
 * Freeing detaches the buffer, so no view of it can ever show other data: the view becomes empty, and copying or slicing it
 * throws. Only a buffer that was marked is freed. All others are left to the garbage collector.
 */

/** Smaller buffers cost more to track than they save. */
const freeableBytesMin = 8_192;

const freeable = new WeakSet<ArrayBufferLike>();

/** Call this for a new buffer with a single owner. A view of a larger buffer, such as Node.js's pool, is never marked. */
export function markFreeable<View extends Uint8Array>(bytes: View): View {
  if (bytes.length >= freeableBytesMin && bytes.length === bytes.buffer.byteLength)
    freeable.add(bytes.buffer);
  return bytes;
}

/** Call this before you use somebody else's bytes in a later turn of the event loop. Their buffer is then never freed early. */
export function preventFreeing(bytes: Uint8Array): void {
  freeable.delete(bytes.buffer);
}

/** Frees the whole buffer behind `bytes`, if it is marked. */
export function free({ buffer }: Uint8Array): void {
  if (buffer.byteLength < freeableBytesMin || !freeable.delete(buffer)) return;
  if (buffer instanceof ArrayBuffer) buffer.transfer(0);
}

/** For code that would take freed bytes for empty ones. @throws Error */
export function requireNotFreed(bytes: Uint8Array): void {
  if (bytes.length === 0 && bytes.buffer instanceof ArrayBuffer && bytes.buffer.detached)
    throw new Error("a buffer was read after it was freed");
}
