/**
 * Versions whose value is in a file. Only the value's location and SHA-256(salt ‖ value) stay in memory; the log and
 * the state tree use that hash anyway. Every read is checked against the hash, so a disk can withhold a value but not
 * change it.
 *
 * `value` and `salt` are getters, which read the disk synchronously unless the value is cached. Code that serves
 * clients first waits for `loadValues`, so that the event loop does not block and a damaged value can be fetched again.
 */
import { ClusterError } from "../errors.ts";
import { type Bytes, toBytes } from "./bytes.ts";
import type { Steps } from "./steps.ts";
import type { Version } from "./version.ts";
import { saltBytes } from "./writes.ts";

export type ValueReader = {
  /** Returns a part of salt ‖ value. @throws ValueUnavailableError */
  read(version: StoredVersion, start: number, end: number): string;
  isCached(version: StoredVersion): boolean;
  /** Reads values into the cache, from another member if necessary. The promise never rejects. */
  load(versions: readonly StoredVersion[]): Promise<void>;
  /** Keeps the files of all current and later versions, even after compaction. */
  hold(): ValueHold;
};

export type ValueHold = {
  /**
   * From now on keeps only these versions, and only within limits of bytes and time. Call it once, before anything
   * waits for a client.
   */
  narrow(lists: readonly (readonly Version[])[], purpose: "response" | "backup"): Steps<void>;
  readonly release: () => void;
};

/** For a store whose values are never deleted from files. */
export const noHold: ValueHold = {
  *narrow() {
    yield;
  },
  release: () => undefined,
};

export type ValueWriter = Pick<ValueReader, "hold"> & {
  /** Whether this value belongs in a file. */
  accepts(key: Bytes, value: Bytes): boolean;
  /** @param valueHash if it is known already */
  store(version: Version & { readonly value: Bytes }, valueHash?: Bytes): StoredVersion;
  /**
   * Backpressure: returns a promise to wait for if too many values are unwritten, and otherwise null. The promise never
   * rejects.
   */
  drained(): Promise<void> | null;
  /** Call this once a cluster version with masked values is committed. */
  beginMasking(): void;
};

export type ValueFile = {
  readonly name: string;
  readonly reader: ValueReader;
  readonly isDeleted?: boolean;
};

export type ValueLocation = {
  readonly file: ValueFile;
  /** Where the salt begins. The value follows it. */
  readonly offset: number;
  readonly valueBytes: number;
  readonly valueHash: Bytes;
};

export const notCached = -1;
/** A special value of `cachePosition`: the last attempt to load the value failed. */
export const unavailable = -2;

export class StoredVersion implements Version, ValueLocation {
  readonly key: Bytes;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: Bytes;
  previous: Version | null;
  /** The location changes when cleaning moves the value. */
  file: ValueFile;
  offset: number;
  readonly valueBytes: number;
  readonly valueHash: Bytes;
  /** The value's position in the cache. Only the reader sets this. */
  cachePosition = notCached;

  constructor(fields: Omit<Version, "value" | "salt">, location: ValueLocation) {
    this.key = fields.key;
    this.createRevision = fields.createRevision;
    this.modRevision = fields.modRevision;
    this.version = fields.version;
    this.lease = fields.lease;
    this.previous = fields.previous;
    this.file = location.file;
    this.offset = location.offset;
    this.valueBytes = location.valueBytes;
    this.valueHash = location.valueHash;
  }

  /** @throws ValueUnavailableError */
  get value(): Bytes {
    return toBytes(this.file.reader.read(this, saltBytes, saltBytes + this.valueBytes));
  }

  /** @throws ValueUnavailableError */
  get salt(): Bytes {
    return toBytes(this.file.reader.read(this, 0, saltBytes));
  }
}

/** The beginning of the error's message. Only the message is passed on from the leader. */
export const unavailableValueText = "the value written at revision";

export class ValueUnavailableError extends ClusterError<{
  readonly code: "value.unavailable";
  readonly revision: number;
}> {
  /** @param isDiscarded nothing is damaged: the value is no longer part of the store, and its reader was too slow */
  constructor(revision: number, isDiscarded = false) {
    const reason = isDiscarded
      ? "was compacted while it was being read, and this member could not keep it any longer: try again, and read faster or request fewer keys"
      : "is damaged on this member's disk, and no other member has supplied it: try again when the others are up, or overwrite or delete its key, and then compact at a later revision";
    super({ code: "value.unavailable", revision }, `${unavailableValueText} ${revision} ${reason}`);
  }
}

/** Does not read the disk. */
export function valueSize(version: Version): number {
  return version instanceof StoredVersion ? version.valueBytes : (version.value?.length ?? 0);
}

/** The number of bytes that the version takes in a value file. */
export function sizeInFile(version: Version): number {
  return version instanceof StoredVersion ? saltBytes + version.valueBytes : 0;
}

/** Waits until the values of these few versions are cached, or are known to be unavailable. */
export function* loadValues(versions: readonly (Version | null)[]): Steps<void> {
  const missing = versions.filter(needsLoading);
  if (missing[0] !== undefined) yield missing[0].file.reader.load(missing);
}

export function needsLoading(version: Version | null): version is StoredVersion {
  return version instanceof StoredVersion && !version.file.reader.isCached(version);
}

/** Whether the last attempt to load the value found no intact copy, although its file was not deleted on purpose. */
export function isLost(version: Version): version is StoredVersion {
  return (
    version instanceof StoredVersion &&
    version.cachePosition === unavailable &&
    version.file.isDeleted !== true
  );
}

/** A batch uses only a small part of the cache, so that many readers can load at once. */
const loadedBytesMax = 524_288;
const loadedCountMax = 2_048;

/**
 * Loads the values of a long list from `start` on, as many as are worth reading together.
 * @returns the index after the last of them
 */
export function* loadAhead(versions: readonly Version[], start: number): Steps<number> {
  const [batch = []] = splitIntoBatches(
    versions.slice(start, start + loadedCountMax),
    loadedBytesMax,
  );
  yield* loadValues(batch);
  return start + batch.length;
}

/**
 * Visits any number of versions in order, each while its value is cached, until `visit` returns false.
 *
 * @returns whether all were visited
 */
export function* visitLoaded(
  versions: readonly Version[],
  visit: (version: Version) => boolean,
): Steps<boolean> {
  let bytes = 0;
  for (const [index, version] of versions.entries()) {
    if (bytes >= loadedBytesMax) {
      bytes = 0;
      yield;
    }
    if (needsLoading(version)) yield* loadAhead(versions, index);
    if (!visit(version)) return false;
    bytes += version.key.length + valueSize(version);
  }
  return true;
}

/** Splits versions into batches whose values take about `bytesMax` on the disk. */
export function splitIntoBatches<Item extends Version>(
  versions: readonly Item[],
  bytesMax: number,
): Item[][] {
  const batches: Item[][] = [];
  let bytes = bytesMax;
  for (const version of versions) {
    if (bytes >= bytesMax) {
      batches.push([]);
      bytes = 0;
    }
    batches.at(-1)?.push(version);
    bytes += sizeInFile(version);
  }
  return batches;
}
