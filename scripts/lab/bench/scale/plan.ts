/** The parts of `bench --scale`, their sizes, and the disk space that they need. */

export const parts = ["values", "keys", "watchers", "leases", "puts", "large", "backup"] as const;
export type Part = (typeof parts)[number];

export type StoreSize = {
  readonly keys: number;
  readonly valueBytes: number;
  /** The number of single puts to existing keys that are made after loading. At most `keys`. */
  readonly overwrites: number;
};

export type Sizes = {
  readonly values: StoreSize;
  readonly keys: StoreSize;
  readonly large: StoreSize;
  readonly watchers: number;
  readonly leases: number;
};

/** Each member's memory limit in the parts `large` and `backup`, whatever size is chosen. */
export const memoryLimitBytes = 2 * 1_024 ** 3;

/** @param factor 1 for the sizes that the goals are set for */
export function scaleSizes(factor: number): Sizes {
  const scaled = (count: number) => Math.round(count * factor);
  return {
    values: { keys: scaled(200_000), valueBytes: 5_000, overwrites: scaled(20_000) },
    keys: { keys: scaled(1_000_000), valueBytes: 100, overwrites: scaled(20_000) },
    large: { keys: scaled(1_000_000), valueBytes: 5_000, overwrites: scaled(200_000) },
    watchers: scaled(10_000),
    leases: scaled(100_000),
  };
}

/** Disk space for logs, and for the space that members reserve in advance. */
const baseBytes = 1e9;
/** The number of copies of the store: three initial members and one that is added. */
const copies = 4;
/** The bytes that a member stores with each value: its key, revisions and hashes. */
const overheadBytes = 100;
/** Bytes on disk for each byte written. etcd has the higher factor, but it does not run the `large` part. */
const amplification = { values: 2.5, keys: 2.5, large: 1.5 } as const;

/**
 * Each part removes its data before the next begins, so only the largest part has to fit.
 *
 * @returns why the parts do not fit on the disk; null if they do
 */
export function checkDiskSpace(
  chosenParts: readonly Part[],
  sizes: Sizes,
  freeBytes: number,
): string | null {
  const bytesNeeded = (part: Part) => baseBytes + storeBytes(part, sizes);
  const [largest] = chosenParts.toSorted((a, b) => bytesNeeded(b) - bytesNeeded(a));
  if (largest === undefined || bytesNeeded(largest) <= freeBytes) return null;
  const formatGb = (bytes: number) => `${(bytes / 1e9).toFixed(1)} GB`;
  return (
    `the part "${largest}" needs about ${formatGb(bytesNeeded(largest))} of disk space, and ${formatGb(freeBytes)} are free; ` +
    "make room, leave that part out, or choose a smaller --size"
  );
}

function storeBytes(part: Part, sizes: Sizes): number {
  // The backup file takes the place of the added member.
  if (part === "backup") return storeBytes("large", sizes);
  if (part !== "values" && part !== "keys" && part !== "large") return 0;
  const { keys, overwrites, valueBytes } = sizes[part];
  return copies * amplification[part] * (keys + overwrites) * (valueBytes + overheadBytes);
}
