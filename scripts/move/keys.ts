/**
 * Chooses the keys that a move carries over, and copies them. The clients' values may not fit into memory, so they are
 * compared by their hashes, and read again for the copy.
 */
import { createHash, type Hash, hash } from "node:crypto";
import { services } from "../../node/src/services/registry.ts";
import { hasCondition } from "../clusterAccess/conditions.ts";
import type { Etcd } from "../store/etcd.ts";
import type { SavedKey, SavedKeys } from "../store/file.ts";
import { servicesPrefix } from "../store/leftOut.ts";
import { restoreKeys } from "../store/restore.ts";
import { readKeys } from "../store/save.ts";

/**
 * `value` is null for clients' keys. The values of services are kept in memory here, because the nodes also hold them
 * in memory.
 */
type ListedKey = Omit<SavedKey, "value"> & {
  readonly valueHash: string;
  readonly value: string | null;
};

export type KeyInventory = {
  readonly carried: readonly ListedKey[];
  /** The running hash of the carried keys and their values. */
  readonly hash: Hash;
  /** Keys with a lease, which are not copied. */
  readonly leased: readonly ListedKey[];
  /** The store's revision when the reading began. */
  readonly revision: string;
  /** The built-in services whose data stay behind. */
  readonly services: ReadonlySet<string>;
};

/** This key marks a cluster that has been the target of a move. */
export const recordKey = `${servicesPrefix}move`;

/** The data of the other built-in services depend on the old contract, its members or its app's keys. */
const carriedServices = ["counter", "flags"];
const skippedServices = new Set([
  ...services.map(({ name }) => name).filter((name) => !carriedServices.includes(name)),
  // Nonces belong to signatures that name the old contract.
  "nonces",
  // These keys describe the old cluster's own origin.
  "move",
  "restored",
]);
/** etcd's limit for a transaction. */
const operationsMax = 128;

export async function readCarried(etcd: Etcd): Promise<KeyInventory> {
  const carried: ListedKey[] = [];
  const totalHash = createHash("sha256");
  const servicesLeftBehind = new Set<string>();
  const leased: ListedKey[] = [];
  let revision = "";
  for (const prefix of ["", servicesPrefix]) {
    const listing = await readKeys(etcd, prefix);
    revision ||= listing.revision;
    for await (const saved of listing.keys) {
      const [, service = ""] = prefix === "" ? [] : decodeKey(saved).split("/");
      const { key, value, lease } = saved;
      const valueHash = hash("sha256", value, "base64");
      const listed = { ...saved, valueHash, value: prefix === "" ? null : value };
      if (skippedServices.has(service)) servicesLeftBehind.add(service);
      else if (lease !== undefined) leased.push(listed);
      else {
        carried.push(listed);
        totalHash.update(`${key} ${value}\n`);
      }
    }
  }
  return { carried, hash: totalHash, leased, revision, services: servicesLeftBehind };
}

/** @throws Error if the store has compacted that revision */
export function readCarriedAt(etcd: Etcd, revision: string): Promise<KeyInventory> {
  return readCarried(atRevision(etcd, revision));
}

function atRevision(etcd: Etcd, revision: string): Etcd {
  return { ...etcd, request: (path, body) => etcd.request(path, { ...body, revision }) };
}

/**
 * The target's keys that a copy affects: all keys without a lease, and the leased keys that the copy will overwrite.
 */
export function findAffectedKeys(
  present: KeyInventory,
  wanted: KeyInventory,
): readonly ListedKey[] {
  const wantedKeys = new Set(wanted.carried.map(({ key }) => key));
  return [...present.carried, ...present.leased.filter(({ key }) => wantedKeys.has(key))];
}

/** The names of the target's keys that a copy deletes or replaces. */
export type Losses = { readonly deleted: readonly string[]; readonly replaced: readonly string[] };

