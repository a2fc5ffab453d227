/**
 * Sends a checked file to a cluster. The cluster keeps the progress, so a second run skips what is written.
 *
 * The members stage the records in files, and then switch to them. A cluster with members that cannot do that replays
 * the records through its log.
 */
import type { Endorsement } from "../../../node/src/runtime/backup/format.ts";
import type { SwitchStatus } from "../../../node/src/runtime/backup/stagedRestore.ts";
import type { RestoreStatus } from "../../../node/src/stateMachine/backup/commands.ts";
import { attachmentKey } from "../../../node/src/stateMachine/etcd/leases.ts";
import { type Etcd, RefusalError } from "../store/etcd.ts";
import { readBatches } from "./batches.ts";
import type { Item, RestoreSource } from "./source.ts";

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
  file: RestoreSource,
  options: RestoreOptions,
): Promise<RestoreResult> {
  const { onPosition, mayFinish } = options;
  const headers = { "restore-ticket": file.ticket };
  const send: Send = async (path, body) =>
    (await etcd.call(`/@cluster/restore${path}`, { body, headers })) as SwitchStatus;
  let status = await begin(send, file, options);
  const isStaged = status.phase !== undefined;
  const source = isStaged ? file : prepareReplay(file);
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
    for await (const batch of readBatches(source, isStaged, position)) {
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
  try {
    const signatures = { seal: source.sealed, endorsement };
    const status = await send("/staged", { ...request, itemCount, staged, ...signatures });
    // This resumes a replay, in which members check nothing.
    if (status.phase === undefined && !status.isFinished) await source.checkStateHash?.();
    return status;
  } catch (error) {
    const code = error instanceof RefusalError ? error.problemCode : null;
    if (code !== "request.unknownPath" && code !== "members.behind") throw error;
    if (source.sealed !== undefined) {
      const message = "the backup has private state: expected all members to run 0.4.0 or later";
      throw new Error(message, { cause: error });
    }
    await source.checkStateHash?.();
    return await send("", { ...request, ...prepareReplay(source).request });
  }
}

/** Leaves out the lost keys' attachments to leases, as a switch does. They would delete later keys of the same names. */
function prepareReplay(source: RestoreSource): RestoreSource {
  const leased = source.hashedRecords.filter(({ record }) => record.lease !== "");
  const attachments = new Set(leased.map(({ record }) => attachmentKey(record.lease, record.key)));
  const isKept = (item: Item) =>
    item.kind !== "record" || item.space === "data" || !attachments.has(item.record.key);
  return {
    ...source,
    request: { ...source.request, itemCount: source.request.itemCount - attachments.size },
    hashedRecords: [],
    async *readItems() {
      for await (const items of source.readItems()) yield items.filter(isKept);
    },
  };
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
    for await (const batch of readBatches(source, true, first)) {
      if (positions.delete(batch.position)) await send(batch.path, batch.body);
      if (positions.size === 0) break;
    }
  }
}
