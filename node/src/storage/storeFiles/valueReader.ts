/** Reads values from their files, and checks each against the hash in memory. */
import { hash } from "node:crypto";
import { free } from "../../consensus/state/freeable.ts";
import {
  needsLoading,
  type StoredVersion,
  sizeInFile,
  unavailable,
  type ValueFile,
  type ValueReader,
  ValueUnavailableError,
} from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import type { FileReader } from "./dataFile.ts";
import type { ValueCache } from "./valueCache.ts";
import { toggleValueMask } from "./valueMask.ts";

export type OpenValueFile = ValueFile & {
  readonly content: FileReader;
  /** The file's length, including the bytes that are not written yet. */
  bytes: number;
  /** The file's size when it was opened. After a crash, this is more than any snapshot records. */
  bytesAtOpen: number;
  /**
   * Set when nothing needs the file any more. A slow reader may still hold a version that was compacted, or that
   * belongs to a replaced store.
   */
  isDeleted: boolean;
  /** Set when such a value is written or read. The background checks read all values, so each is found in time. */
  hasUnmaskedValues: boolean;
};

/** Receives salt ‖ value, as a view that is valid only during the call. */
export type OnValue = (version: StoredVersion, bytes: Uint8Array) => void;

/** Like `OnValue`. `stored` is the value as its file has it, which is `bytes` itself if it has no mask. */
export type OnStoredValue = (version: StoredVersion, bytes: Uint8Array, stored: Uint8Array) => void;

export type CheckedReader = Omit<ValueReader, "hold"> & {
  /**
   * Reads only from this member's files.
   * @returns the versions that are damaged or missing there
   */
  readLocal(versions: readonly StoredVersion[], onValue: OnStoredValue): Promise<StoredVersion[]>;
  /**
   * Like `readLocal`, but repairs damaged values.
   * @returns the versions that no member has supplied
   */
  readWithRepair(versions: readonly StoredVersion[], onValue: OnValue): Promise<StoredVersion[]>;
};

export type ValueReaderOptions = {
  readonly cache: ValueCache;
  readonly findUnwritten: (file: OpenValueFile, offset: number, length: number) => Buffer | null;
  /** @returns the versions that could not be repaired */
  readonly repair: (
    damaged: readonly StoredVersion[],
    onValue: OnValue,
  ) => Promise<StoredVersion[]>;
};

/** The thread pool also writes the journal, which must not wait behind many reads. */
const concurrentReadsMax = 8;
/** Values separated by no more than this gap are read in one call. */
const gapBytesMax = 16_384;
const runBytesMax = 262_144;

export function createValueReader(options: ValueReaderOptions): CheckedReader {
  const { cache, findUnwritten, repair } = options;
  const limit = createLimiter(concurrentReadsMax);
  /**
   * Reusable buffers, at most one per concurrent read. New buffers would pile up until the garbage collector frees
   * them.
   */
  const spareBuffers: Buffer[] = [];
  const loading = new Map<StoredVersion, Promise<void>>();

  const readUnwritten = (version: StoredVersion) =>
    findUnwritten(getOpenFile(version), version.offset, sizeInFile(version));

  const addToCache: OnValue = (version, bytes) => {
    version.cachePosition = cache.add(bytes);
  };

  async function readLocal(
    versions: readonly StoredVersion[],
    onValue: OnStoredValue,
  ): Promise<StoredVersion[]> {
    const damaged: StoredVersion[] = [];
    const onDisk: StoredVersion[] = [];
    for (const version of versions) {
      const stored = readUnwritten(version);
      if (stored === null) onDisk.push(version);
      else if (!visitValue(version, getOpenFile(version), stored, onValue)) damaged.push(version);
    }
    const moved: StoredVersion[] = [];
    async function readRun({ file, start, end, parts }: Run): Promise<void> {
      const buffer = spareBuffers.pop() ?? Buffer.allocUnsafeSlow(2 * runBytesMax);
      const reusedBuffer = end - start <= buffer.length ? buffer : undefined;
      const runBytes = await file.content.read(start, end - start, reusedBuffer);
      for (const { version, offset } of parts) {
        const stored = runBytes.subarray(offset - start, offset - start + sizeInFile(version));
        if (!visitValue(version, file, stored, onValue))
          (version.file === file ? damaged : moved).push(version);
      }
      spareBuffers.push(buffer);
    }
    await Promise.all(findRuns(onDisk).map((run) => limit(() => readRun(run))));
    // Read moved values again: cleaning may have deleted their previous file while the read was queued.
    return moved.length === 0 ? damaged : [...damaged, ...(await readLocal(moved, onValue))];
  }

  async function readWithRepair(versions: readonly StoredVersion[], onValue: OnValue) {
    const damaged = await readLocal(versions, onValue);
    return damaged.length === 0 ? damaged : repair(damaged, onValue);
  }

  /** Loads values into the cache. Concurrent requests for the same value share one read. */
  async function load(versions: readonly StoredVersion[]): Promise<void> {
    const loadsInFlight = new Set(versions.flatMap((version) => loading.get(version) ?? []));
    const notLoading = versions.filter((version) => !loading.has(version));
    const newLoad = readWithRepair(notLoading, addToCache).then((failed) => {
      for (const version of notLoading) loading.delete(version);
      for (const version of failed) version.cachePosition = unavailable;
    });
    for (const version of notLoading) loading.set(version, newLoad);
    await (loadsInFlight.size === 0 ? newLoad : Promise.all([newLoad, ...loadsInFlight]));
  }

  /** @returns null if the value is damaged or missing */
  function readBlocking(version: StoredVersion): Buffer | null {
    if (version.cachePosition === unavailable) return null;
    const stored =
      readUnwritten(version) ??
      getOpenFile(version).content.readBlocking(version.offset, sizeInFile(version));
    return decodeValue(version, stored);
  }

  return {
    read(version, start, end) {
      if (cache.has(version.cachePosition)) return cache.read(version.cachePosition, start, end);
      const bytes = readBlocking(version);
      if (bytes === null) {
        // The caller cannot wait, but its next attempt may succeed.
        void load([version]);
        throw new ValueUnavailableError(version.modRevision, getOpenFile(version).isDeleted);
      }
      addToCache(version, bytes);
      return bytes.toString("latin1", start, end);
    },
    isCached: (version) => cache.has(version.cachePosition),
    load,
    readLocal,
    readWithRepair,
  };
}

