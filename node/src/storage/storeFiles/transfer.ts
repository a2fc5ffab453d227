/** Both sides of the transfer of a snapshot's files. */
import { hash } from "node:crypto";
import type { Log } from "../../runtime/ports.ts";
import type {
  FetchPiece,
  SealKeys,
  StoreFiles,
  StoreFilesOptions,
} from "../../runtime/state/storeFiles.ts";
import { isSystemError } from "../faults.ts";
import { dataFileName, FileReader } from "./dataFile.ts";
import { isSealed, listFiles, parseManifest, pieceBytesMax, sealManifest } from "./manifest.ts";
import { createSnapshotCopy, type SnapshotCopyOptions } from "./snapshotCopy.ts";
import type { ValueFiles } from "./valueFiles.ts";
import type { ValueMasking } from "./valueMask.ts";

export type Transfer = Pick<StoreFiles, "fetch" | "readPiece"> & {
  /**
   * Call this when a snapshot is about to be read, and its files are kept by other means.
   * @returns the number of values that did not arrive; null unless it is the fetched snapshot
   */
  finish(state: Uint8Array): number | null;
  /** Releases the files of offers that have ended, and the fetched files if no snapshot has been offered for a while. */
  releaseUnneeded(): void;
  /** Keeps the files of the snapshots that this member offers to others, and releases those of earlier offers. */
  keepOffered(): void;
};

export type TransferOptions = SnapshotCopyOptions & {
  readonly sealKeys: SealKeys;
  readonly listOffered: StoreFilesOptions["listOffered"];
  readonly values: Pick<ValueFiles, "find">;
  readonly masking: ValueMasking;
  readonly log: Pick<Log, "info" | "error">;
  /** Called with the outcome of writing: null if all writes succeeded. */
  readonly onWritten: (error: NodeJS.ErrnoException | null) => void;
  readonly onDamaged: (name: string) => void;
};

const abandonedMs = 30_000;

export function createTransfer(options: TransferOptions): Transfer {
  const { directory, values, log, count } = options;
  const snapshotCopy = createSnapshotCopy(options);
  let fetched: { readonly state: Uint8Array; readonly missing: number } | null = null;
  /** Infinite while files are being fetched, and while no fetched files are kept. */
  let keptUntilMs = Number.POSITIVE_INFINITY;
  const keepOffered = trackOffers(options);
  let loggedIndex = 0;

  function release(): void {
    fetched = null;
    keptUntilMs = Number.POSITIVE_INFINITY;
    options.onWritten(null);
    snapshotCopy.release();
  }

  const fetch: Transfer["fetch"] = async ({ state, at }, fetchPiece, isCancelled) => {
    const manifest = parseManifest(state);
    const isNew = loggedIndex !== at.index;
    loggedIndex = at.index;
    if (manifest === null || !isSealed(state, at, options.sealKeys.accepted())) {
      if (isNew) log.error({ index: at.index }, "the leader's snapshot has no valid seal: refused");
      return null;
    }
    options.masking.isOn ||= manifest.masksValues === true;
    keptUntilMs = Number.POSITIVE_INFINITY;
    fetched = null;
    const bytes = manifest.values.reduce((sum, file) => sum + file.bytes, 0);
    if (isNew) log.info({ index: at.index, bytes }, "fetching the files of the leader's snapshot");
    const fetchAndCount: FetchPiece = async (request) => {
      const piece = await fetchPiece(request);
      if (piece !== null) count("snapshot_fetched_bytes_total", undefined, piece.length);
      return piece;
    };
    try {
      const copied = await snapshotCopy.copy(manifest, fetchAndCount, isCancelled);
      if (copied === null) return null;
      const { missing } = copied;
      options.onWritten(null);
      log.info({ index: at.index, missing }, "fetched the files of the leader's snapshot");
      fetched = { state: sealManifest(copied.manifest, at, options.sealKeys.current()), missing };
      return fetched.state;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      options.onWritten(error);
      return null;
    } finally {
      keptUntilMs = performance.now() + abandonedMs;
    }
  };

  const readPiece: Transfer["readPiece"] = async ({ name, offset, length, hash: expected }) => {
    if (!dataFileName.test(name) || length > pieceBytesMax) return null;
    if (name.endsWith(".values")) {
      const bytesRead = await values.find(name)?.content.read(offset, length);
      if (bytesRead === undefined || bytesRead.length === length) return bytesRead ?? null;
      if (values.find(name) === undefined) return null;
      // The receiver will find these values damaged, and fetch them from another member.
      options.onDamaged(name);
      return Buffer.concat([bytesRead], length);
    }
    const content = new FileReader(directory, name);
    const bytesRead = await content.read(offset, length);
    content.close();
    if (hash("sha256", bytesRead, "base64") === expected) return bytesRead;
    options.onDamaged(name);
    return null;
  };

  return {
    fetch,
    readPiece,
    finish(state) {
      if (fetched?.state !== state) return null;
      const { missing } = fetched;
      release();
      return missing;
    },
    releaseUnneeded() {
      keepOffered();
      if (performance.now() >= keptUntilMs) release();
    },
    keepOffered,
  };
}

function trackOffers({ listOffered, retention }: TransferOptions): Transfer["keepOffered"] {
  /** For each offered snapshot, the function that releases its files. */
  const offers = new Map<Uint8Array, () => void>();
  return () => {
    const offered = listOffered();
    for (const state of offered)
      if (!offers.has(state)) offers.set(state, retention.keep(listFiles(parseManifest(state))));
    for (const [state, release] of offers) {
      if (offered.includes(state)) continue;
      offers.delete(state);
      release();
    }
  };
}
