/** Asks the new cluster whether it can restore a backup, and what it has restored. */
import type { RestoreInspection } from "../../node/src/runtime/backup/restores.ts";
import { UsageError } from "../lib/command.ts";
import type { Cluster } from "./cluster.ts";
import type { Fallback } from "./record.ts";

export type LastRestore = NonNullable<RestoreInspection["last"]>;

export type RestoreTarget = {
  /** Why the new cluster cannot restore a backup; null if it can. */
  readonly obstacle: Fallback | null;
  /** Its restore of a backup of the old cluster. While that is unfinished, the new cluster cannot be read. */
  readonly restore: LastRestore | null;
};

/** @throws UsageError if it is restoring the backup of a third cluster */
export async function inspectTarget(
  old: Pick<Cluster, "contract">,
  next: Pick<Cluster, "etcd" | "url">,
): Promise<RestoreTarget> {
  const inspection = await fetchInspection(next);
  const { last } = inspection;
  const restore = last?.contract === old.contract ? last : null;
  if (restore === null && last?.isFinished === false) {
    throw new UsageError(
      `${next.url} has an unfinished restore of another cluster's backup: expected the old cluster in --from, and a new one in --to`,
    );
  }
  return { obstacle: findObstacle(inspection), restore };
}

function findObstacle({ content, last, isAllowed }: RestoreInspection): Fallback | null {
  const remedy = "move to an empty cluster";
  if (last?.isFinished) {
    const reason = `the new cluster has already restored a backup of revision ${last.revision}, and keeps the rest of that backup`;
    return { reason, remedy };
  }
  if (content !== null) return { reason: `the new cluster is not empty (${content})`, remedy };
  if (isAllowed) return null;
  return {
    reason: "the new members do not allow a restore",
    remedy: "deploy the new cluster with ALLOW_RESTORE=on",
  };
}

async function fetchInspection({ etcd }: Pick<Cluster, "etcd">): Promise<RestoreInspection> {
  return (await etcd.call("/@cluster/restore/inspect", { body: {} })) as RestoreInspection;
}
