/** Reads values from their files, and checks each against the hash in memory. */
import { hash } from "node:crypto";
import {
  type StoredVersion,
  sizeInFile,
  type ValueFile,
  type ValueReader,
  ValueUnavailableError,
} from "../../store/storedValues.ts";
import type { FileReader } from "./dataFile.ts";
import type { ValueCache } from "./valueCache.ts";

export type OpenValueFile = ValueFile & {
  readonly content: FileReader;
  /** The file's length, with what is not written yet. */
  bytes: number;
  /** Its size when it was opened. After a crash that is more than any snapshot names. */
  foundBytes: number;
  /** Set when nothing needs the file any more. A late reader may still have a version that is compacted, or of a replaced store. */
  isDeleted: boolean;
};

/** Gets salt ‖ value, as a view that is valid during the call. */
export type OnValue = (version: StoredVersion, bytes: Uint8Array) => void;

export type CheckedReader = Omit<ValueReader, "hold"> & {
  /** Reads from this member's files alone. @returns the versions that are damaged or missing there */
  readOwn(versions: readonly StoredVersion[], onValue: OnValue): Promise<StoredVersion[]>;
  /** The same, but damaged values are repaired. @returns the versions that no member has supplied */
  readAll(versions: readonly StoredVersion[], onValue: OnValue): Promise<StoredVersion[]>;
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

/** In place of a position in the cache: the last attempt to load the value has failed. */
const unavailable = -2;
/** The thread pool also writes the journal, which must not wait behind many reads. */
const readsAtOnceMax = 8;
/** Values with less between them are read in one call. */
const gapBytesMax = 16_384;
const runBytesMax = 262_144;

export function createValueReader(options: ValueReaderOptions): CheckedReader {
  const { cache, findUnwritten, repair } = options;
  const limit = createLimiter(readsAtOnceMax);
  /** At most one for each read at once. New ones would pile up until the garbage collector frees them. */
  const spareBuffers: Buffer[] = [];
  const loading = new Map<StoredVersion, Promise<void>>();

  const readUnwritten = (version: StoredVersion) =>
    findUnwritten(getOpenFile(version), version.offset, sizeInFile(version));

  const addToCache: OnValue = (version, bytes) => {
    version.cachedAt = cache.add(bytes);
  };

  async function readOwn(
    versions: readonly StoredVersion[],
    onValue: OnValue,
  ): Promise<StoredVersion[]> {
    const damaged: StoredVersion[] = [];
    const onDisk: StoredVersion[] = [];
    for (const version of versions) {
      const bytes = readUnwritten(version);
      if (bytes === null) onDisk.push(version);
      else onValue(version, bytes);
    }
    const moved: StoredVersion[] = [];
    async function readRun({ file, start, end, parts }: Run): Promise<void> {
      const buffer = spareBuffers.pop() ?? Buffer.allocUnsafeSlow(2 * runBytesMax);
      const into = end - start <= buffer.length ? buffer : undefined;
      const read = await file.content.read(start, end - start, into);
      for (const { version, offset } of parts) {
        const bytes = read.subarray(offset - start, offset - start + sizeInFile(version));
        if (matchesValueHash(version, bytes)) onValue(version, bytes);
        else (version.file === file ? damaged : moved).push(version);
      }
      spareBuffers.push(buffer);
    }
    await Promise.all(findRuns(onDisk).map((run) => limit(() => readRun(run))));
    // Cleaning may have deleted their previous file while the read waited.
    return moved.length === 0 ? damaged : [...damaged, ...(await readOwn(moved, onValue))];
  }

  async function readAll(versions: readonly StoredVersion[], onValue: OnValue) {
    const damaged = await readOwn(versions, onValue);
    return damaged.length === 0 ? damaged : repair(damaged, onValue);
  }

  /** Many clients may want the same value at once. */
  async function load(versions: readonly StoredVersion[]): Promise<void> {
    const others = new Set(versions.flatMap((version) => loading.get(version) ?? []));
    const own = versions.filter((version) => !loading.has(version));
    const done = readAll(own, addToCache).then((lost) => {
      for (const version of own) loading.delete(version);
      for (const version of lost) version.cachedAt = unavailable;
    });
    for (const version of own) loading.set(version, done);
    await (others.size === 0 ? done : Promise.all([done, ...others]));
  }

  /** @returns null if the value is damaged or missing */
  function readNow(version: StoredVersion): Buffer | null {
    if (version.cachedAt === unavailable) return null;
    const unwritten = readUnwritten(version);
    if (unwritten !== null) return unwritten;
    const bytes = getOpenFile(version).content.readNow(version.offset, sizeInFile(version));
    return matchesValueHash(version, bytes) ? bytes : null;
  }

  return {
    read(version, start, end) {
      if (cache.has(version.cachedAt)) return cache.read(version.cachedAt, start, end);
      const bytes = readNow(version);
      if (bytes === null) {
        // The caller cannot wait, but its next attempt may succeed.
        void load([version]);
        throw new ValueUnavailableError(version.modRevision);
      }
      addToCache(version, bytes);
      return bytes.toString("latin1", start, end);
    },
    isCached: (version) => cache.has(version.cachedAt),
    load,
    readOwn,
    readAll,
  };
}

export function matchesValueHash(version: StoredVersion, bytes: Uint8Array): boolean {
  return hash("sha256", bytes, "binary") === version.valueHash;
}

export function sizeOnDisk({ bytes, foundBytes }: OpenValueFile): number {
  return Math.max(bytes, foundBytes);
}

/** Only this folder creates files of values. */
export function getOpenFile({ file }: StoredVersion): OpenValueFile {
  return file as OpenValueFile;
}

/** Values that lie close together. Their offsets are noted, because cleaning may move them during the read. */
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

function createLimiter(atOnceMax: number) {
  const waiting: (() => void)[] = [];
  let inFlight = 0;
  return async <Result>(work: () => Promise<Result>): Promise<Result> => {
    if (inFlight < atOnceMax) inFlight += 1;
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