/** @returns false if the value is damaged */
function visitValue(
  version: StoredVersion,
  file: OpenValueFile,
  stored: Uint8Array,
  onValue: OnStoredValue,
): boolean {
  const bytes = decodeValue(version, stored);
  if (bytes === null) return false;
  onValue(version, bytes, stored);
  if (bytes === stored) file.hasUnmaskedValues = true;
  else free(bytes);
  return true;
}

/**
 * @param stored the bytes at the version's place in a file
 * @returns salt ‖ value, which is `stored` itself if it has no mask; null if it is damaged
 */
export function decodeValue<Stored extends Uint8Array>(
  version: StoredVersion,
  stored: Stored,
): Stored | Buffer | null {
  if (stored.length !== sizeInFile(version)) return null;
  const unmasked = toggleValueMask(stored);
  if (matchesValueHash(version, unmasked)) return unmasked;
  free(unmasked);
  return matchesValueHash(version, stored) ? stored : null;
}

export function matchesValueHash(version: StoredVersion, bytes: Uint8Array): boolean {
  return hash("sha256", bytes, "binary") === version.valueHash;
}

/** @returns salt ‖ value; null if only the disk has them */
export function readFromMemory(version: Version): Buffer | null {
  return needsLoading(version) ? null : Buffer.from(version.salt + (version.value ?? ""), "latin1");
}

export function sizeOnDisk({ bytes, bytesAtOpen }: OpenValueFile): number {
  return Math.max(bytes, bytesAtOpen);
}

/** The cast is safe, because only the code in this folder creates value files. */
export function getOpenFile({ file }: StoredVersion): OpenValueFile {
  return file as OpenValueFile;
}

/**
 * Values that lie close together in one file. Their offsets are recorded, because cleaning may move the values during
 * the read.
 */
type Run = {
  readonly file: OpenValueFile;
  readonly start: number;
  end: number;
  readonly parts: { readonly version: StoredVersion; readonly offset: number }[];
};

function findRuns(versions: readonly StoredVersion[]): Run[] {
  const runs: Run[] = [];
  for (const [file, inFile] of Map.groupBy(versions, getOpenFile)) {
    let run: Run | null = null;
    for (const version of inFile.sort((a, b) => a.offset - b.offset)) {
      const { offset } = version;
      if (run === null || offset - run.end > gapBytesMax || run.end - run.start > runBytesMax) {
        run = { file, start: offset, end: offset, parts: [] };
        runs.push(run);
      }
      run.end = offset + sizeInFile(version);
      run.parts.push({ version, offset });
    }
  }
  return runs;
}

function createLimiter(concurrencyMax: number) {
  const waiting: (() => void)[] = [];
  let inFlight = 0;
  return async <Result>(work: () => Promise<Result>): Promise<Result> => {
    if (inFlight < concurrencyMax) inFlight += 1;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = waiting.shift();
      if (next === undefined) inFlight -= 1;
      else next();
    }
  };
}
