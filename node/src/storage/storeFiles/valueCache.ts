/**
 * A cache of the most recently written or read values, in a ring buffer outside the heap. New values overwrite the
 * oldest.
 *
 * The cache keeps no metadata per value. Positions keep growing across wrap-arounds, so a position's distance from the
 * write position shows whether its value is still cached.
 */
import { notCached } from "../../store/storedValues.ts";

export type ValueCache = {
  /** @returns the position of the bytes */
  add(bytes: Uint8Array): number;
  /** Like `add`, but the caller fills `bytes` at once. */
  reserve(length: number): { readonly position: number; readonly bytes: Buffer };
  has(position: number): boolean;
  /** @param position a position for which `has` is true */
  read(position: number, start: number, end: number): string;
};

/** Positions count in these units, so that they stay small integers for a long time. */
const unitBytes = 64;

export function createValueCache(capacityBytes: number): ValueCache {
  const ring = Buffer.allocUnsafeSlow(capacityBytes);
  const units = Math.floor(capacityBytes / unitBytes);
  let nextPosition = 0;

  function reserve(length: number) {
    const neededUnits = Math.ceil(length / unitBytes);
    if (neededUnits > units) return { position: notCached, bytes: Buffer.allocUnsafe(length) };
    const unitsUntilWrap = units - (nextPosition % units);
    const position = neededUnits > unitsUntilWrap ? nextPosition + unitsUntilWrap : nextPosition;
    nextPosition = position + neededUnits;
    const offset = (position % units) * unitBytes;
    return { position, bytes: ring.subarray(offset, offset + length) };
  }

  return {
    add(bytes) {
      const reserved = reserve(bytes.length);
      reserved.bytes.set(bytes);
      return reserved.position;
    },
    reserve,
    has: (position) => position >= 0 && position >= nextPosition - units,
    read(position, start, end) {
      const offset = (position % units) * unitBytes;
      return ring.toString("latin1", offset + start, offset + end);
    },
  };
}
