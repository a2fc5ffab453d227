/** Checks a backup, and writes it into an empty cluster. */

import { fetchNewestRecovery } from "../clusterAccess/awaitedRecovery.ts";
import { hasCondition } from "../clusterAccess/conditions.ts";
import { findLocalCluster, locateLocalCluster } from "../clusterAccess/find.ts";
import { getNamedMembers } from "../clusterAccess/options.ts";
import { exitCodes, type Result, UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { setProgress } from "../lib/progress.ts";
import { openEtcd } from "../store/etcd.ts";
import { resolveAccess, withStore } from "../store/openStore.ts";
import { findSurvivorPin } from "../verify/survivors.ts";
import { type BackupSource, requireBackup } from "./backupFile.ts";
import { checkBackupSigners } from "./backupSigners.ts";
import { withSource } from "./openSource.ts";
import { withoutPrivateState } from "./privateState.ts";
import { defaultBump, type RestoreResult, restoreSource } from "./restore.ts";
import { parseRestoreOptions, type RestoreOptions, requireRecoveryOptions } from "./restoreCli.ts";
import { restoreDeclared } from "./restoreDeclared.ts";
import { requireConfirmed } from "./signers.ts";
import { formatCounts, type RestoreSource } from "./source.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseRestoreOptions(args);
  if (await hasRecovery(options)) return await recover(options);
  const { bumpRevision: bump = defaultBump, startOver: startsOver } = options;
  // Connect first, so that a wrong password shows before gigabytes are checked.
  return await withStore(options, (etcd) => {
    setProgress("Checking the file");
    return withSource({ ...options, defersStateHash: true }, async (whole) => {
      await checkOrigin(whole, options);
      const source = options.withoutPrivate ? await withoutPrivateState(whole) : whole;
      const result = await withProgress(source, (onPosition) =>
        restoreSource(etcd, source, { bump, startsOver, onPosition }),
      );
      return describeResult(source, result);
    });
  });
}

/** If there is no cluster, the ordinary restore reports that. */
async function hasRecovery(options: RestoreOptions): Promise<boolean> {
  const urls =
    getNamedMembers(options) ?? (await findLocalCluster(options).catch(() => null))?.members;
  return (await fetchNewestRecovery(urls ?? [])) !== null;
}

/** Until the restore is complete, the members sign no checkpoint and let nobody sign in. They check the file's origin. */
async function recover(options: RestoreOptions): Promise<Result> {
  requireRecoveryOptions(options);
  const { user: _user, token: _token, ...anonymous } = options;
  const etcd = await openEtcd(await resolveAccess(anonymous, findSurvivorPin));
  setProgress("The cluster's owner has declared a recovery. Checking the file");
  return await withSource({ ...options, defersStateHash: true }, async (file) => {
    const source = requireBackup(file);
    if (namesSigners(options)) await checkOrigin(source, options);
    const result = await withProgress(source, (onPosition) =>
      restoreDeclared(etcd, source, { startsOver: options.startOver, onPosition }),
    );
    return describeResult(source, result);
  }).finally(etcd.close);
}

function namesSigners({ contract, roster }: RestoreOptions): boolean {
  return contract !== undefined || roster !== undefined;
}

/** Anybody can encrypt a file to the backup key, so only the signatures show where a backup comes from. */
async function checkOrigin(
  source: RestoreSource | BackupSource,
  options: RestoreOptions,
): Promise<void> {
  const isAsked = namesSigners(options);
  if (!("header" in source)) {
    if (!isAsked) return;
    throw new Error(`${source.description} has no signatures: leave out --contract and --roster`);
  }
  if (isAsked) return requireConfirmed(await checkBackupSigners(source.header, options));
  if (await isLocalTarget(options)) return;
  throw new UsageError(
    "nothing was written, because the backup's signatures must be checked: expected the old cluster's --rpc and --contract, or its --roster",
  );
}

/** A port on this machine may be `connect` to a real cluster, so the local cluster's own files must list each URL. */
async function isLocalTarget({ dataDir, ...options }: RestoreOptions): Promise<boolean> {
  const urls = getNamedMembers(options) ?? [];
  const found = await Promise.all(
    urls.map((url) => locateLocalCluster({ dataDir, mustInclude: url })),
  );
  return !found.includes(null);
}

async function withProgress(
  source: RestoreSource,
  restore: (onPosition: (position: number) => void) => Promise<RestoreResult>,
): Promise<RestoreResult> {
  const { itemCount } = source.request;
  let written: number | null = null;
  function onPosition(position: number): void {
    written = position;
    setProgress(`${position} of ${itemCount} items written`);
  }
  return await restore(onPosition).catch((cause: unknown) => {
    const isFinal = hasCondition(cause, "restoreReplaced", "backupDamaged");
    if (written === null || isFinal) throw cause;
    throw new Error(
      `${describeError(cause)}; ${written} of ${itemCount} items are written, and the same command goes on from there`,
      { cause },
    );
  });
}

function describeResult(
  { description, counts, sealed, notes: fileNotes, request }: RestoreSource,
  { revision, renumbered, resumedAt, wasFinished, notes: clusterNotes }: RestoreResult,
): Result {
  const notes = [...clusterNotes, ...fileNotes];
  const lines = [
    wasFinished
      ? `Nothing was changed: ${description}, was already restored into this cluster.`
      : `Restored ${description}: ${formatCounts(counts)}.`,
    ...(sealed ? [`Its private state has ${formatCounts({ keys: sealed.keys })} more.`] : []),
    `The cluster is at revision ${revision}.`,
    ...(notes.length === 0 ? [] : ["", "Note:", ...notes.map((note) => `  - ${note}`)]),
  ];
  const document = {
    backupRevision: request.revision,
    revision,
    ...counts,
    ...(sealed && { privateKeys: sealed.keys }),
    renumbered,
    resumedAt,
    wasFinished,
    notes,
  };
  return { exitCode: exitCodes.success, document, text: lines.join("\n") };
}
