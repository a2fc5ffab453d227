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

const namePattern = /^\d{4}-\d\d-\d\dT\d{6}Z-r\d+(?:\.incomplete)?\.backup\.age$/;
const incompleteSuffix = ".incomplete.backup.age";
/** A store that fails every deletion slowly must not keep this member from the next run. */
const pruneMsMax = 600_000;

/** Keys in one folder sort by time. */
export function formatBackupKey(
  folder: string,
  { time, revision }: { readonly time: number; readonly revision: number },
  isComplete = true,
): string {
  const date = new Date(time).toISOString().replaceAll(/:|\.\d+/g, "");
  return `${folder}${date}-r${revision}${isComplete ? ".backup.age" : incompleteSuffix}`;
}

/**
 * Never rejects, because the new backup is good anyway.
 * @returns what could not be deleted, in words that anyone may read; null if nothing, or if all backups are kept
 */
export async function pruneBackups(options: PruneOptions): Promise<string | null> {
  const { store, folder, newestKey, keep, log } = options;
  const signal = AbortSignal.any([options.signal, AbortSignal.timeout(pruneMsMax)]);
  // Later keys belong to the next run, which another member may have begun.
  const isOlderBackup = (key: string) =>
    key.startsWith(folder) && namePattern.test(key.slice(folder.length)) && key < newestKey;
  const failures: string[] = [];

  async function deleteAll<Item extends { readonly key: string }>(
    kind: "old" | "unfinished",
    list: () => Promise<readonly Item[]>,
    deleteOne: (item: Item) => Promise<void>,
  ): Promise<void> {
    const errors: unknown[] = [];
    const noteError = (error: unknown) => void errors.push(error);
    const items = await list().catch(noteError);
    for (const item of items ?? []) {
      const location = store.locate(item.key);
      await deleteOne(item).then(
        () => log.info({ location }, `deleted an ${kind} backup`),
        noteError,
      );
    }
    if (errors.length === 0) return;
    const [message, reason] = [`${kind} backups could not be deleted`, getErrorMessage(errors[0])];
    log.warn({ reason }, message);
    failures.push(
      `${items === undefined ? "" : `${errors.length} of ${items.length} `}${message}: ${reason}`,
    );
  }

  async function listExpired() {
    if (keep === null) return [];
    const older = (await store.list(folder, signal)).filter(isOlderBackup).sort();
    return selectExpired([...older, newestKey], keep).map((key) => ({ key }));
  }

  await deleteAll("old", listExpired, ({ key }) => store.delete(key, signal));
  await deleteAll(
    "unfinished",
    async () => (await store.listUploads(folder, signal)).filter(({ key }) => isOlderBackup(key)),
    (upload) => store.abortUpload(upload, signal),
  );
  // With all backups kept, the credentials may lack the right to list or delete on purpose.
  return keep === null || failures.length === 0 ? null : failures.join("; ");
}

/** The newest backups stay, and so do the newest complete ones. @param keys oldest first */
function selectExpired(keys: readonly string[], keep: number): readonly string[] {
  const complete = new Set(keys.filter((key) => !key.endsWith(incompleteSuffix)).slice(-keep));
  return keys.slice(0, -keep).filter((key) => !complete.has(key));
}
