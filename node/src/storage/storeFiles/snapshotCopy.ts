/**
 * Makes this member's own copy of another member's snapshot, in which every value is verified.
 *
 * The sender's index has the hash of each value. A value that is intact in this member's files stays where it is, and
 * only the others are fetched. The index is then written again with the local locations. So the copy has a manifest of
 * its own, which names old files and fetched files alike.
 *
 * Invariant: the copy lacks a value only if this member has no intact copy of it, the sender's is damaged, and no other
 * member has supplied it. Installing the copy therefore never destroys a value. Waiting for such a value instead would
 * keep this member out of the quorum, perhaps for ever.
 *
 * Under load the leader offers one snapshot after another. What is verified or relocated for one is reused for the next.
 */
import { join } from "node:path";
import type { Count } from "../../runtime/ports.ts";
import type { FetchPiece, OwnState, StoreFilesOptions } from "../../runtime/state/storeFiles.ts";
import { findVersion } from "../../store/keyspace.ts";
import { StoredVersion, sizeInFile, type ValueFile } from "../../store/storedValues.ts";
import type { Disk } from "../disk.ts";
import { batchesInFileOrder } from "./cleaning.ts";
import { fetchIndex, type IndexSource, relocateIndex, scanIndex } from "./copyIndex.ts";
import { type CopyValuesOptions, copyValues, rescueValues } from "./copyValues.ts";
import { randomFileName } from "./dataFile.ts";
import type { RecordLocation } from "./indexRecords.ts";
import { type IndexFile, listFiles, type Manifest } from "./manifest.ts";
import type { Retention } from "./retention.ts";
import type { ValueFiles } from "./valueFiles.ts";
import type { OpenValueFile } from "./valueReader.ts";
import type { WriteValues } from "./writeValues.ts";

export type SnapshotCopy = {
  /**
   * One call at a time. The files of the result are durable, and are kept until the next call or until `release`.
   *
   * @returns null if the copy is not finished: call again, with this manifest or a later one
   * @throws the error of a write
   */
  copy(
    manifest: Manifest,
    fetchPiece: FetchPiece,
    isCancelled?: () => boolean,
  ): Promise<CopiedSnapshot | null>;
  /** Frees the memory and the files. Do not call it during `copy`. */
  release(): void;
};

/** `missing` counts the values that could not be verified. Some of them may already be compacted. */
export type CopiedSnapshot = { readonly manifest: Manifest; readonly missing: number };

export type SnapshotCopyOptions = Pick<StoreFilesOptions, "fetchValues" | "readOwnState"> & {
  readonly directory: string;
  readonly disk: Disk;
  readonly values: Pick<ValueFiles, "reader" | "appender" | "openSeparately">;
  readonly writeValues: WriteValues;
  readonly retention: Pick<Retention, "keep">;
  readonly count: Count;
  /**
   * Resolves when all pending deletions are done. Until then the files being deleted could be mistaken for fetched
   * files.
   */
  readonly waitForRemovals: () => Promise<unknown>;
};

/** The work on manifests that extend the same first index file. */
type Progress = {
  readonly firstIndexName: string | undefined;
  /** The local locations by hash, in one map per first byte, because growing a huge map blocks the event loop. */
  readonly verified: Map<string, StoredVersion>[];
  readonly missing: Map<string, StoredVersion>;
  /** This member's index files, by the names of the sender's. */
  readonly relocated: Map<string, IndexFile>;
  /** The value files that those refer to, in the order of their numbers. */
  readonly valueFiles: Map<string, { readonly number: number; bytes: number }>;
  /** For each file that is kept, the function that releases it. */
  readonly kept: Map<string, () => void>;
};

type Attempt = SnapshotCopyOptions &
  IndexSource &
  CopyValuesOptions & {
    readonly progress: Progress;
    readonly keep: (name: string) => void;
    readonly open: (name: string) => OpenValueFile;
  };

