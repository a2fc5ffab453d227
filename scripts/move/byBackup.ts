/**
 * Takes a backup of the old cluster, and restores it into the new one.
 *
 * The backup is not kept: it is in memory, or in an unlinked file that only this process can decrypt. So a run after an
 * interruption takes a new backup, and discards the unfinished restore. A restore is finished only if no client has
 * written to the old cluster meanwhile, because a finished restore cannot be replaced.
 */

import { type BackupSource, checkBackupFile } from "../backup/backupFile.ts";
import { decryptInput } from "../backup/decrypt.ts";
import { receiveBackup } from "../backup/download.ts";
import { DamageError } from "../backup/frames.ts";
import { defaultBump, restoreSource } from "../backup/restore.ts";
import { checkSignersOnChain, requireConfirmed } from "../backup/signers.ts";
import { formatSize, setProgress } from "../lib/progress.ts";
import { copyStream } from "../store/input.ts";
import { missingGrants } from "./access.ts";
import type { Cluster } from "./cluster.ts";
import {
  addLateRows,
  compareContent,
  type LateKeys,
  readContent,
  readContentAt,
} from "./content.ts";
import { followGovernance } from "./governance.ts";
import { type CopyResult, type Method, type Move, noLosses } from "./method.ts";
import type { Copy } from "./record.ts";
import type { LastRestore } from "./restoreTarget.ts";

type BackupOptions = {
  /** The file with the private key, if the old members encrypt their backups. */
  readonly identity: string | undefined;
  /** Whether the new cluster holds an unfinished restore of the old cluster. */
  readonly startsOver: boolean;
};

export function planBackupCopy(move: Move, options: BackupOptions): Method {
  return {
    copy: describeCopy([]),
    losses: noLosses,
    run: () =>
      withBackup(move.old, options.identity, (backup) => restore(move, backup, options.startsOver)),
  };
}

/**
 * Completes a move whose restore is finished, but not recorded. The run was interrupted, or the operator used `restore`.
 *
 * @returns null if clients have written to the old cluster since that backup, or if that is no longer known
 */
export async function planCompletion(move: Move, last: LastRestore): Promise<Method | null> {
  const { old, next, sharesChain, source, target } = move;
  const revision = String(last.revision);
  const copied = await readContentAt(old, source, revision).catch(() => null);
  if (copied === null || missingGrants(source.access, target.access).length > 0) return null;
  if ((await addLateRows(old, revision, compareContent(copied, source))) !== null) return null;
  const plan = { copy: describeCopy(last.notes), losses: noLosses };
  return {
    ...plan,
    async run() {
      await followGovernance(old, next, sharesChain);
      return { ...plan, copied, lateKeys: null };
    },
  };
}

async function withBackup(
  { etcd }: Cluster,
  identity: string | undefined,
  use: (backup: BackupSource) => Promise<CopyResult>,
): Promise<CopyResult> {
  setProgress("Taking a backup of the old cluster");
  const received = await receiveBackup(etcd, copyStream, (bytes) =>
    setProgress(`${formatSize(bytes)} received`),
  );
  await using stored = received.stored;
  try {
    const input = identity === undefined ? stored : await decryptInput(stored, identity);
    return await use(await checkBackupFile(input));
  } catch (cause) {
    if (!(cause instanceof DamageError)) throw cause;
    const remedy = "run this again, with another member in --from";
    throw new Error(`the backup is damaged: ${cause.message}; ${remedy}`, { cause });
  }
}

async function restore(
  { old, next, sharesChain, source }: Move,
  backup: BackupSource,
  startsOver: boolean,
): Promise<CopyResult> {
  // The old cluster has a quorum, so one member's signature is not enough.
  const header = { ...backup.header, rescue: undefined };
  requireConfirmed(await checkSignersOnChain(header, old.rpc, old.contract));
  const revision = String(backup.header.revision);
  const copied = await readContentAt(old, source, revision);
  let lateKeys: LateKeys = null;
  setProgress("Restoring it into the new cluster");
  const { notes, isFinished } = await restoreSource(next.etcd, backup, {
    bump: defaultBump,
    startsOver,
    onPosition: (position) =>
      setProgress(`${position} of ${backup.request.itemCount} items written`),
    async mayFinish() {
      lateKeys = await addLateRows(old, revision, compareContent(copied, await readContent(old)));
      return lateKeys === null;
    },
  });
  if (isFinished) await followGovernance(old, next, sharesChain);
  const copy = describeCopy([...notes, ...backup.notes]);
  return { copy, losses: noLosses, copied, lateKeys };
}

function describeCopy(restoreNotes: readonly string[]): Copy {
  return { method: "backup", fallback: null, namesakes: [], restoreNotes };
}
