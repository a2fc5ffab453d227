/**
 * Chooses the keys that a move carries over, and copies them. The clients' values may not fit into memory, so they are
 * compared by their hashes, and read once more for the copy.
 */
import { createHash, type Hash, hash } from "node:crypto";
import { services } from "../../../node/src/services/registry.ts";
import { errors } from "../../../node/src/stateMachine/etcd/errors.ts";
import { reasonOf } from "../../lib/failure.ts";
import type { Etcd } from "../store/etcd.ts";
import type { Saved, SavedKeys } from "../store/file.ts";
import { servicesPrefix } from "../store/leftOut.ts";
import { restoreKeys } from "../store/restore.ts";
import { readKeys } from "../store/save.ts";

/** The values of services are kept, as they are in the nodes' memory too. */
type Listed = Omit<Saved, "value"> & { readonly valueHash: string; readonly value: string | null };

export type Keys = {
  readonly carried: readonly Listed[];
  /** Has taken the carried keys and their values. */
  readonly hash: Hash;
  /** These stay behind. */
  readonly leased: readonly Listed[];
  /** The store's revision when the reading began. */
  readonly revision: string;
  /** The built-in services whose data stay behind. */
  readonly services: ReadonlySet<string>;
};

/** A cluster that was moved to has this key. */
export const recordKey = `${servicesPrefix}move`;

/** The data of the other built-in services depend on the old contract, its members or its app's keys. */
const carriedServices = ["counter", "flags"];
const staying = new Set([
  ...services.map(({ name }) => name).filter((name) => !carriedServices.includes(name)),
  // Nonces belong to signatures that name the old contract.
  "nonces",
  "move",
]);
/** etcd's limit for a transaction. */
const operationsMax = 128;

export async function readCarried(etcd: Etcd): Promise<Keys> {
  const carried: Listed[] = [];
  const ofAll = createHash("sha256");
  const left = new Set<string>();
  const leased: Listed[] = [];
  let revision = "";
  for (const prefix of ["", servicesPrefix]) {
    const read = await readKeys(etcd, prefix);
    revision ||= read.revision;
    for await (const saved of read.keys) {
      const [, service = ""] = prefix === "" ? [] : nameOf(saved).split("/");
      const { key, value, lease } = saved;
      const valueHash = hash("sha256", value, "base64");
      const listed = { ...saved, valueHash, value: prefix === "" ? null : value };
      if (staying.has(service)) left.add(service);
      else if (lease !== undefined) leased.push(listed);
      else {
        carried.push(listed);
        ofAll.update(`${key} ${value}\n`);
      }
    }
  }
  return { carried, hash: ofAll, leased, revision, services: left };
}

/** @throws Error if the store has compacted that revision */
export function readCarriedAt(etcd: Etcd, revision: string): Promise<Keys> {
  return readCarried(atRevision(etcd, revision));
}

function atRevision(etcd: Etcd, revision: string): Etcd {
  return { ...etcd, ask: (path, body) => etcd.ask(path, { ...body, revision }) };
}

/** The target's keys that a copy concerns: those without a lease, and those whose name it needs. */
export function concerned(present: Keys, wanted: Keys): readonly Listed[] {
  const needed = new Set(wanted.carried.map(({ key }) => key));
  return [...present.carried, ...present.leased.filter(({ key }) => needed.has(key))];
}

/** What a copy does to the keys that the target has, by their names. */
export type Losses = { readonly deleted: readonly string[]; readonly replaced: readonly string[] };

/** @param guarded tables that are left as they are */
export function lossesOf(
  present: readonly Listed[],
  wanted: readonly Listed[],
  guarded: readonly string[] = [],
): Losses {
  const needed = new Set(wanted.map(({ key }) => key));
  const lost = differing(present, wanted).filter((each) => !guarded.includes(tableOf(each)));
  return {
    deleted: lost.filter(({ key }) => !needed.has(key)).map(nameOf),
    replaced: lost.filter(({ key }) => needed.has(key)).map(nameOf),
  };
}

/** The names of the keys that were added, changed or deleted. */
export function changedKeys(
  { carried: before }: Keys,
  { carried: after }: Keys,
): readonly string[] {
  return [...new Set([...differing(after, before), ...differing(before, after)].map(nameOf))];
}

export function isClientKey(saved: Listed): boolean {
  return tableOf(saved) === "";
}

/** The keys that `present` has with a lease or another value than `wanted`, or that `wanted` lacks. */
function differing(present: readonly Listed[], wanted: readonly Listed[]): readonly Listed[] {
  const values = new Map(wanted.map(({ key, valueHash }) => [key, valueHash]));
  return present.filter(
    ({ key, valueHash, lease }) => lease !== undefined || values.get(key) !== valueHash,
  );
}

/**
 * Makes the store equal to the source. Only a refusal shows which tables of the user's own services are guarded, so each
 * table is written by itself.
 *
 * @param source the old store, and the keys that were read from it
 * @param present the store's keys
 * @returns the guarded tables, which are left as they are
 */
export async function copyKeys(
  etcd: Etcd,
  source: { readonly etcd: Etcd; readonly keys: Keys },
  present: readonly Listed[],
): Promise<readonly string[]> {
  const { carried: wanted, revision } = source.keys;
  const old = atRevision(source.etcd, revision);
  const wantedKeys = new Set(wanted.map(({ key }) => key));
  const lasting = present.filter(({ lease }) => lease === undefined);
  const toPut = Map.groupBy(differing(wanted, lasting), tableOf);
  // A leased key goes even if it has the right value: otherwise it would end with its lease.
  const toDelete = Map.groupBy(
    present.filter(({ key, lease }) => lease !== undefined || !wantedKeys.has(key)),
    tableOf,
  );
  const guarded: string[] = [];
  for (const table of new Set([...toPut.keys(), ...toDelete.keys()])) {
    try {
      await deleteKeys(etcd, toDelete.get(table) ?? []);
      await restoreKeys(etcd, withValues(toPut.get(table) ?? [], old), "overwrite");
    } catch (error) {
      if (table === "" || !reasonOf(error).includes(errors.guardedKey[0])) throw error;
      guarded.push(table);
    }
  }
  return guarded;
}

function withValues(keys: readonly Listed[], old: Etcd): SavedKeys & { readonly length: number } {
  return {
    length: keys.length,
    async *[Symbol.asyncIterator]() {
      const unread = new Set<string>();
      for (const { key, value } of keys) {
        if (value === null) unread.add(key);
        else yield { key, value };
      }
      if (unread.size === 0) return;
      for await (const saved of (await readKeys(old, "")).keys) {
        if (unread.has(saved.key)) yield saved;
      }
    },
  };
}

export function nameOf({ key }: Pick<Saved, "key">): string {
  return Buffer.from(key, "base64").toString();
}

/** Such as `dstack-cluster/desks/bookings`; "" for the keys of clients. */
function tableOf(saved: Listed): string {
  const name = nameOf(saved);
  return name.startsWith(servicesPrefix) ? name.split("/", 3).join("/") : "";
}

async function deleteKeys({ ask }: Etcd, keys: readonly Listed[]): Promise<void> {
  for (let at = 0; at < keys.length; at += operationsMax) {
    const some = keys.slice(at, at + operationsMax);
    await ask("kv/txn", { success: some.map(({ key }) => ({ request_delete_range: { key } })) });
  }
}
