/** Recoveries for the members of backupCluster.ts, which have no chain. */
import { hash } from "node:crypto";
import type { KnownRecovery } from "../../node/src/stateMachine/backup/recovery.ts";
import type { BackupSource } from "../../scripts/backup/backupFile.ts";
import { withSource } from "../../scripts/backup/openSource.ts";
import { restoreDeclared } from "../../scripts/backup/restoreDeclared.ts";
import type { BackupCluster } from "./backupCluster.ts";

/** Give the result to a new cluster as `recovery: () => declared`. */
export function declareBackup(file: string, number = 1): Promise<KnownRecovery> {
  return withSource({ file }, async (source) => {
    const { header, lostKeys, ticket } = source as BackupSource;
    return {
      number,
      checkpoint: header.certified.checkpoint,
      revision: header.revision,
      backupTimeMs: header.time,
      lostKeys: lostKeys.length,
      ticketHash: `0x${hash("sha256", ticket)}`,
      genesisSize: 3,
      abandonedAnchor: null,
      lastMandate: 1,
      lastTokenId: 3,
      block: 9,
      timeMs: 1_000,
      isJoined: true,
    };
  });
}

/** @param options.change what the holder of the backup's key makes of the file */
export function recoverFrom(
  cluster: BackupCluster,
  file: string,
  options: Parameters<typeof restoreDeclared>[2] & {
    readonly change?: (source: BackupSource) => BackupSource;
  } = {},
) {
  const { change = (source) => source } = options;
  return withSource({ file }, (source) =>
    restoreDeclared(cluster.connect(), change(source as BackupSource), options),
  );
}
