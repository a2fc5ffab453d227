/**
 * Restores saved keys. A key that has the saved value already is skipped, so an interrupted restore can simply be
 * repeated.
 */

import { UnansweredError } from "../../node/client/errors.ts";
import { hasCondition } from "../clusterAccess/conditions.ts";
import type { Etcd } from "./etcd.ts";
import type { SavedKey, SavedKeys } from "./file.ts";

/** etcd's limits are 128 operations and 1.5 MiB. */
const opsMax = 128;
const bytesMax = 1_024 * 1_024;
/** Maximum number of member failures that are tolerated while one batch is written. */
const failuresMax = 5;

type StoredValue = { readonly value?: string; readonly mod_revision: string };
type Txn = {
  readonly succeeded?: boolean;
  readonly responses?: readonly {
    readonly response_range?: { readonly kvs?: readonly StoredValue[] };
  }[];
};

/** How to treat keys that already exist with a different value. */
export type ConflictPolicy = "refuse" | "keep" | "overwrite";

export type RestoreResult = {
  readonly put: number;
  /** The number of keys that already had the saved value. */
  readonly there: number;
  /** Keys that had a different value, and were left unchanged. */
  readonly kept: readonly string[];
};

/** The restore was refused or interrupted. The message says how much was done. */
export class RestoreError extends Error {
  override readonly name = "RestoreError";
}

/**
 * @throws RestoreError before anything is written, if keys have different values and the policy is "refuse"; or if the
 * restore is interrupted
 */
export async function restoreKeys(
  etcd: Etcd,
  saved: SavedKeys & { readonly length: number },
  onConflict: ConflictPolicy,
): Promise<RestoreResult> {
  if (onConflict === "refuse") await refuseConflicts(etcd, saved);
  const kept: string[] = [];
  let put = 0;
  let processedCount = 0;
  try {
    for await (const batch of toBatches(saved)) {
      const result = await putBatch(etcd, batch, onConflict);
      put += result.put;
      kept.push(...result.kept);
      processedCount += batch.length;
    }
  } catch (error) {
    const isFull = hasCondition(error, "noSpace");
    const quotaHint = isFull ? "raise the quota that the nodes' logs name, and " : "";
    const resumeHint = `${quotaHint}run the command again to continue`;
    const progress = `${processedCount} of ${saved.length} keys are done: ${resumeHint}`;
    throw new RestoreError(`${(error as Error).message}; ${progress}`, { cause: error });
  }
  return { put, there: processedCount - put - kept.length, kept };
}

async function refuseConflicts(etcd: Etcd, saved: SavedKeys): Promise<void> {
  const conflicts: string[] = [];
  for await (const batch of toBatches(saved)) {
    const currentValues = await readCurrentValues(etcd, batch);
    conflicts.push(
      ...batch
        .filter((savedKey, index) => isConflict(savedKey, currentValues[index]))
        .map(formatKey),
    );
  }
  if (conflicts.length === 0) return;
  const examples = conflicts.slice(0, 3).join(", ");
  throw new RestoreError(
    `${conflicts.length} of the keys have different values, for example ${examples}: nothing was put; --keep leaves them and puts the rest, --overwrite replaces them`,
  );
}

/**
 * Writes the batch in one transaction, which succeeds only if no key has changed since it was read. If a member fails
 * meanwhile, the keys are read again to see whether they were written. If the first transaction arrives late, the
 * comparisons let only one of the two transactions succeed.
 */
async function putBatch(
  etcd: Etcd,
  batch: readonly SavedKey[],
  onConflict: ConflictPolicy,
): Promise<Omit<RestoreResult, "there">> {
  let failures = 0;
  /** Number of keys in the last transaction whose outcome is unknown. */
  let unconfirmed = 0;
  for (;;) {
    const currentValues = await readCurrentValues(etcd, batch);
    const conflicts = batch
      .filter((savedKey, index) => isConflict(savedKey, currentValues[index]))
      .map(formatKey);
    if (conflicts.length > 0 && onConflict === "refuse")
      throw new Error(`${conflicts[0]} was put meanwhile`);
    const toWrite = batch.flatMap(({ key, value }, index) =>
      currentValues[index] === undefined ||
      (onConflict === "overwrite" && (currentValues[index].value ?? "") !== value)
        ? [{ key, value, mod_revision: currentValues[index]?.mod_revision ?? "0" }]
        : [],
    );
    const kept = onConflict === "keep" ? conflicts : [];
    if (toWrite.length === 0) return { put: unconfirmed, kept };
    try {
      const { succeeded } = (await etcd.request("kv/txn", {
        compare: toWrite.map(({ key, mod_revision }) => ({ key, target: "MOD", mod_revision })),
        success: toWrite.map(({ key, value }) => ({ request_put: { key, value } })),
      })) as Txn;
      if (succeeded === true) return { put: toWrite.length, kept };
    } catch (error) {
      failures += 1;
      const mayHaveRun = error instanceof UnansweredError && error.outcome === "indefinite";
      if (!mayHaveRun || failures > failuresMax) throw error;
      unconfirmed = toWrite.length;
    }
  }
}

/** The present value of each key; undefined: the key does not exist. */
async function readCurrentValues(
  { request }: Etcd,
  batch: readonly SavedKey[],
): Promise<readonly (StoredValue | undefined)[]> {
  const success = batch.map(({ key }) => ({ request_range: { key } }));
  const { responses = [] } = (await request("kv/txn", { success })) as Txn;
  return batch.map((_, index) => responses[index]?.response_range?.kvs?.[0]);
}

function isConflict({ value }: SavedKey, current: StoredValue | undefined): boolean {
  return current !== undefined && (current.value ?? "") !== value;
}

export function formatKey({ key }: Pick<SavedKey, "key">): string {
  return JSON.stringify(Buffer.from(key, "base64").toString());
}

async function* toBatches(saved: SavedKeys): AsyncGenerator<readonly SavedKey[]> {
  let batch: SavedKey[] = [];
  let bytes = 0;
  for await (const savedKey of saved) {
    // Base64 is a third longer than the bytes. The comparison repeats the key.
    const size = savedKey.key.length * 2 + savedKey.value.length;
    if (batch.length === opsMax || (batch.length > 0 && bytes + size > bytesMax)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(savedKey);
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}
