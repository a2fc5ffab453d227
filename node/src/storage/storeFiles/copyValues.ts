/**
 * Gets a verified copy of each value in another member's index onto this disk.
 *
 * A value that this member lacks is written to a file of the sender's name, at the sender's offset. The places of all
 * other values stay empty. So after a restart the sender's index is enough to find what has already arrived.
 */
import { free } from "../../consensus/state/freeable.ts";
import { runInTurns } from "../../runtime/lib/runInTurns.ts";
import type { FetchPiece, FetchValues, OwnState } from "../../runtime/state/storeFiles.ts";
import { findVersion } from "../../store/keyspace.ts";
import type { Steps } from "../../store/steps.ts";
import { StoredVersion, sizeInFile, splitIntoBatches } from "../../store/storedValues.ts";
import { decodeOpenWrites, isSealed, readSealedValues } from "../../store/writes.ts";
import { isSystemError } from "../faults.ts";
import { batchesInFileOrder } from "./cleaning.ts";
import { copyPieces } from "./copyPieces.ts";
import type { ValueFiles } from "./valueFiles.ts";
import {
  decodeValue,
  getOpenFile,
  matchesValueHash,
  type OnStoredValue,
  readFromMemory,
} from "./valueReader.ts";
import { requestBytesMax } from "./valueRepair.ts";
import type { PlacedValue, WriteValues } from "./writeValues.ts";

export type CopyValuesOptions = {
  readonly values: Pick<ValueFiles, "reader">;
  readonly writeValues: WriteValues;
  readonly fetchPiece: FetchPiece;
  readonly fetchValues: FetchValues;
  readonly isCancelled: () => boolean;
  /** Called once the value is durable at the version's location. */
  readonly onVerified: (version: StoredVersion) => void;
  /** Called if the sender's copy is damaged, and no other member has supplied one. */
  readonly onMissing: (version: StoredVersion) => void;
};

const pieceBytes = 1_048_576;
/** Fetching this many unneeded bytes between two values is cheaper than another request. */
const gapBytesMax = 65_536;

type Found = Map<StoredVersion, Omit<PlacedValue, "offset">>;

/**
 * @param files for each of the sender's files, the versions to fetch
 * @returns false if the sender is unreachable, or no longer has a file
 * @throws the error of a write
 */
export function copyValues(
  files: Iterable<StoredVersion[]>,
  options: CopyValuesOptions,
): Promise<boolean> {
  return copyPieces(listPieces(files), async ({ piece, fileBytes }) => {
    const found = await collectPiece(piece, fileBytes, options);
    if (found === null || options.isCancelled()) return false;
    await store(found, options);
    for (const version of piece) if (!found.has(version)) options.onMissing(version);
    return true;
  });
}

/** `fileBytes` is the size of the piece's file on this disk, before this attempt has written to it. */
function* listPieces(files: Iterable<StoredVersion[]>) {
  for (const versions of files) {
    const fileBytes = versions[0] === undefined ? 0 : getOpenFile(versions[0]).content.readSize();
    for (const piece of splitIntoPieces(versions)) yield { piece, fileBytes };
  }
}

function splitIntoPieces(versions: StoredVersion[]): StoredVersion[][] {
  const pieces: StoredVersion[][] = [];
  let [start, end] = [0, Number.NEGATIVE_INFINITY];
  for (const version of versions.sort((a, b) => a.offset - b.offset)) {
    const gapBytes = version.offset - end;
    end = version.offset + sizeInFile(version);
    if (gapBytes > gapBytesMax || end - start > pieceBytes) {
      pieces.push([]);
      start = version.offset;
    }
    pieces.at(-1)?.push(version);
  }
  return pieces;
}

/**
 * Looks for values in what an interrupted transfer has left, then at the sender, and then at all members.
 * @param fileBytes the size of the file on this disk
 */
