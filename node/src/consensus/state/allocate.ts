import { markFreeable } from "./freeable.ts";

const unsharedBytesMax = 1_024 * 1_024;

/**
 * Returns zeroed memory for data that may be as large as the whole state.
 *
 * Shared memory does not count towards the heap. Any other large allocation makes V8 pause the process for a garbage
 * collection that tries to free the same amount. With two million keys that takes three seconds, which is long enough
 * for a leader to be deposed.
 */
export function allocate(bytes: number): Uint8Array {
  return bytes <= unsharedBytesMax
    ? new Uint8Array(bytes)
    : new Uint8Array(new SharedArrayBuffer(bytes));
}

const blockBytes = 65_536;
/** A larger piece would leave too much of a block unused. */
export const pieceBytesMax = 8_192;

/**
 * Returns zeroed memory for many small objects, taken from shared blocks: a separate allocation takes 0.5 µs, and a
 * view of a block 0.1 µs. A block is freed when nothing in it is used any more, so objects with different lifetimes
 * need separate blocks.
 */
export function createBlockAllocator(): (bytes: number) => Uint8Array {
  let block = new Uint8Array(blockBytes);
  let usedBytes = 0;
  return (bytes) => {
    if (bytes > pieceBytesMax) return markFreeable(new Uint8Array(bytes));
    if (usedBytes + bytes > blockBytes) {
      block = new Uint8Array(blockBytes);
      usedBytes = 0;
    }
    usedBytes += bytes;
    return block.subarray(usedBytes - bytes, usedBytes);
  };
}