export function findLosses(present: readonly ListedKey[], wanted: readonly ListedKey[]): Losses {
  const wantedKeys = new Set(wanted.map(({ key }) => key));
  const lostKeys = findDiffering(present, wanted);
  return {
    deleted: lostKeys.filter(({ key }) => !wantedKeys.has(key)).map(decodeKey),
    replaced: lostKeys.filter(({ key }) => wantedKeys.has(key)).map(decodeKey),
  };
}

/** The names of the keys that were added, changed or deleted. */
export function changedKeys(
  { carried: before }: KeyInventory,
  { carried: after }: KeyInventory,
): readonly string[] {
  return [
    ...new Set([...findDiffering(after, before), ...findDiffering(before, after)].map(decodeKey)),
  ];
}

export function isClientKey(saved: ListedKey): boolean {
  return findTable(saved) === "";
}

/** The keys of `present` that have a lease, have a different value in `wanted`, or are missing from `wanted`. */
function findDiffering(
  present: readonly ListedKey[],
  wanted: readonly ListedKey[],
): readonly ListedKey[] {
  const values = new Map(wanted.map(({ key, valueHash }) => [key, valueHash]));
  return present.filter(
    ({ key, valueHash, lease }) => lease !== undefined || values.get(key) !== valueHash,
  );
}

/**
 * Makes the target store equal to the source. The only way to find out that a table of a user-defined service is
 * guarded is a refused write, so each table is written separately, before the clients' keys.
 *
 * @param source the old store, and the keys that were read from it
 * @param present the target store's keys
 * @returns the guarded table at which the copy stopped; null if it is complete
 */
export async function copyKeys(
  etcd: Etcd,
  source: { readonly etcd: Etcd; readonly keys: KeyInventory },
  present: readonly ListedKey[],
): Promise<string | null> {
  const { carried: wanted, revision } = source.keys;
  const oldStore = atRevision(source.etcd, revision);
  const wantedKeys = new Set(wanted.map(({ key }) => key));
  const unleased = present.filter(({ lease }) => lease === undefined);
  const toPut = Map.groupBy(findDiffering(wanted, unleased), findTable);
  // A leased key is deleted even if it has the right value: otherwise it would expire with its lease.
  const toDelete = Map.groupBy(
    present.filter(({ key, lease }) => lease !== undefined || !wantedKeys.has(key)),
    findTable,
  );
  for (const table of [...new Set([...toPut.keys(), ...toDelete.keys()])].sort().reverse()) {
    try {
      await deleteKeys(etcd, toDelete.get(table) ?? []);
      await restoreKeys(etcd, withValues(toPut.get(table) ?? [], oldStore), "overwrite");
    } catch (error) {
      if (table === "" || !hasCondition(error, "guardedKey")) throw error;
      return table;
    }
  }
  return null;
}

function withValues(
  keys: readonly ListedKey[],
  oldStore: Etcd,
): SavedKeys & { readonly length: number } {
  return {
    length: keys.length,
    async *[Symbol.asyncIterator]() {
      const unread = new Set<string>();
      for (const { key, value } of keys) {
        if (value === null) unread.add(key);
        else yield { key, value };
      }
      if (unread.size === 0) return;
      for await (const saved of (await readKeys(oldStore, "")).keys) {
        if (unread.has(saved.key)) yield saved;
      }
    },
  };
}

export function decodeKey({ key }: Pick<SavedKey, "key">): string {
  return Buffer.from(key, "base64").toString();
}

/** Returns the key's table, such as `dstack-cluster/desks/bookings`, or "" for a client's key. */
function findTable(saved: ListedKey): string {
  const name = decodeKey(saved);
  return name.startsWith(servicesPrefix) ? name.split("/", 3).join("/") : "";
}

async function deleteKeys({ request }: Etcd, keys: readonly ListedKey[]): Promise<void> {
  for (let offset = 0; offset < keys.length; offset += operationsMax) {
    const batch = keys.slice(offset, offset + operationsMax);
    await request("kv/txn", {
      success: batch.map(({ key }) => ({ request_delete_range: { key } })),
    });
  }
}
