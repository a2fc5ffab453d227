/**
 * Fetches the files that another member's manifest lists, piece by piece. Each piece is durable before the next piece
 * is written, so after an interruption or a restart a file resumes from its last piece, which may be torn. A later
 * manifest shares most files with an earlier manifest, and only the missing data is fetched.
 *
 * The index is checked here. Values are checked against it after it has been read (maintenance.ts).
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import type { FetchPiece, PieceRequest } from "../../runtime/state/storeFiles.ts";
import type { Disk } from "../disk.ts";
import { FileReader, writeInto } from "./dataFile.ts";
import { type IndexFile, listPieces, type Manifest } from "./manifest.ts";
import { matchesPiece } from "./readIndex.ts";

export type FetchFilesOptions = {
  readonly directory: string;
  readonly disk: Disk;
  readonly fetchPiece: FetchPiece;
  /** For each value file, the length up to which no write can be torn. Fetching updates it. */
  readonly intactBytesByFile: Map<string, number>;
  readonly onFetched: (bytes: number) => void;
};

const pieceBytes = 1_048_576;
/** Kept low, because the connection also carries heartbeats, which queue behind these pieces. */
const filesAtOnce = 3;

/**
 * @returns whether all files are complete
 * @throws the error of a write
 */
export async function fetchFiles(manifest: Manifest, options: FetchFilesOptions): Promise<boolean> {
  // The index comes last, as it is the part that a later snapshot replaces.
  const jobs = [
    ...manifest.values.map((file) => () => fetchPieces(findMissingValues(file, options), options)),
    ...manifest.index.map(
      (file) => async () => fetchPieces(await findMissingIndex(file, options), options),
    ),
  ];
  let isComplete = true;
  async function runJobs(): Promise<void> {
    for (let job = jobs.shift(); job !== undefined && isComplete; job = jobs.shift()) {
      let isFetched = false;
      try {
        isFetched = await job();
      } finally {
        isComplete &&= isFetched;
      }
    }
  }
  // Wait for all workers, so that no write is in flight when the next attempt begins.
  for (const result of await Promise.allSettled(Array.from({ length: filesAtOnce }, runJobs))) {
    if (result.status === "rejected") throw result.reason;
  }
  return isComplete;
}

type MissingPiece = PieceRequest & { readonly accepts: (bytes: Uint8Array) => boolean };

function findMissingValues(
  { name, bytes }: Manifest["values"][number],
  { directory, intactBytesByFile }: FetchFilesOptions,
): MissingPiece[] {
  const missing: MissingPiece[] = [];
  const size = statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0;
  const start = Math.min(size, Math.max(intactBytesByFile.get(name) ?? 0, size - pieceBytes));
  intactBytesByFile.set(name, start);
  for (let offset = start; offset < bytes; offset += pieceBytes) {
    const length = Math.min(pieceBytes, bytes - offset);
    missing.push({
      name,
      offset,
      length,
      hash: "",
      accepts: (received) => received.length === length,
    });
  }
  return missing;
}

async function findMissingIndex(file: IndexFile, { directory }: FetchFilesOptions) {
  const missing: MissingPiece[] = [];
  const content = new FileReader(directory, file.name);
  for (const piece of listPieces(file)) {
    const { offset, length, hash } = piece;
    const accepts = (bytes: Uint8Array) => matchesPiece(piece, bytes);
    if (accepts(await content.read(offset, length))) continue;
    missing.push({ name: file.name, offset, length, hash, accepts });
  }
  content.close();
  return missing;
}

/** @param missing pieces of one file */
async function fetchPieces(
  missing: readonly MissingPiece[],
  options: FetchFilesOptions,
): Promise<boolean> {
  const { directory, disk, fetchPiece, intactBytesByFile, onFetched } = options;
  const [first] = missing;
  if (first === undefined) return true;
  let writtenCount = 0;
  await writeInto(disk, join(directory, first.name), async (write) => {
    let pending = fetchPiece(first);
    for (const piece of missing) {
      const bytes = await pending;
      if (bytes === null || !piece.accepts(bytes)) return;
      const next = missing[writtenCount + 1];
      if (next !== undefined) pending = fetchPiece(next);
      await write(bytes, piece.offset);
      intactBytesByFile.set(piece.name, piece.offset + bytes.length);
      onFetched(bytes.length);
      writtenCount += 1;
    }
  });
  return writtenCount === missing.length;
}
