/**
 * Sends a checked file to a cluster. The cluster keeps the progress, so a second run skips what is written.
 *
 * The members stage the records in files, and then switch to them.
 */
import type { Endorsement } from "../../node/src/runtime/backup/format.ts";
import type { SwitchStatus } from "../../node/src/runtime/backup/stagedRestore.ts";
import type { RestoreStatus } from "../../node/src/stateMachine/backup/commands.ts";
import type { Etcd } from "../store/etcd.ts";
import { readBatches } from "./batches.ts";
import type { RestoreSource } from "./source.ts";

export type RestoreOptions = {
  /** How far the new revisions and indexes begin above those of the backup. */
  readonly bump: number;
  /** Whether to discard an unfinished restore. */
  readonly startsOver: boolean;
  /** Only for a recovery. */
  readonly endorsement?: Endorsement | undefined;
  /** Called with the number of items that are written, first when the cluster has accepted the restore. */
  readonly onPosition?: (position: number) => void;
  /** Called when all items are written. If it resolves to false, the restore stays unfinished. */
  readonly mayFinish?: () => Promise<boolean>;
};

export type RestoreResult = RestoreStatus & {
  /** How many items earlier runs had written. */
  readonly resumedAt: number;
  readonly wasFinished: boolean;
};

/** As etcd recommends for Kubernetes. It covers a day of 10,000 writes a second after the backup. */
export const defaultBump = 1_000_000_000;

type Send = (path: string, body: object) => Promise<SwitchStatus>;

/** How often batches are sent again, if too few members have them. */
const resendsMax = 2;

export async function restoreSource(
  etcd: Pick<Etcd, "call">,
  source: RestoreSource,
  options: RestoreOptions,
): Promise<RestoreResult> {
  const { onPosition, mayFinish } = options;
  const headers = { "restore-ticket": source.ticket };
  const send: Send = async (path, body) =>
    (await etcd.call(`/@cluster/restore${path}`, { body, headers })) as SwitchStatus;
  let status = await begin(send, source, options);
  const hashedCount = source.hashedRecords.length;
  const countWritten = () => Math.max(0, status.position - hashedCount);
  const start = { resumedAt: countWritten(), wasFinished: status.isFinished };

  async function record(next: RestoreStatus): Promise<void> {
    status = next;
    onPosition?.(countWritten());
    if (status.phase === "staging" && status.position === countRecords(source))
      status = await switchToStaged(send, source);
  }

  if (!status.isFinished) await record(status);
  // Another run with the same file may get ahead, and its batches may end elsewhere.
  while (status.position < hashedCount + source.request.itemCount) {
    const { position } = status;
    for await (const batch of readBatches(source, position)) {
      await record(await send(batch.path, batch.body));
      if (status.position !== batch.position + batch.count) break;
    }
    if (status.position === position) throw new Error(`the restore is stuck at item ${position}`);
  }
  if ((await mayFinish?.()) === false) return { ...status, ...start };
  while (!status.isFinished) status = await send("/finish", {});
  return { ...status, ...start };
}

async function begin(
  send: Send,
  source: RestoreSource,
  { bump, startsOver, endorsement }: RestoreOptions,
): Promise<RestoreStatus> {
  const request = { ...source.request, bump, startsOver };
  const itemCount = source.hashedRecords.length + request.itemCount;
  const staged = { recordCount: countRecords(source), signed: source.signed };
  const signatures = { seal: source.sealed, endorsement };
  const status = await send("/staged", { ...request, itemCount, staged, ...signatures });
  // The stored progress is that of a restore through the log, which has no batches to go on from.
  if (status.phase === undefined && !status.isFinished) {
    throw new Error(
      "an earlier release began the restore of this file, and it cannot be resumed: run the command again with --start-over",
    );
  }
  return status;
}

function countRecords({ hashedRecords, request, counts }: RestoreSource): number {
  return hashedRecords.length + request.itemCount - counts.files;
}

async function switchToStaged(send: Send, source: RestoreSource): Promise<RestoreStatus> {
  for (let resends = 0; ;) {
    const { missing = [], ...status } = await send("/switch", {});
    if (status.phase !== "staging") return status;
    const [first] = missing;
    if (first === undefined) continue;
    if (resends === resendsMax) {
      throw new Error(
        "too few members have stored the backup's values: expected a quorum that is running and has free disk space",
      );
    }
    resends += 1;
    const positions = new Set(missing);
    for await (const batch of readBatches(source, first)) {
      if (positions.delete(batch.position)) await send(batch.path, batch.body);
      if (positions.size === 0) break;
    }
  }
}
