/** What the commands do with the sealed private state of a backup. */
import { createHash } from "node:crypto";
import {
  type BackupSummary,
  needsStandby,
  type SealedSummary,
} from "../../node/src/runtime/backup/format.ts";
import { endedLease } from "../../node/src/stateMachine/etcd/leases.ts";
import type { OwnerUsage } from "../../node/src/stateMachine/private/owners.ts";
import { toBytes } from "../../node/src/store/bytes.ts";
import { saltBytes } from "../../node/src/store/writes.ts";
import { formatSize } from "../lib/progress.ts";
import type { Etcd } from "../store/etcd.ts";
import type { Item, RestoreSource } from "./source.ts";

/** For `backup` and `backup --check`. */
export function describePrivateState(
  sealed: SealedSummary | undefined,
  canRecover?: boolean | null,
): readonly string[] {
  if (sealed === undefined) return [];
  const { keys, memoryBytes, recipients, signer } = sealed;
  const [, ...others] = recipients;
  const content = `Its private state (${keys} ${keys === 1 ? "key" : "keys"}, ${formatSize(memoryBytes)}) is sealed, so that only enclaves can open it.`;
  if (others.length === 0) {
    if (!needsStandby({ canRecover })) return [content];
    return [
      content,
      "WARNING: only a cluster under the same contract can restore the private state. If most machines are lost, you need a new contract, and the private state is lost. Name a standby cluster in PRIVATE_BACKUP_RECIPIENTS now: see docs/operate/migrate.md#name-a-standby.",
    ];
  }
  return [
    content,
    `Under a new contract, it can be restored by the cluster whose recipient is ${others.join(" or ")}. Deploy that cluster with PRIVATE_BACKUP_SIGNERS=${signer}`,
  ];
}

export function describeMissingEndorsement(
  summary: Pick<BackupSummary, "isEndorsed" | "canRecover">,
): readonly string[] {
  if (summary.isEndorsed === true || needsStandby(summary)) return [];
  return [
    "WARNING: a recovery cannot use this backup, because the member lacked the key that endorses it. Finish the rotation of keys as `dstack-cluster doctor` describes, and take another backup.",
  ];
}

/** For `move`, which must notice every write to the old cluster. @throws Error if the cluster has private keys */
export async function requireNoPrivateState(etcd: Pick<Etcd, "call">): Promise<void> {
  const report = await etcd.call("/@cluster/private", { method: "GET", body: {} });
  const { owners = [] } = report as { readonly owners?: readonly OwnerUsage[] };
  const names = owners.filter(({ keys }) => keys > 0).map(({ owner }) => owner);
  if (names.length === 0) return;
  throw new Error(
    `the old cluster has private state (${names.join(", ")}), whose late writes \`move\` cannot see: stop its clients, and use \`backup\` and \`restore\` as in docs/operate/migrate.md#name-a-standby`,
  );
}

/**
 * Leaves out the sealed records. The rest does not have the signed hash, so the command checks that hash itself.
 * @throws DamageError
 */
export async function withoutPrivateState(source: RestoreSource): Promise<RestoreSource> {
  const { sealed, sealedLeases = [], checkStateHash, request, ...rest } = source;
  if (sealed === undefined) return source;
  await checkStateHash?.();
  // Otherwise a holder could renew its lease although its lock is gone. The leader deletes their ordinary keys.
  const endedLeases = sealedLeases.map((record): Item => {
    const salt = toBytes("\0".repeat(saltBytes));
    return { kind: "record", space: "system", record: { ...record, salt, value: endedLease } };
  });
  return {
    ...rest,
    // A restore of the whole file must not resume this one, nor the other way round.
    ticket: createHash("sha256").update(`${source.ticket} without private state`).digest("hex"),
    signed: null,
    request: {
      ...request,
      itemCount: request.itemCount - sealed.records + endedLeases.length,
      memoryBytes: Math.max(0, request.memoryBytes - sealed.memoryBytes),
    },
    notes: [
      ...source.notes,
      "The private state is left out: the private keys and leases of apps, and the private tables, timers and effects of services that have such tables.",
    ],
    async *readItems() {
      yield endedLeases;
      for await (const items of source.readItems())
        yield items.filter(({ kind }) => kind !== "sealed");
    },
  };
}