async function collectPiece(
  piece: readonly StoredVersion[],
  fileBytes: number,
  { values, fetchPiece, fetchValues }: CopyValuesOptions,
): Promise<Found | null> {
  const found: Found = new Map();
  const listRest = () => piece.filter((version) => !found.has(version));
  function accept(version: StoredVersion, bytes: Uint8Array): boolean {
    if (matchesValueHash(version, bytes)) found.set(version, { bytes });
    return found.has(version);
  }

  // These are written again too, because a write that failed or was interrupted may be readable but not durable. They
  // keep their bytes, so that a torn write cannot destroy a copy that is durable.
  const keepCopy: OnStoredValue = (version, _bytes, stored) =>
    found.set(version, { bytes: Buffer.from(stored), isVerbatim: true });
  await values.reader.readLocal(
    piece.filter(({ offset }) => offset < fileBytes),
    keepCopy,
  );
  const rest = listRest();
  const [first, last] = [rest[0], rest.at(-1)];
  if (first === undefined || last === undefined) return found;
  const length = last.offset + sizeInFile(last) - first.offset;
  const bytes = await fetchPiece({ name: first.file.name, offset: first.offset, length, hash: "" });
  if (bytes === null) return null;
  for (const version of rest) {
    const start = version.offset - first.offset;
    const stored = bytes.subarray(start, start + sizeInFile(version));
    const decoded = decodeValue(version, stored);
    if (decoded === null) continue;
    const isMasked = decoded !== stored;
    found.set(version, { bytes: stored, isVerbatim: isMasked });
    if (isMasked) free(decoded);
  }
  // The sender is asked too, which makes it notice and repair its damage.
  for (const batch of splitIntoBatches(listRest(), requestBytesMax))
    await fetchValues(batch, accept);
  return found;
}

/**
 * Looks for missing values in all other places that installing the snapshot discards: this member's memory, a deleted
 * file that is still open, and its log. A restarted member has not applied the end of its log.
 *
 * @throws the error of a write, or of a read that may succeed later
 */
export async function rescueValues(
  missing: ReadonlyMap<string, StoredVersion>,
  own: OwnState,
  options: CopyValuesOptions,
): Promise<void> {
  const logged = await new Promise<ReadonlyMap<string, string>>((resolve) =>
    runInTurns(searchLog(own, missing), resolve),
  );
  for (const versions of Map.groupBy(missing.values(), getOpenFile).values()) {
    for (const batch of batchesInFileOrder(versions)) {
      const found: Found = new Map();
      for (const version of batch) {
        const text = logged.get(version.valueHash);
        const bytes = text === undefined ? readOwnCopy(own, version) : Buffer.from(text, "latin1");
        if (bytes !== null && matchesValueHash(version, bytes)) found.set(version, { bytes });
      }
      await store(found, options);
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

/** @returns salt ‖ value by hash */
function* searchLog(
  own: OwnState,
  missing: ReadonlyMap<string, StoredVersion>,
): Steps<ReadonlyMap<string, string>> {
  const logged = new Map<string, string>();
  for (const payload of own.listCommands()) {
    yield;
    const hashes = (decodeOpenWrites(payload) ?? [])
      .filter(isSealed)
      .map((write) => write.valueHash);
    if (!hashes.some((valueHash) => missing.has(valueHash))) continue;
    for (const [position, sealed] of readSealedValues(payload).entries()) {
      const valueHash = hashes[position] ?? "";
      if (sealed !== null && missing.has(valueHash))
        logged.set(valueHash, sealed.salt + sealed.value);
    }
  }
  return logged;
}

function readOwnCopy({ data }: OwnState, { key, modRevision }: StoredVersion): Uint8Array | null {
  const version = findVersion(data, key, modRevision);
  const inMemory = version && readFromMemory(version);
  if (inMemory !== null || !(version instanceof StoredVersion)) return inMemory;
  try {
    const { content } = getOpenFile(version);
    return decodeValue(version, content.readOrThrow(version.offset, sizeInFile(version)));
  } catch (error) {
    // A bad sector may stay unreadable. After any other error, such as too many open files, the copy may well be intact.
    if (isSystemError(error) && error.code === "EIO") return null;
    throw error;
  }
}

/** @param found values of one file */
async function store(found: Found, { writeValues, onVerified }: CopyValuesOptions): Promise<void> {
  const [first] = found.keys();
  if (first === undefined) return;
  const placed = [...found].map(([{ offset }, value]): PlacedValue => ({ ...value, offset }));
  await writeValues(getOpenFile(first).content.path, placed);
  for (const version of found.keys()) onVerified(version);
}
