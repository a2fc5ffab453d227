/** The records of the last complete and incomplete backups. They are in the state, so that every member reports them. */
import { toBytes } from "../../store/bytes.ts";
import { fromUtf8, toUtf8 } from "../../store/utf8.ts";
import type { Lookup } from "../etcd/rights.ts";
import type { Outcome } from "../handlerTypes.ts";
import type { Transaction } from "../transaction.ts";

export type LastBackup = {
  /** When its state was read, in milliseconds since the Unix epoch. */
  readonly time: number;
  readonly revision: number;
  readonly bytes: number;
  /** An s3:// URL; null if an operator downloaded the backup. */
  readonly location: string | null;
  /** Only for an incomplete backup. It has no names, because anyone may read it. */
  readonly lacks?: { readonly values: number; readonly files: number };
};

export const recordBackupService = "record-backup";
export const incompleteBackupService = "@incomplete-backup";
const lastBackupKey = toBytes("backup/last");
const incompleteBackupKey = toBytes("backup/incomplete");

export function readLastBackup(lookup: Lookup): LastBackup | null {
  return parseBackup(lookup(lastBackupKey));
}

/** @returns null unless the newest backup is incomplete */
export function readIncompleteBackup(lookup: Lookup): LastBackup | null {
  const backup = parseBackup(lookup(incompleteBackupKey));
  return backup !== null && backup.time > (readLastBackup(lookup)?.time ?? 0) ? backup : null;
}

function parseBackup(stored: string | null): LastBackup | null {
  return stored === null ? null : (JSON.parse(fromUtf8(stored) ?? "") as LastBackup);
}

export function encodeLastBackup(backup: LastBackup): string {
  return toUtf8(JSON.stringify(backup));
}

/** Sent by a member, which has checked the caller's permission. Clients cannot request it. */
export function recordBackup(transaction: Transaction, command: string): Outcome {
  const backup = JSON.parse(fromUtf8(command) ?? "") as LastBackup;
  // A time in the future would silence the alert, and hide all later backups.
  const time = Math.min(backup.time, transaction.position.timeMs);
  const key = backup.lacks === undefined ? lastBackupKey : incompleteBackupKey;
  if (time >= (parseBackup(transaction.lookup(key))?.time ?? 0)) {
    transaction.put("system", key, toBytes(encodeLastBackup({ ...backup, time })));
  }
  return { kind: "applied", result: "" };
}
