/**
 * Garbage collection ("cleaning") of the value files: frees the disk space of values that were compacted. Each round
 * moves the live values from the emptiest files to the current file. The next snapshot then writes the whole index, and
 * once that is durable the old files are deleted.
 *
 * A round begins when the files are 1.5 times as large as the live values, and moves at most a fifth of the live
 * values. So the files stay below twice the size of the live values. When the disk is short of space, a round begins
 * sooner, and also takes files with little garbage.
 *
 * Once values are masked, rounds also take the files with unmasked values, as far as the disk has space to spare.
 */
import { type Keyspace, visitVersions } from "../../store/keyspace.ts";
import { type Steps, waitFor } from "../../store/steps.ts";
import { StoredVersion, sizeInFile, splitIntoBatches } from "../../store/storedValues.ts";
import type { ValueFiles } from "./valueFiles.ts";
import { getOpenFile, type OpenValueFile, sizeOnDisk } from "./valueReader.ts";

/** Minimum garbage for a round. Freeing less is not worth the snapshot that it requires. */
const wasteBytesMin = 16_777_216;
const batchBytes = 1_048_576;
const liveShareMax = 2 / 3;
const movedShareMax = 1 / 5;
/** Even on a full disk, a round copies at most 19 bytes for each byte that it frees. */
const urgentLiveShareMax = 0.95;

/**
 * @param spareBytes the disk's free space beyond its reserve
 * @param scatteredBytes the garbage that the last round could not free
 */
export function isCleaningDue(
  files: readonly OpenValueFile[],
  data: Keyspace,
  spareBytes: number,
  scatteredBytes: number,
): boolean {
  const wasteBytes = measureWaste(files, data);
  if (isUrgent(wasteBytes, spareBytes) && isUrgent(wasteBytes - scatteredBytes, 0)) return true;
  return (
    wasteBytes > wasteBytesMin && data.fileBytes < (data.fileBytes + wasteBytes) * liveShareMax
  );
}

/** Whether the file should be rewritten with masks now. That must not take the disk below its reserve. */
export function needsMasks(file: OpenValueFile, spareBytes: number): boolean {
  return file.hasUnmaskedValues && sizeOnDisk(file) <= spareBytes / 2;
}

export function measureWaste(files: readonly OpenValueFile[], { fileBytes }: Keyspace): number {
  return files.reduce((sum, file) => sum + sizeOnDisk(file), 0) - fileBytes;
}

function isUrgent(wasteBytes: number, spareBytes: number): boolean {
  return wasteBytes > Math.max(wasteBytesMin, spareBytes) / 4;
}

export type CleaningOptions = {
  readonly values: ValueFiles;
  /** The files that the store uses. */
  readonly files: readonly OpenValueFile[];
  /** The free disk space that moved values may use. */
  readonly availableBytes: number;
  readonly spareBytes: number;
  readonly isMasking: boolean;
};

/** @returns the files that the keyspace no longer refers to */
export function* clean(data: Keyspace, options: CleaningOptions): Steps<OpenValueFile[]> {
  const { values, files, availableBytes, spareBytes, isMasking } = options;
  const shareMax = isUrgent(measureWaste(files, data), spareBytes)
    ? urgentLiveShareMax
    : liveShareMax;
  const isSparse = (file: OpenValueFile, bytes: number) => bytes < sizeOnDisk(file) * shareMax;
  values.appender.endFile();
  const byFile = yield* groupByFile(data);
  const candidates = files
    .map((file) => ({ file, ...(byFile.get(file) ?? { versions: [], bytes: 0 }) }))
    .filter(
      ({ file, bytes }) => isSparse(file, bytes) || (isMasking && needsMasks(file, spareBytes)),
    )
    .sort((a, b) => a.bytes / sizeOnDisk(a.file) - b.bytes / sizeOnDisk(b.file));
  byFile.clear();
  const emptied: OpenValueFile[] = [];
  let movedBytes = 0;
  for (const { file, versions, bytes } of candidates) {
    const exceedsRoundLimit = movedBytes > 0 && movedBytes + bytes > data.fileBytes * movedShareMax;
    if (exceedsRoundLimit || (bytes > 0 && movedBytes + bytes > availableBytes)) break;
    if (!isSparse(file, bytes) && movedBytes + bytes > spareBytes / 2) break;
    const isEmptied = yield* moveAll(versions, values);
    // Only unavailable values can be left, and they are no reason for another round.
    file.hasUnmaskedValues &&= !isMasking;
    if (!isEmptied) continue;
    emptied.push(file);
    movedBytes += bytes;
  }
  return emptied;
}

/** @returns false if a value is unavailable, so that its file has to stay */
function* moveAll(versions: StoredVersion[], values: ValueFiles): Steps<boolean> {
  let isEmptied = true;
  for (const batch of batchesInFileOrder(versions)) {
    const unavailable = yield* waitFor(values.reader.readWithRepair(batch, values.move));
    isEmptied &&= unavailable.length === 0;
    yield values.appender.drained() ?? undefined;
  }
  return isEmptied;
}

/** @param versions versions that are all in the same file */
export function batchesInFileOrder<Item extends StoredVersion>(versions: Item[]): Item[][] {
  return splitIntoBatches(
    versions.sort((a, b) => a.offset - b.offset),
    batchBytes,
  );
}

type FileContents = { readonly versions: StoredVersion[]; bytes: number };

/**
 * Groups by file all versions that were in files when the steps began, and are still retained.
 * @param only the files to look for; all if omitted
 */
export function* groupByFile(
  data: Keyspace,
  only?: readonly OpenValueFile[],
): Steps<Map<OpenValueFile, FileContents>> {
  const byFile = new Map<OpenValueFile, FileContents>();
  yield* visitVersions(data, (version) => {
    if (!(version instanceof StoredVersion)) return;
    if (only?.includes(getOpenFile(version)) === false) return;
    const contents = byFile.get(getOpenFile(version)) ?? { versions: [], bytes: 0 };
    if (contents.versions.push(version) === 1) byFile.set(getOpenFile(version), contents);
    contents.bytes += sizeInFile(version);
  });
  return byFile;
}
