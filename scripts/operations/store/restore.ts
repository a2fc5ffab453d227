/**
 * Restores saved keys. A key that has the saved value already is skipped, so an interrupted restore can simply be
 * repeated.
 */
import { UnknownOutcomeError } from "../../target/failover.ts";
import type { Etcd } from "./etcd.ts";
import type { SavedKey, SavedKeys } from "./file.ts";

/** etcd's limits are 128 operations and 1.5 MiB. */
const opsMax = 128;
const bytesMax = 1_024 * 1_024;
/** How many members may fail while one batch is put. */
const failuresMax = 5;

type StoredValue = { readonly value?: string; readonly mod_revision: string };
type Txn = {
  readonly succeeded?: boolean;
  readonly responses?: readonly {
    readonly response_range?: { readonly kvs?: readonly StoredValue[] };
  }[];
};

/** How to treat keys that hold other values. */
export type ConflictPolicy = "refuse" | "keep" | "overwrite";

export type RestoreResult = {
  readonly put: number;
  readonly there: number;
  /** Keys that hold other values, and were left as they are. */
  readonly kept: readonly string[];
};

/** The restore was refused or interrupted. The message says how much was done. */
export class RestoreError extends Error {
  override readonly name = "RestoreError";
}

/**
 * @throws RestoreError if keys hold other values and the policy is "refuse", before any is put; or if it is interrupted
 */
export async function restoreKeys(
  etcd: Etcd,
  saved: SavedKeys & { readonly length: number },
  others: ConflictPolicy,
): Promise<RestoreResult> {
  if (others === "refuse") await refuseConflicts(etcd, saved);
  const kept: string[] = [];
  let put = 0;
  let done = 0;
  try {
    for await (const batch of toBatches(saved)) {
      const result = await putBatch(etcd, batch, others);
      put += result.put;
      kept.push(...result.kept);
      done += batch.length;
    }
  } catch (error) {
    const isFull = (error as Error).message.includes("database space exceeded");
    const first = isFull ? "raise the quota that the nodes' logs name, and " : "";
    const rest = `${first}the same command again goes on from there`;
    const progress = `${done} of ${saved.length} keys are done: ${rest}`;
    throw new RestoreError(`${(error as Error).message}; ${progress}`, { cause: error });
  }
  return { put, there: done - put - kept.length, kept };
}

async function refuseConflicts(etcd: Etcd, saved: SavedKeys): Promise<void> {
  const others: string[] = [];
  for await (const batch of toBatches(saved)) {
    const found = await readCurrentValues(etcd, batch);
    others.push(...batch.filter((each, at) => isConflict(each, found[at])).map(formatKey));
  }
  if (others.length === 0) return;
  const some = others.slice(0, 3).join(", ");
  throw new RestoreError(
    `${others.length} of the keys hold other values, as ${some}: nothing was put; --keep leaves them and puts the rest, --overwrite replaces them`,
  );
}

/**
 * Puts all keys if each is still as it was seen, or else none. If a member fails meanwhile, the keys are read again to
 * see whether they were put. Should its transaction arrive late, the comparisons let only one of the two succeed.
 */
async function putBatch(
  etcd: Etcd,
  batch: readonly SavedKey[],
  others: ConflictPolicy,
): Promise<Omit<RestoreResult, "there">> {
  let failures = 0;
  /** Number of keys in the last transaction whose outcome is unknown. */
  let unconfirmed = 0;
  for (;;) {
    const found = await readCurrentValues(etcd, batch);
    const other = batch.filter((each, at) => isConflict(each, found[at])).map(formatKey);
    if (other.length > 0 && others === "refuse") throw new Error(`${other[0]} was put meanwhile`);
    const due = batch.flatMap(({ key, value }, at) =>
      found[at] === undefined || (others === "overwrite" && (found[at].value ?? "") !== value)
        ? [{ key, value, mod_revision: found[at]?.mod_revision ?? "0" }]
        : [],
    );
    const kept = others === "keep" ? other : [];
    if (due.length === 0) return { put: unconfirmed, kept };
    try {
      const { succeeded } = (await etcd.ask("kv/txn", {
        compare: due.map(({ key, mod_revision }) => ({ key, target: "MOD", mod_revision })),
        success: due.map(({ key, value }) => ({ request_put: { key, value } })),
      })) as Txn;
      if (succeeded === true) return { put: due.length, kept };
    } catch (error) {
      failures += 1;
      if (!(error instanceof UnknownOutcomeError) || failures > failuresMax) throw error;
      unconfirmed = due.length;
    }
  }
}

/** The present value of each key; undefined: the key does not exist. */
async function readCurrentValues(
  { ask }: Etcd,
  batch: readonly SavedKey[],
): Promise<readonly (StoredValue | undefined)[]> {
  const success = batch.map(({ key }) => ({ request_range: { key } }));
  const { responses = [] } = (await ask("kv/txn", { success })) as Txn;
  return batch.map((_, at) => responses[at]?.response_range?.kvs?.[0]);
}

function isConflict({ value }: SavedKey, found: StoredValue | undefined): boolean {
  return found !== undefined && (found.value ?? "") !== value;
}

export function formatKey({ key }: Pick<SavedKey, "key">): string {
  return JSON.stringify(Buffer.from(key, "base64").toString());
}

async function* toBatches(saved: SavedKeys): AsyncGenerator<readonly SavedKey[]> {
  let batch: SavedKey[] = [];
  let bytes = 0;
  for await (const each of saved) {
    // Base64 is a third longer than the bytes. The comparison repeats the key.
    const size = each.key.length * 2 + each.value.length;
    if (batch.length === opsMax || (batch.length > 0 && bytes + size > bytesMax)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(each);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}
