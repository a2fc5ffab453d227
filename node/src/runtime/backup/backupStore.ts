/** The place for scheduled backups, the names that they have there, and which of them are deleted. */
import { getErrorMessage } from "../../errors.ts";
import type { Log } from "../ports.ts";

export type UnfinishedUpload = { readonly key: string; readonly uploadId: string };

/** Keys are relative to the configured prefix. Errors have messages that anyone may read. */
export type BackupStore = {
  /** The object's s3:// URL. */
  locate(key: string): string;
  /** The object appears only once it is complete. */
  upload(
    key: string,
    chunks: AsyncIterable<Uint8Array>,
    options: { readonly expectedBytes: number; readonly signal: AbortSignal },
  ): Promise<void>;
  list(folder: string, signal: AbortSignal): Promise<readonly string[]>;
  delete(key: string, signal: AbortSignal): Promise<void>;
  listUploads(folder: string, signal: AbortSignal): Promise<readonly UnfinishedUpload[]>;
  abortUpload(upload: UnfinishedUpload, signal: AbortSignal): Promise<void>;
};

export type PruneOptions = {
  readonly store: BackupStore;
  readonly folder: string;
  /** The backup that was just written. */
  readonly newestKey: string;
  /** null keeps all backups. */
  readonly keep: number | null;
  readonly log: Log;
  readonly signal: AbortSignal;
};

const namePattern = /^\d{4}-\d\d-\d\dT\d{6}Z-r\d+\.backup\.age$/;

/** Keys in one folder sort by time. */
export function formatBackupKey(
  folder: string,
  { time, revision }: { readonly time: number; readonly revision: number },
): string {
  const date = new Date(time).toISOString().replaceAll(/:|\.\d+/g, "");
  return `${folder}${date}-r${revision}.backup.age`;
}

/** Never rejects: the credentials may lack the right to list or delete on purpose, and the backup is good anyway. */
export async function pruneBackups(options: PruneOptions): Promise<void> {
  const { store, folder, newestKey, keep, log, signal } = options;
  // Later keys belong to the next run, which another member may have begun.
  const isOlderBackup = (key: string) =>
    key.startsWith(folder) && namePattern.test(key.slice(folder.length)) && key < newestKey;
  const warn = (message: string) => (error: unknown) =>
    log.warn({ reason: getErrorMessage(error) }, message);

  async function deleteOldBackups(): Promise<void> {
    if (keep === null) return;
    const older = (await store.list(folder, signal)).filter(isOlderBackup).sort().reverse();
    // The oldest goes first, because a bucket may lock objects until they reach some age.
    for (const key of older.slice(keep - 1).reverse()) {
      await store.delete(key, signal);
      log.info({ location: store.locate(key) }, "deleted an old backup");
    }
  }

  async function abortOldUploads(): Promise<void> {
    for (const upload of await store.listUploads(folder, signal)) {
      if (!isOlderBackup(upload.key)) continue;
      await store.abortUpload(upload, signal);
      log.info({ location: store.locate(upload.key) }, "deleted an unfinished backup");
    }
  }

  await deleteOldBackups().catch(warn("old backups could not be deleted"));
  await abortOldUploads().catch(warn("unfinished backups could not be deleted"));
}
