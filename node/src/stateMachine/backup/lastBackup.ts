/** The record of the last complete backup. It is part of the state, so that every member can report it. */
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
};

export const recordBackupService = "record-backup";
const lastBackupKey = toBytes("backup/last");

export function readLastBackup(lookup: Lookup): LastBackup | null {
  const stored = lookup(lastBackupKey);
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
  if (time >= (readLastBackup(transaction.lookup)?.time ?? 0)) {
    transaction.put("system", lastBackupKey, toBytes(encodeLastBackup({ ...backup, time })));
  }
  return { kind: "applied", result: "" };
}
