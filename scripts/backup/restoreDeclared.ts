/** Restores the backup that the contract's owner has declared. It needs no login: only a reader of the file knows its ticket. */

import type { Etcd } from "../store/etcd.ts";
import type { BackupSource } from "./backupFile.ts";
import { type RestoreOptions, type RestoreResult, restoreSource } from "./restore.ts";

/** @param etcd an attested channel to new members, because it gets the decrypted file */
export function restoreDeclared(
  etcd: Pick<Etcd, "call">,
  source: BackupSource,
  options: Partial<Omit<RestoreOptions, "bump" | "endorsement">> = {},
): Promise<RestoreResult> {
  const { endorsement } = source.header;
  // The members choose the bump.
  return restoreSource(etcd, source, { startsOver: false, ...options, bump: 0, endorsement });
}
