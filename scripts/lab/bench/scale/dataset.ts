/**
 * The keys and values of a large store. Each value is derived from its key, so all values can be verified without
 * keeping them in memory.
 */
import { randomBytes } from "node:crypto";
import { type Bytes, toBytes } from "../../../../node/src/store/bytes.ts";
import type { StoreSize } from "./plan.ts";

export type Dataset = StoreSize & {
  /** The index of the `nth` key to be loaded. Each index occurs once, in scattered order. */
  loadedAt(nth: number): number;
  /** The index of the `nth` key to be overwritten. The order differs from the load order. */
  overwrittenAt(nth: number): number;
  loadedValue(index: number): Bytes;
  /** The value after all overwrites. */
  finalValue(index: number): Bytes;
};

const prefix = "scale/";
const keyBytes = 32;
/** The primes are larger than any key count, so their multiples modulo the key count reach every index. */
const primes = { load: 15_485_863, overwrite: 32_452_843 };
const noiseBytes = 1_048_576;

/** Returns the key with this index. Keys sort in the same order as their indexes. */
export function keyAt(index: number): Bytes {
  return toBytes(prefix + String(index).padStart(keyBytes - prefix.length, "0"));
}

export function createDataset(size: StoreSize): Dataset {
  const { keys, valueBytes, overwrites } = size;
  const noise = randomBytes(noiseBytes + valueBytes).toString("latin1");
  const overwrittenAt = (nth: number) => (nth * primes.overwrite) % keys;
  const isOverwritten = new Uint8Array(keys);
  for (let nth = 0; nth < overwrites; nth++) isOverwritten[overwrittenAt(nth)] = 1;

  function makeValue(index: number, generation: number): Bytes {
    const label = `${index}/${generation}/`;
    const start = ((2 * index + generation) * primes.load) % noiseBytes;
    return toBytes(label + noise.slice(start, start + valueBytes - label.length));
  }

  return {
    ...size,
    loadedAt: (nth) => (nth * primes.load) % keys,
    overwrittenAt,
    loadedValue: (index) => makeValue(index, 0),
    finalValue: (index) => makeValue(index, isOverwritten[index] ?? 0),
  };
}