export function createSnapshotCopy(options: SnapshotCopyOptions): SnapshotCopy {
  let progress = beginProgress(undefined);
  /** The work on an index that has been replaced. It is dropped once the new index is searched for its values. */
  let earlier: Progress | null = null;

  function dropEarlier(): void {
    releaseFiles(earlier);
    earlier = null;
  }

  async function copy(manifest: Manifest, attempt: Attempt): Promise<CopiedSnapshot | null> {
    const newFiles = manifest.index.filter(({ name }) => !progress.relocated.has(name));
    await options.waitForRemovals();
    for (const file of newFiles) if (!(await fetchIndex(file, attempt))) return null;
    const own = await options.readOwnState();
    const unverified = await listUnverified(newFiles, { own, earlier }, attempt);
    if (unverified === null) return null;
    dropEarlier();
    if (!(await verifyOwnCopies(unverified, attempt))) return null;
    if (!(await copyValues(unverified.toFetch.values(), attempt))) return null;
    if (progress.missing.size > 0)
      await rescueValues(progress.missing, await options.readOwnState(), attempt);
    const copied = await relocateManifest(manifest, attempt);
    return copied && { manifest: copied, missing: progress.missing.size };
  }

  return {
    async copy(manifest, fetchPiece, isCancelled = () => false) {
      const [previous, firstIndexName] = [progress, manifest.index[0]?.name];
      if (previous.firstIndexName !== firstIndexName) {
        progress = beginProgress(firstIndexName);
        earlier ??= previous;
      }
      const attempt = beginAttempt(manifest, { ...options, progress, fetchPiece, isCancelled });
      if (previous !== progress && previous !== earlier) releaseFiles(previous);
      try {
        return await copy(manifest, attempt);
      } finally {
        attempt.closeFiles();
      }
    },
    release() {
      dropEarlier();
      releaseFiles(progress);
      progress = beginProgress(undefined);
    },
  };
}

function beginProgress(firstIndexName: string | undefined): Progress {
  return {
    firstIndexName,
    verified: Array.from({ length: 256 }, () => new Map()),
    missing: new Map(),
    relocated: new Map(),
    valueFiles: new Map(),
    kept: new Map(),
  };
}

function releaseFiles(progress: Progress | null): void {
  for (const release of progress?.kept.values() ?? []) release();
}

function findVerified(progress: Progress | null, { valueHash }: StoredVersion) {
  return progress?.verified[valueHash.charCodeAt(0)]?.get(valueHash);
}

function beginAttempt(
  manifest: Manifest,
  options: SnapshotCopyOptions & Pick<Attempt, "progress" | "fetchPiece" | "isCancelled">,
): Attempt & { closeFiles(): void } {
  const { progress, retention, values } = options;
  const opened = new Map<string, OpenValueFile>();

  function keep(name: string): void {
    if (!progress.kept.has(name)) progress.kept.set(name, retention.keep([name]));
  }

  function open(name: string): OpenValueFile {
    const file = opened.getOrInsertComputed(name, () => values.openSeparately(name));
    keep(name);
    return file;
  }

  for (const name of listFiles(manifest)) keep(name);
  return {
    ...options,
    keep,
    open,
    files: manifest.values.map(({ name }) => open(name)),
    onVerified(version) {
      const { valueHash, file } = version;
      keep(file.name);
      progress.verified[valueHash.charCodeAt(0)]?.set(valueHash, version);
      progress.missing.delete(valueHash);
    },
    onMissing(version) {
      if (findVerified(progress, version)) return;
      // A copy that could not be read may become readable again, so the value keeps its place.
      if (version instanceof OwnCopy) {
        version.file = version.ownFile;
        version.offset = version.ownOffset;
      }
      progress.missing.set(version.valueHash, version);
    },
    closeFiles() {
      for (const { content } of opened.values()) content.close();
    },
  };
}

/** A value at its place in this member's files. It is fetched from the sender's place if it is damaged here. */
class OwnCopy extends StoredVersion {
  readonly ownFile: ValueFile;
  readonly ownOffset: number;
  readonly senderFile: ValueFile;
  readonly senderOffset: number;

