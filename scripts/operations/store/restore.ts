/**
 * Restores saved keys. A key that has the saved value already is skipped, so a restore that broke off can simply be
 * repeated.
 */
import { UnknownOutcomeError } from "../../target/failover.ts";
import type { Etcd } from "./etcd.ts";
import type { Saved, SavedKeys } from "./file.ts";

/** etcd's limits are 128 operations and 1.5 MiB. */
const opsMax = 128;
const bytesMax = 1_024 * 1_024;
/** How many members may fail while one lot is put. */
const failuresMax = 5;

type Found = { readonly value?: string; readonly mod_revision: string };
type Txn = {
  readonly succeeded?: boolean;
  readonly responses?: readonly { readonly response_range?: { readonly kvs?: readonly Found[] } }[];
};

/** How to treat keys that hold other values. */
export type Others = "refuse" | "keep" | "overwrite";

export type Restored = {
  readonly put: number;
  readonly there: number;
  /** Keys that hold other values, and were left as they are. */
  readonly kept: readonly string[];
};

/** The restore was refused or broke off. The message says how much was done. */
export class RestoreError extends Error {
  override readonly name = "RestoreError";
}

/** @throws RestoreError if keys hold other values that are to be refused, before any is put; or if it broke off */
export async function restoreKeys(
  etcd: Etcd,
  saved: SavedKeys & { readonly length: number },
  others: Others,
): Promise<Restored> {
  if (others === "refuse") await refuseOthers(etcd, saved);
  const kept: string[] = [];
  let put = 0;
  let done = 0;
  try {
    for await (const lot of lotsOf(saved)) {
      const came = await putLot(etcd, lot, others);
      put += came.put;
      kept.push(...came.kept);
      done += lot.length;
    }
  } catch (error) {
    const isFull = (error as Error).message.includes("database space exceeded");
    const first = isFull ? "raise the quota that the nodes' logs name, and " : "";
    const rest = `${first}the same command again goes on from there`;
    const far = `${done} of ${saved.length} keys are done: ${rest}`;
    throw new RestoreError(`${(error as Error).message}; ${far}`, { cause: error });
  }
  return { put, there: done - put - kept.length, kept };
}

async function refuseOthers(etcd: Etcd, saved: SavedKeys): Promise<void> {
  const others: string[] = [];
  for await (const lot of lotsOf(saved)) {
    const found = await look(etcd, lot);
    others.push(...lot.filter((each, at) => isOther(each, found[at])).map(nameOf));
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
async function putLot(
  etcd: Etcd,
  lot: readonly Saved[],
  others: Others,
): Promise<Omit<Restored, "there">> {
  let failures = 0;
  /** Number of keys in the last transaction whose outcome is unknown. */
  let unconfirmed = 0;
  for (;;) {
    const found = await look(etcd, lot);
    const other = lot.filter((each, at) => isOther(each, found[at])).map(nameOf);
    if (other.length > 0 && others === "refuse") throw new Error(`${other[0]} was put meanwhile`);
    const due = lot.flatMap(({ key, value }, at) =>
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
async function look({ ask }: Etcd, lot: readonly Saved[]): Promise<readonly (Found | undefined)[]> {
  const success = lot.map(({ key }) => ({ request_range: { key } }));
  const { responses = [] } = (await ask("kv/txn", { success })) as Txn;
  return lot.map((_, at) => responses[at]?.response_range?.kvs?.[0]);
}

function isOther({ value }: Saved, found: Found | undefined): boolean {
  return found !== undefined && (found.value ?? "") !== value;
}

export function nameOf({ key }: Pick<Saved, "key">): string {
  return JSON.stringify(Buffer.from(key, "base64").toString());
}

async function* lotsOf(saved: SavedKeys): AsyncGenerator<readonly Saved[]> {
  let lot: Saved[] = [];
  let bytes = 0;
  for await (const each of saved) {
    // Base64 is a third longer than the bytes. The guard has the key once more.
    const size = each.key.length * 2 + each.value.length;
    if (lot.length === opsMax || (lot.length > 0 && bytes + size > bytesMax)) {
      yield lot;
      lot = [];
      bytes = 0;
    }
    lot.push(each);
    bytes += size;
  }
  if (lot.length > 0) yield lot;
}
