/**
 * The values that were written or read last, in a ring of bytes outside the heap. New ones overwrite the oldest.
 *
 * Nothing is tracked for an entry. Positions keep growing across wrap-arounds, so the distance to the ring's end shows
 * whether it is still there.
 */
import { notCached } from "../../store/storedValues.ts";

export type ValueCache = {
  /** @returns the position of the bytes */
  add(bytes: Uint8Array): number;
  has(position: number): boolean;
  /** @param position one for which `has` is true */
  read(position: number, start: number, end: number): string;
};

/** Positions count in these units, so that they stay small integers for a long time. */
const unitBytes = 64;

export function createValueCache(capacityBytes: number): ValueCache {
  const ring = Buffer.allocUnsafeSlow(capacityBytes);
  const units = Math.floor(capacityBytes / unitBytes);
  let next = 0;
  return {
    add(bytes) {
      const needed = Math.ceil(bytes.length / unitBytes);
      if (needed > units) return notCached;
      const left = units - (next % units);
      const position = needed > left ? next + left : next;
      next = position + needed;
      ring.set(bytes, (position % units) * unitBytes);
      return position;
    },
    has: (position) => position >= 0 && position >= next - units,
    read(position, start, end) {
      const at = (position % units) * unitBytes;
      return ring.toString("latin1", at + start, at + end);
    },
  };
}
