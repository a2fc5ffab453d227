/**
 * How much memory each owner's rows take, in the newest state. The totals are derived from the rows and never stored, so
 * they are right after a rollback, after a snapshot, and for the rows that any release has stored.
 *
 * Ordinary keys cost nothing here: `clients` has whatever the other owners do not.
 */

import { isWithin, noBytes, prefixInterval, toBytes } from "../../store/bytes.ts";
import { memorySize, visitKeys } from "../../store/keyspace.ts";
import { followKeys } from "../../store/meters.ts";
import { memoryUsage, type Store } from "../../store/store.ts";
import type { Version } from "../../store/version.ts";
import type { SpaceName } from "../../store/writes.ts";
import { createLookup, type Lookup } from "../etcd/rights.ts";
import { type Claim, listClaims, protectionKey } from "./protectionRecord.ts";
import {
  findOwner,
  findRowKind,
  findServiceName,
  isTenant,
  type Owner,
  type Row,
  type RowGroup,
  servicesPrefix,
} from "./rowKinds.ts";

type Total = { rowCount: number; bytes: number };
type Account = Total & { readonly groups: Partial<Record<RowGroup, Total>> };

type Ledger = {
  /** The owners that have rows, without `clients`. */
  readonly accounts: Map<Owner, Account>;
  readonly total: Total;
  /** The list is replaced whenever it changes. */
  servicesWithPrivateKeys: readonly string[];
  readonly claims: readonly Claim[];
  /** Set when the record from which the claims are derived has changed. */
  areClaimsStale: boolean;
  /** Each ends the following of one keyspace. */
  readonly stops: (() => void)[];
};

const newest = Number.POSITIVE_INFINITY;
const emptyAccount: Account = { rowCount: 0, bytes: 0, groups: {} };
const ledgers = new WeakMap<Store["system"], Ledger>();

export function readAccount(store: Store, owner: Owner): Readonly<Account> {
  const { accounts, total } = openLedger(store);
  if (owner !== "clients") {
    const account = accounts.get(owner) ?? emptyAccount;
    const indexBytes = measureIndexes(store, (each) => each === owner);
    return indexBytes === 0 ? account : { ...account, bytes: account.bytes + indexBytes };
  }
  const otherBytes = total.bytes + measureIndexes(store, (each) => each !== owner);
  return {
    rowCount: store.data.keyCount + store.system.keyCount - total.rowCount,
    bytes: memoryUsage(store).liveBytes - otherBytes,
    groups: {},
  };
}

/** A table's indexes count for the owner of its rows. */
export function measureIndexes(store: Store, isCounted: (owner: Owner) => boolean): number {
  let sum = 0;
  for (const { keyPrefix, bytes } of store.tableIndexes)
    if (isCounted(findChargedOwner(store, "data", { key: keyPrefix, value: null }))) sum += bytes;
  return sum;
}

/** Like `findOwner`, but it also knows the tables that services have claimed. */
export function findChargedOwner(store: Store, space: SpaceName, row: Row): Owner {
  return resolveOwner(openLedger(store), createLookup(store, newest), space, row);
}

function resolveOwner({ claims }: Ledger, lookup: Lookup, space: SpaceName, row: Row): Owner {
  const owner = findOwner(space, row, lookup);
  if (owner !== "clients" || space === "system") return owner;
  return claims.find(({ keys }) => isWithin(row.key, keys))?.tenant ?? owner;
}

export function listOwnersWithRows(store: Store): readonly Owner[] {
  return [...openLedger(store).accounts.keys()];
}

export function measureTenants(store: Store): number {
  const tenants = listOwnersWithRows(store).filter(isTenant);
  return tenants.reduce((sum, tenant) => sum + readAccount(store, tenant).bytes, 0);
}

/** Returns the same array for as long as its content stays the same. */
export function listServicesWithPrivateKeys(store: Store): readonly string[] {
  return openLedger(store).servicesWithPrivateKeys;
}

/** It visits the store's rows only at the first call, and when the claims have changed. */
function openLedger(store: Store): Ledger {
  const known = ledgers.get(store.system);
  if (known?.areClaimsStale === false) return known;
  const claims = listClaims(createLookup(store, newest)(protectionKey));
  if (known !== undefined && JSON.stringify(claims) === JSON.stringify(known.claims)) {
    known.areClaimsStale = false;
    return known;
  }
  for (const stop of known?.stops ?? []) stop();
  ledgers.delete(store.system);
  return createLedger(store, claims);
}

function createLedger(store: Store, claims: readonly Claim[]): Ledger {
  const ledger: Ledger = {
    accounts: new Map(),
    total: { rowCount: 0, bytes: 0 },
    servicesWithPrivateKeys: [],
    claims,
    areClaimsStale: false,
    stops: [],
  };
  const lookup = createLookup(store, newest);

  function onChange(space: SpaceName, row: Version, sign: number): void {
    const kind = findRowKind(space, row.key);
    const [owner, group] = [resolveOwner(ledger, lookup, space, row), kind?.group ?? "other"];
    book(ledger, owner, group, row, sign);
    ledger.areClaimsStale ||= row.key === protectionKey;
    // In the first visit, each child finds its parent by itself.
    if (kind?.children === undefined || !ledgers.has(store.system)) return;
    for (const prefix of kind.children(row.key.slice(kind.prefix.length))) {
      visitKeys(store.system, prefixInterval(toBytes(prefix)), newest, (child) => {
        const ownerOfOrphan = findOwner("system", child, () => null);
        book(ledger, ownerOfOrphan, group, child, -sign);
        book(ledger, owner, group, child, sign);
        return true;
      });
    }
  }

  const allKeys = { from: noBytes, to: null };
  const dataKeys = claims.length === 0 ? prefixInterval(servicesPrefix) : allKeys;
  ledger.stops.push(
    followKeys(store.data, dataKeys, (row, sign) => onChange("data", row, sign)),
    followKeys(store.system, allKeys, (row, sign) => onChange("system", row, sign)),
  );
  ledgers.set(store.system, ledger);
  return ledger;
}

function book(ledger: Ledger, owner: Owner, group: RowGroup, row: Version, sign: number): void {
  if (owner === "clients") return;
  const account = ledger.accounts.get(owner) ?? { rowCount: 0, bytes: 0, groups: {} };
  const part = account.groups[group] ?? { rowCount: 0, bytes: 0 };
  const wasEmpty = part.rowCount === 0;
  for (const total of [ledger.total, account, part]) {
    total.rowCount += sign;
    total.bytes += sign * memorySize(row);
  }
  account.groups[group] = part;
  if (account.rowCount === 0 && account.bytes === 0) ledger.accounts.delete(owner);
  else ledger.accounts.set(owner, account);
  if (group !== "privateKeys" || (!wasEmpty && part.rowCount > 0)) return;
  const name = findServiceName(owner);
  if (name === null) return;
  const others = ledger.servicesWithPrivateKeys.filter((each) => each !== name);
  ledger.servicesWithPrivateKeys = wasEmpty ? [...others, name] : others;
}
