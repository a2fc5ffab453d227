/** Chooses the keys that a move carries over, and copies them. */
import { errors } from "../../../node/src/commands/etcd/errors.ts";
import { services } from "../../../node/src/services/registry.ts";
import { reasonOf } from "../../lib/failure.ts";
import type { Etcd } from "../store/etcd.ts";
import type { Saved } from "../store/file.ts";
import { servicesPrefix } from "../store/leftOut.ts";
import { restoreKeys } from "../store/restore.ts";
import { readKeys } from "../store/save.ts";

export type Keys = {
  readonly carried: readonly Saved[];
  /** How many keys stay behind because they have a lease. */
  readonly leased: number;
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
  const carried: Saved[] = [];
  const left = new Set<string>();
  let leased = 0;
  for (const prefix of ["", servicesPrefix]) {
    for await (const saved of (await readKeys(etcd, prefix)).keys) {
      const [, service = ""] = prefix === "" ? [] : nameOf(saved).split("/");
      if (staying.has(service)) left.add(service);
      else if (saved.lease === undefined) carried.push(saved);
      else leased += 1;
    }
  }
  return { carried, leased, services: left };
}

/** The keys that `present` has with another value than `wanted`, or that `wanted` lacks. */
export function differing(present: readonly Saved[], wanted: readonly Saved[]): readonly Saved[] {
  const values = new Map(wanted.map(({ key, value }) => [key, value]));
  return present.filter(({ key, value }) => values.get(key) !== value);
}

/**
 * Makes the store equal to `wanted`. Only a refusal shows which tables of the user's own services are guarded, so each
 * table is written by itself.
 *
 * @param present the store's keys
 * @returns the guarded tables, which are left as they are
 */
export async function copyKeys(
  etcd: Etcd,
  wanted: readonly Saved[],
  present: readonly Saved[],
): Promise<readonly string[]> {
  const wantedKeys = new Set(wanted.map(({ key }) => key));
  const toPut = Map.groupBy(differing(wanted, present), tableOf);
  const toDelete = Map.groupBy(
    present.filter(({ key }) => !wantedKeys.has(key)),
    tableOf,
  );
  const guarded: string[] = [];
  for (const table of new Set([...toPut.keys(), ...toDelete.keys()])) {
    try {
      await deleteKeys(etcd, toDelete.get(table) ?? []);
      await restoreKeys(etcd, toPut.get(table) ?? [], "overwrite");
    } catch (error) {
      if (table === "" || !reasonOf(error).includes(errors.guardedKey[0])) throw error;
      guarded.push(table);
    }
  }
  return guarded;
}

export function nameOf({ key }: Pick<Saved, "key">): string {
  return Buffer.from(key, "base64").toString();
}

/** Such as `dstack-cluster/desks/bookings`; "" for the keys of clients. */
function tableOf(saved: Saved): string {
  const name = nameOf(saved);
  return name.startsWith(servicesPrefix) ? name.split("/", 3).join("/") : "";
}

async function deleteKeys({ ask }: Etcd, keys: readonly Saved[]): Promise<void> {
  for (let at = 0; at < keys.length; at += operationsMax) {
    const some = keys.slice(at, at + operationsMax);
    await ask("kv/txn", { success: some.map(({ key }) => ({ request_delete_range: { key } })) });
  }
}