  constructor(sent: StoredVersion, file: ValueFile, offset: number) {
    super(sent, { file, offset, valueBytes: sent.valueBytes, valueHash: sent.valueHash });
    this.ownFile = file;
    this.ownOffset = offset;
    this.senderFile = sent.file;
    this.senderOffset = sent.offset;
  }
}

type Unverified = {
  readonly ownCopies: Map<ValueFile, OwnCopy[]>;
  readonly toFetch: Map<ValueFile, StoredVersion[]>;
};

async function listUnverified(
  files: readonly IndexFile[],
  { own, earlier }: { readonly own: OwnState; readonly earlier: Progress | null },
  attempt: Attempt,
): Promise<Unverified | null> {
  const { progress } = attempt;
  const unverified: Unverified = { ownCopies: new Map(), toFetch: new Map() };

  function visit(sent: StoredVersion): void {
    if (progress.missing.has(sent.valueHash)) return;
    const verified = findVerified(progress, sent) ?? findVerified(earlier, sent);
    if (verified !== undefined) {
      attempt.onVerified(verified);
      return;
    }
    const held = findVersion(own.data, sent.key, sent.modRevision);
    if (held instanceof StoredVersion && held.valueHash === sent.valueHash)
      addByFile(unverified.ownCopies, new OwnCopy(sent, attempt.open(held.file.name), held.offset));
    else addByFile(unverified.toFetch, sent);
  }

  for (const file of files) if (!(await scanIndex(file, attempt, visit))) return null;
  return unverified;
}

/** Adds the damaged copies to `toFetch`. @returns false if the transfer is cancelled */
async function verifyOwnCopies(
  { ownCopies, toFetch }: Unverified,
  { values, count, onVerified, isCancelled }: Attempt,
): Promise<boolean> {
  if (!(await values.appender.flush())) return false;
  for (const copies of ownCopies.values()) {
    for (const batch of batchesInFileOrder(copies)) {
      if (isCancelled()) return false;
      const damaged = new Set(await values.reader.readLocal(batch, onVerified));
      if (damaged.size > 0) count("values_damaged_total", undefined, damaged.size);
      for (const version of batch.filter((each) => damaged.has(each))) {
        version.file = version.senderFile;
        version.offset = version.senderOffset;
        addByFile(toFetch, version);
      }
    }
  }
  return true;
}

function addByFile<Item extends StoredVersion>(lists: Map<ValueFile, Item[]>, item: Item): void {
  lists.getOrInsert(item.file, []).push(item);
}

async function relocateManifest(manifest: Manifest, attempt: Attempt): Promise<Manifest | null> {
  const { progress, retention } = attempt;
  const { missing, relocated, valueFiles } = progress;

  /** A missing value gets the place to which a later repair writes it. */
  function locate(sent: StoredVersion): RecordLocation {
    const { file, offset } = findVerified(progress, sent) ?? missing.get(sent.valueHash) ?? sent;
    const listed = valueFiles.get(file.name) ?? { number: valueFiles.size, bytes: 0 };
    if (listed.bytes === 0) valueFiles.set(file.name, listed);
    listed.bytes = Math.max(listed.bytes, offset + sizeInFile(sent));
    return { fileNumber: listed.number, offset };
  }

  for (const file of manifest.index.filter(({ name }) => !relocated.has(name))) {
    const name = randomFileName("index");
    const releaseUnfinished = retention.keep([name]);
    try {
      const written = await relocateIndex(file, attempt, name, locate);
      if (written === null) return null;
      attempt.keep(name);
      relocated.set(file.name, written);
    } finally {
      // A member that is not up to date deletes no unknown files, so each attempt would leave one.
      if (!relocated.has(file.name))
        await attempt.disk.remove(join(attempt.directory, name)).catch(() => undefined);
      releaseUnfinished();
    }
  }
  return {
    ...manifest,
    index: manifest.index.flatMap(({ name }) => relocated.get(name) ?? []),
    values: [...valueFiles].map(([name, { bytes }]) => ({ name, bytes })),
  };
}
