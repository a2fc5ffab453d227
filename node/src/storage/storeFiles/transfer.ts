/** Both sides of the transfer of a snapshot's files. */
import { hash } from "node:crypto";
import type { Count, Log } from "../../runtime/ports.ts";
import type { SealKeys, StoreFiles } from "../../runtime/state/storeFiles.ts";
import type { Disk } from "../disk.ts";
import { isSystemError } from "../faults.ts";
import { dataFileName, FileReader } from "./dataFile.ts";
import { fetchFiles } from "./fetchFiles.ts";
import { isSealed, listFiles, parseManifest, pieceBytesMax } from "./manifest.ts";
import type { Retention } from "./retention.ts";
import type { ValueFiles } from "./valueFiles.ts";

export type Transfer = Pick<StoreFiles, "fetch" | "readPiece"> & {
  /** Releases the fetched files, if no snapshot has been offered for a while. */
  forgetIfAbandoned(): void;
  /** Call this with the files of a snapshot that is being replaced. A member may be fetching them. */
  keepForFetchers(names: readonly string[]): void;
};

export type TransferOptions = {
  readonly directory: string;
  readonly disk: Disk;
  readonly sealKeys: SealKeys;
  readonly values: Pick<ValueFiles, "find" | "appender">;
  readonly retention: Pick<Retention, "keep">;
  readonly log: Pick<Log, "info" | "error">;
  readonly count: Count;
  /** Called with the outcome of writing: null if all writes succeeded. */
  readonly onWritten: (error: NodeJS.ErrnoException | null) => void;
  /**
   * Resolves when all pending deletions are done. Until then the files being deleted could be mistaken for fetched
   * files.
   */
  readonly waitForRemovals: () => Promise<unknown>;
  readonly onDamaged: (name: string) => void;
};

/**
 * How long a replaced snapshot's files are kept for members that fetch them. It is longer than a leader keeps offering
 * one snapshot.
 */
const keptMs = 15_000;
const abandonedMs = 30_000;

export function createTransfer(options: TransferOptions): Transfer {
  const { directory, values, retention, log, count } = options;
  let releaseFetched = (): void => undefined;
  /** Infinite while files are being fetched, and while no fetched files are kept. */
  let keptUntilMs = Number.POSITIVE_INFINITY;
  let lastServedMs = Number.NEGATIVE_INFINITY;
  let loggedIndex = 0;
  let intactBytesByFile = new Map<string, number>();

  const fetch: Transfer["fetch"] = async ({ state, at }, fetchPiece) => {
    const manifest = parseManifest(state);
    const isNew = loggedIndex !== at.index;
    loggedIndex = at.index;
    if (manifest === null || !isSealed(state, at, options.sealKeys.accepted())) {
      if (isNew) log.error({ index: at.index }, "the leader's snapshot has no valid seal: refused");
      return false;
    }
    keptUntilMs = Number.POSITIVE_INFINITY;
    const releasePrevious = releaseFetched;
    releaseFetched = retention.keep(listFiles(manifest));
    releasePrevious();
    const bytes = manifest.values.reduce((sum, file) => sum + file.bytes, 0);
    if (isNew) log.info({ index: at.index, bytes }, "fetching the files of the leader's snapshot");
    const onFetched = (length: number) => count("snapshot_fetched_bytes_total", undefined, length);
    try {
      // Flush first, because this member may have written some of these files itself.
      if (!(await values.appender.flush())) return false;
      await options.waitForRemovals();
      const intactBytes = (name: string) =>
        Math.max(intactBytesByFile.get(name) ?? 0, values.find(name)?.bytes ?? 0);
      intactBytesByFile = new Map(manifest.values.map(({ name }) => [name, intactBytes(name)]));
      const isComplete = await fetchFiles(manifest, {
        ...options,
        fetchPiece,
        intactBytesByFile,
        onFetched,
      });
      if (!isComplete) return false;
      options.onWritten(null);
      log.info({ index: at.index }, "fetched the files of the leader's snapshot");
      return true;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      options.onWritten(error);
      return false;
    } finally {
      keptUntilMs = performance.now() + abandonedMs;
    }
  };

  const readPiece: Transfer["readPiece"] = async ({ name, offset, length, hash: expected }) => {
    if (!dataFileName.test(name) || length > pieceBytesMax) return null;
    lastServedMs = performance.now();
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
    forgetIfAbandoned() {
      if (performance.now() < keptUntilMs) return;
      keptUntilMs = Number.POSITIVE_INFINITY;
      options.onWritten(null);
      releaseFetched();
    },
    keepForFetchers(names) {
      if (performance.now() - lastServedMs > keptMs) return;
      setTimeout(retention.keep(names), keptMs).unref();
    },
  };
}
