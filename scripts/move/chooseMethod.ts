/** Chooses how a move copies the data: by a backup if both clusters allow it, and otherwise by keys. */

import { magicPrefix } from "../../node/src/runtime/backup/format.ts";
import { decryptInput } from "../backup/decrypt.ts";
import { receiveBackup } from "../backup/download.ts";
import { createByteReader, DamageError } from "../backup/frames.ts";
import { RefusedError } from "../clusterAccess/request.ts";
import { UsageError } from "../lib/command.ts";
import type { Etcd } from "../store/etcd.ts";
import { planBackupCopy, planCompletion } from "./byBackup.ts";
import { planKeyCopy } from "./byKeys.ts";
import type { Method, Move } from "./method.ts";
import type { Fallback } from "./record.ts";
import type { RestoreTarget } from "./restoreTarget.ts";

/** Enough for the header of age, which has up to 2 kB for each recipient. */
const startBytes = 131_072;

const fallbacks = {
  recipients: {
    reason: "the old members run in CVMs, and have no BACKUP_RECIPIENTS to encrypt a backup to",
    remedy: "deploy the old members with BACKUP_RECIPIENTS, and pass --identity",
  },
  identity: {
    reason: "the old members encrypt their backups, and --identity is missing",
    remedy: "pass --identity with the private key of one of the old members' BACKUP_RECIPIENTS",
  },
} as const;

/** @throws UsageError */
export async function chooseMethod(
  move: Move,
  { obstacle, restore }: RestoreTarget,
  identity: string | undefined,
): Promise<Method> {
  const completion = restore?.isFinished ? await planCompletion(move, restore) : null;
  if (completion !== null) return completion;
  const startsOver = restore?.isFinished === false;
  const backups = obstacle ?? (await probeBackups(move.old.etcd, identity));
  if ("isEncrypted" in backups) {
    return planBackupCopy(move, {
      identity: backups.isEncrypted ? identity : undefined,
      startsOver,
    });
  }
  if (!startsOver) return planKeyCopy(move, backups);
  throw new UsageError(
    `the new cluster has an unfinished restore, which only another backup can replace, but ${backups.reason}: ${backups.remedy}`,
  );
}

/**
 * Downloads only the start of a backup, so that a dry run finds the same obstacles as the move.
 *
 * @throws UsageError if the identity does not open the backup
 */
export async function probeBackups(
  etcd: Etcd,
  identity: string | undefined,
): Promise<Fallback | { readonly isEncrypted: boolean }> {
  let start: Buffer;
  try {
    ({ stored: start } = await receiveBackup(etcd, (chunks) => readStart(chunks, startBytes)));
  } catch (error) {
    const code = error instanceof RefusedError ? error.problemCode : null;
    if (code === "command.refused") return fallbacks.recipients;
    throw error;
  }
  if (start.toString("latin1").startsWith(magicPrefix)) return { isEncrypted: false };
  if (identity === undefined) return fallbacks.identity;
  const input = {
    async *read() {
      yield start;
    },
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
  await readStart((await decryptInput(input, identity)).read(), 1).catch((error: unknown) => {
    // The rest of the file is missing on purpose.
    if (!(error instanceof DamageError)) throw error;
  });
  return { isEncrypted: true };
}

async function readStart(chunks: AsyncIterable<Uint8Array>, length: number): Promise<Buffer> {
  await using bytes = createByteReader(chunks);
  return await bytes.read(length);
}
