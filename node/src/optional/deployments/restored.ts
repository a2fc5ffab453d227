/**
 * Forgets the machines of the old cluster, so that the reconciler starts all deployments once the new members report.
 * It would otherwise wait for machines that never report again: for their volumes, and for at-most-once replicas to stop.
 */
import type { RestoredContext, Timer } from "../../framework/service.ts";
import {
  addName,
  deleteRows,
  formatNames,
  type Names,
  noNames,
  rowsPerRoundMax,
} from "../../services/restored.ts";
import { source } from "./onOrder.ts";
import { reconcileOnceReported } from "./placement.ts";
import { isDone } from "./rollout.ts";
import { hasSealedValues } from "./spec.ts";
import { type deploymentTables, findReplicaVersion, recordEvent } from "./tables.ts";

type Context = RestoredContext<typeof deploymentTables>;

type Progress = {
  /** The last deployment that was handled. */
  name: string;
  /** The deployments that had at-most-once replicas on old members. */
  unique: Names;
  sealed: Names;
  volumes: Names;
};

/** Each round handles one deployment, and the last ones handle what removed deployments have left. */
export function adaptDeployments(context: Context, reconcileTimer: Timer<null>): readonly string[] {
  const progress = (context.carried as Progress | undefined) ?? {
    name: "",
    unique: noNames,
    sealed: noNames,
    volumes: noNames,
  };
  const [[name, deployment] = []] = context.deployments.entries("", progress.name);
  const isComplete = forgetMachines(context, name === undefined ? "" : `${name}/`, progress);
  if (name !== undefined && deployment !== undefined && isComplete) {
    if (!context.origin.isSameContract && hasSealedValues(deployment.spec))
      progress.sealed = addName(progress.sealed, name);
    recordEvent(context, name, { text: "the cluster was restored from a backup" });
    progress.name = name;
  }
  // The events of another deployment book have the same numbers, and must not undo the orders of the old one.
  const isBookKept = context.chainHandlers.has(`deployments/${source}`);
  const staleTables = [context.verdicts, ...(isBookKept ? [] : [context.undoable])];
  if (name !== undefined || !isComplete || !deleteRows(staleTables)) {
    context.repeat(progress);
    return [];
  }
  for (const [member] of context.members.entries()) {
    if (isGone(context, member)) context.members.delete(member);
  }
  context.isLookDue.delete();
  if (progress.name !== "") reconcileOnceReported(context, reconcileTimer);
  return describeLosses(progress);
}

/** Under another contract, even a member with the same wallet is another machine. */
function isGone({ origin, cluster }: Context, member: string): boolean {
  return !origin.isSameContract || !cluster.members.includes(member);
}

/** Deletes the old members' replicas and volumes with this prefix. @returns whether none is left */
function forgetMachines(context: Context, prefix: string, progress: Progress): boolean {
  let count = 0;
  for (const [key, replica] of context.replicas.entries(prefix)) {
    if (!isGone(context, replica.member)) continue;
    const version = findReplicaVersion(context, replica);
    if (replica.wanted && version !== null && isDone(replica, version.spec)) {
      // A finished task is kept, so that it does not run again. Nothing has to wait for it to stop.
      if (replica.atMostOnce) context.replicas.set(key, { ...replica, atMostOnce: false });
      continue;
    }
    if (count === rowsPerRoundMax) return false;
    if (replica.atMostOnce && version !== null)
      progress.unique = addName(progress.unique, replica.deployment);
    context.replicas.delete(key);
    count += 1;
  }
  for (const [key, volume] of context.volumes.entries(prefix)) {
    if (!isGone(context, volume.member)) continue;
    if (count === rowsPerRoundMax) return false;
    if (volume.wanted && volume.wasUsed) progress.volumes = addName(progress.volumes, key);
    context.volumes.delete(key);
    count += 1;
  }
  return true;
}

function describeLosses({ unique, sealed, volumes }: Progress): string[] {
  const notes = [
    volumes.count > 0 &&
      `The data of these volumes is on the old machines, and not in the backup: ${formatNames(volumes)}. Their deployments start with empty volumes. Fill them from the applications' own backups.`,
    unique.count > 0 &&
      `These deployments must run at most once, and start here now: ${formatNames(unique)}. If the old cluster still runs them, remove them there.`,
    sealed.count > 0 &&
      `The secret variables, secret files or registry logins of these deployments were sealed for the old cluster, and need its key: ${formatNames(sealed)}. Unless this cluster has the same key, as local clusters do, deploy them again with \`dstack-cluster run\` and their secrets.`,
  ];
  return notes.filter((note) => note !== false);
}
