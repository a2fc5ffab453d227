/**
 * Moves a cluster's data to the cluster of a new membership contract.
 *
 * The copy is complete if no client has written to the old cluster meanwhile. A record of the completed copy is then
 * stored in the new cluster, and later runs write nothing: otherwise they would bring back keys and permissions that the
 * new cluster's clients have removed since.
 */

import { requireNoPrivateState } from "../backup/privateState.ts";
import { exitCodes, type Result, UsageError } from "../lib/command.ts";
import { setProgress } from "../lib/progress.ts";
import { optional } from "../optionalSystems.ts";
import { missingGrants } from "./access.ts";
import { chooseMethod } from "./chooseMethod.ts";
import { type MoveOptions, parseMoveOptions } from "./cli.ts";
import { type Cluster, isSameChain, openCluster } from "./cluster.ts";
import { addLateRows, type LateKeys, noContent, readContent, readContentAt } from "./content.ts";
import { requireNewerTarget, swappedError } from "./direction.ts";
import { findOwningTimelock, planGovernance } from "./governance.ts";
import { changedKeys } from "./keys.ts";
import { type Move, noLosses } from "./method.ts";
import { clusterId, type MoveRecord, readRecord, writeRecord } from "./record.ts";
import { buildReport, findBlockers, type MoveFindings } from "./report.ts";
import { inspectTarget, type RestoreTarget } from "./restoreTarget.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseMoveOptions(args);
  using cleanup = new DisposableStack();
  const close = ({ etcd }: Cluster) => etcd.close();
  const old = cleanup.adopt(await openCluster(options.from, "from"), close);
  const next = cleanup.adopt(await openCluster(options.to, "to"), close);
  const { text, ...document } = buildReport(await move(old, next, options), options);
  const isDone = document.toDo.length === 0;
  return { exitCode: isDone ? exitCodes.success : exitCodes.failure, document, text };
}

async function move(old: Cluster, next: Cluster, options: MoveOptions): Promise<MoveFindings> {
  const sharesChain = await isSameChain(old, next);
  await requireDirection(old, next, sharesChain);
  await requireNoPrivateState(old.etcd);
  const restoreTarget = await inspectTarget(old, next);
  const isRestoring = restoreTarget.restore?.isFinished === false;
  const record = isRestoring ? null : await findRecord(old, next, restoreTarget);
  setProgress("Reading both clusters");
  const checks = await optional.loadMoveChecks?.();
  const unsettled = (await checks?.findUnsettled(old)) ?? { jobs: [], proposals: [] };
  const { governance, missing } = await planGovernance(old, isRestoring ? null : next, sharesChain);
  const [source, target] = await Promise.all([
    readContent(old),
    isRestoring ? noContent : readContent(next),
  ]);
  const clusters = { old, next, sharesChain, source, target };
  const findings = {
    old,
    next,
    unsettled,
    governance,
    isFollowed: missing.size === 0,
    unknownTimelock: governance === null ? await findOwningTimelock(old) : null,
    keys: source.keys,
    access: source.access,
    lateKeys: [],
    extraGrants: missingGrants(target.access, source.access),
  };
  if (record !== null) {
    const lateKeys = await findWritesAfterCopy(clusters, record);
    const state = lateKeys === null ? "copied" : "changedAfterCopy";
    return { ...findings, copy: record, losses: noLosses, state, lateKeys: lateKeys ?? [] };
  }

  const method = await chooseMethod(clusters, restoreTarget, options.identity);
  const planned = { ...findings, copy: method.copy, losses: method.losses };
  if (findBlockers(planned, options).length > 0) return { ...planned, state: "blocked" };
  if (options.dryRun) return { ...planned, state: "ready" };

  const { copy, losses, copied, lateKeys } = await method.run();
  const done = { ...findings, copy, losses, isFollowed: true };
  if (lateKeys !== null) return { ...done, state: "changedDuringCopy", lateKeys };
  const { digest, keys } = copied;
  await writeRecord(next, { from: clusterId(old), digest, revision: keys.revision, ...copy });
  // A governance of the new cluster's own is hidden during a restore.
  const plan = isRestoring ? await planGovernance(old, next, sharesChain) : findings;
  return { ...done, governance: plan.governance, state: "copied" };
}

/** @throws UsageError if the old cluster cannot be moved to the new one */
async function requireDirection(old: Cluster, next: Cluster, sharesChain: boolean): Promise<void> {
  if (sharesChain && old.contract === next.contract) {
    throw new UsageError(
      `both clusters have the contract ${old.contract}: expected the new cluster in --to, and --to-rpc if it is on another chain`,
    );
  }
  if ((await readRecord(old))?.from === clusterId(next)) {
    throw swappedError(`${old.url} already holds the data moved from ${next.url}`);
  }
  await requireNewerTarget(old, next, sharesChain);
}

/**
 * @returns the record of an earlier run that has copied everything, or null
 * @throws UsageError if a third cluster was moved to the new one
 */
async function findRecord(
  old: Cluster,
  next: Cluster,
  { restore }: RestoreTarget,
): Promise<MoveRecord | null> {
  const record = await readRecord(next);
  if (record === null || record.from === clusterId(old)) return record;
  // The old cluster was once the target of a move itself, and its backup has brought that record along.
  if (restore !== null) return null;
  throw new UsageError(
    `${next.url} already holds the data moved from ${record.from}: expected a new cluster in --to`,
  );
}

async function findWritesAfterCopy(
  { old, source, target }: Move,
  { digest, revision, method }: MoveRecord,
): Promise<LateKeys> {
  let lateKeys: LateKeys = null;
  if (digest !== source.digest) {
    // If the old store no longer has that revision, compare with the new cluster, which holds the only copy of it.
    const copied = await readContentAt(old, source, revision).catch(() => target);
    lateKeys = changedKeys(copied.keys, source.keys);
  }
  return method === "backup" ? await addLateRows(old, revision, lateKeys) : lateKeys;
}
