/** The record of the drops that the chain has permitted for a tenant (drop.ts). */
import { type Bytes, prefixInterval, toBytes } from "../../store/bytes.ts";
import { visitKeys } from "../../store/keyspace.ts";
import type { Store } from "../../store/store.ts";
import { EtcdError } from "../etcd/errors.ts";
import type { Lookup } from "../etcd/rights.ts";
import { isTenant, type Tenant } from "./rowKinds.ts";

export const dropScopes = ["timers", "effects", "calls", "all"] as const;
export type DropScope = (typeof dropScopes)[number];

export type DropRecord = {
  /** The number of the last permit that was used. */
  readonly count: number;
  readonly unfinished: DropScope | null;
};

/** The number lets each permit be used only once. */
export function toPermitRole(tenant: Tenant, scope: DropScope, number: number): string {
  return `drop:${scope}:${tenant}:${number}`;
}

const dropPrefix = toBytes("drop/");

export function toDropKey(tenant: Tenant): Bytes {
  return toBytes(dropPrefix + tenant);
}

export function readDropRecord(lookup: Lookup, tenant: Tenant): DropRecord {
  const stored = lookup(toDropKey(tenant));
  return stored === null ? { count: 0, unfinished: null } : JSON.parse(stored);
}

/** Otherwise root could break a drop off, and so choose which rows remain. @throws EtcdError beingDropped */
export function requireNoDrop(lookup: Lookup, tenant: Tenant): void {
  if (readDropRecord(lookup, tenant).unfinished !== null)
    throw new EtcdError("beingDropped", `ask root to repeat the drop for ${tenant}`);
}

export function listUnfinishedDrops({ system }: Store): ReadonlyMap<string, DropScope> {
  const scopes = new Map<string, DropScope>();
  visitKeys(system, prefixInterval(dropPrefix), Number.POSITIVE_INFINITY, ({ key, value }) => {
    // It is not parsed, because every member runs this regularly, and a forged backup must not stop them.
    const scope = dropScopes.find((each) => value?.includes(`"unfinished":"${each}"`));
    const owner = key.slice(dropPrefix.length);
    if (scope !== undefined && isTenant(owner)) scopes.set(owner, scope);
    return true;
  });
  return scopes;
}
