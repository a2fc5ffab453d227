/**
 * The record of which services are private, and which keys only services may write. It is part of the replicated state, so
 * it holds at a member that runs other services, or other versions of them.
 *
 * Loaded code adds to the record. It removes a guard only by declaring a field with `guarded: false`, and a private service
 * stays private until its data are dropped. A version that does not find its rows (layout.ts) adds nothing, so the version
 * before it can still run.
 */

import type { Bytes, Interval } from "../../store/bytes.ts";
import { privateStateKey } from "../../store/privateKeys.ts";
import type { Store } from "../../store/store.ts";
import { isRestoring } from "../backup/progress.ts";
import { ownersVersion, readClusterVersion } from "../clusterVersion.ts";
import { createLookup } from "../etcd/rights.ts";
import { hasRows, listRelocations, mergeLayout, type Relocation } from "./layout.ts";
import { listServicesWithPrivateKeys } from "./ledger.ts";
import {
  decodeProtection,
  encodeProtection,
  protectionKey,
  type ServiceProtection,
  withoutRepeats,
} from "./protectionRecord.ts";
import { toServiceKeys } from "./rowKinds.ts";

export type DeclaredService = ServiceProtection & { readonly unguarded: readonly Interval[] };
/** What the loaded services declare, by their names. */
export type DeclaredProtection = ReadonlyMap<string, DeclaredService>;

export type Protection = {
  /** By name. A service is missing if no member of this release has ever run it, and it has no private keys. */
  readonly services: ReadonlyMap<string, ServiceProtection>;
  readonly guarded: readonly Interval[];
  /** The value to store under `protectionKey`; null if that is up to date. */
  readonly unrecorded: Bytes | null;
};

export const noProtection: Protection = { services: new Map(), guarded: [], unrecorded: null };

export type ProtectionOptions = {
  readonly protection?: DeclaredProtection | undefined;
  /** Keys that this member guards whether or not they are recorded. */
  readonly guarded?: readonly Interval[];
};

/** @returns a function that combines the newest record with the loaded code. It is cheap while neither changes. */
export function createProtectionReader({
  protection: declared = new Map(),
  guarded = [],
}: ProtectionOptions): (store: Store) => Protection {
  let last: { stored: Bytes | null; names: readonly string[]; protection: Protection } | undefined;
  /** The last result also depends on these, which can change without the record. */
  let verdicts = new Map<Relocation, boolean>();
  const noNames: readonly string[] = [];
  return (store) => {
    const lookup = createLookup(store, Number.POSITIVE_INFINITY);
    const stored = lookup(protectionKey);
    const found = listServicesWithPrivateKeys(store);
    const names = found.length > 0 && lookup(privateStateKey) !== null ? found : noNames;
    const isOutdated =
      verdicts.size > 0 && [...verdicts].some(([each, was]) => isBlocking(each, store) !== was);
    if (last?.stored === stored && last.names === names && !isOutdated) return last.protection;
    verdicts = new Map();
    const services = mergeProtection(stored, declared, names, (relocation) =>
      verdicts.getOrInsert(relocation, isBlocking(relocation, store)),
    );
    const value = encodeProtection(services);
    const protection = {
      services,
      guarded: withoutRepeats(
        [...services.values()].flatMap((each) => each.guarded).concat(guarded),
      ),
      unrecorded: value === (stored ?? "[]") ? null : value,
    };
    last = { stored, names, protection };
    return protection;
  };
}

/** An empty table may change its key. If it becomes private, it still has a history to erase. */
export function isBlocking({ state, from }: Relocation, store: Store, revision?: number): boolean {
  if (state === "due" || state === "moving") return true;
  return hasRows(store, from, revision) && (state === "stranded" || !predatesRecord(store));
}

/** Whether the state comes from a release that did not record its services. Their rows cannot be told from root's. */
function predatesRecord(store: Store): boolean {
  const lookup = createLookup(store, Number.POSITIVE_INFINITY);
  const isOldBackup = isRestoring(lookup) && lookup(protectionKey) === null;
  return isOldBackup || readClusterVersion(store) < ownersVersion;
}

/** @param namesWithPrivateKeys these services are private even if an earlier release has not recorded that */
export function mergeProtection(
  stored: Bytes | null,
  declared: DeclaredProtection,
  namesWithPrivateKeys: Iterable<string>,
  blocks: (relocation: Relocation) => boolean = () => false,
): Map<string, ServiceProtection> {
  const services = decodeProtection(stored);

  function add(name: string, added: ServiceProtection, unguarded: readonly Interval[]): void {
    const { isPrivate: wasPrivate = false, guarded = [], layout } = services.get(name) ?? {};
    const isPrivate = wasPrivate || added.isPrivate;
    const kept = isPrivate
      ? [...guarded, toServiceKeys(name)]
      : guarded.filter(({ from }) => !unguarded.some((keys) => keys.from === from));
    services.set(name, {
      isPrivate,
      guarded: withoutRepeats([...kept, ...added.guarded]),
      layout: added.layout === undefined ? layout : mergeLayout(layout, added.layout),
    });
  }

  for (const name of namesWithPrivateKeys) add(name, { isPrivate: true, guarded: [] }, []);
  for (const [name, added] of declared) {
    const relocations = added.layout ? listRelocations(services, name, added.layout) : [];
    if (!relocations.some(blocks)) add(name, added, added.unguarded);
  }
  return services;
}
