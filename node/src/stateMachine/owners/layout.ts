/**
 * A service's layout is the part of the record of protection (protection.ts) that remembers its other versions: where each
 * table and value has its rows, and every field that a schema has declared. A version that differs from the layout can
 * then refuse a call, instead of seeing an empty table or dropping a field.
 */
import {
  type Bytes,
  type Interval,
  prefixInterval,
  singleKey,
  toBytes,
} from "../../store/bytes.ts";
import { visitKeys } from "../../store/keyspace.ts";
import { privatePrefix } from "../../store/privateKeys.ts";
import type { Store } from "../../store/store.ts";
import { servicesPrefix } from "./rowKinds.ts";

export type Layout = {
  /** The key of each value, and the prefix of each table, by name. */
  readonly keys: readonly (readonly [name: string, key: Bytes])[];
  /** The paths of each schema's fields (framework/declaredFields.ts). */
  readonly paths: readonly (readonly [schemaId: string, paths: readonly string[]])[];
  /** The tables and values whose rows are being moved to their private keys. */
  readonly moving: readonly string[];
  /** Set by the restore of a backup that no member has signed, until a version that finds its rows has led. */
  readonly isUnsigned?: true | undefined;
  /** The tables and values that must have no rows when they are first recorded. Only a declared layout has this. */
  readonly startsEmpty?: readonly string[];
};

/** A table or value whose rows are not where the loaded version expects them. */
export type Relocation = {
  readonly name: string;
  readonly from: Bytes;
  readonly to: Bytes;
  /**
   * `due`: it has become private, and its move has not begun. `stranded`: nothing will move the rows. `foreign`: no version
   * of the service has written them, so root may have.
   */
  readonly state: "due" | "moving" | "stranded" | "foreign";
};

type Recorded = {
  readonly isPrivate: boolean;
  readonly guarded: readonly Interval[];
  readonly layout?: Layout | undefined;
};

/** Compares a service's record with its loaded version. Filter the result with `isBlocking` (protection.ts). */
export function listRelocations(
  records: ReadonlyMap<string, Recorded>,
  service: string,
  declared: Layout,
): readonly Relocation[] {
  const recorded = records.get(service);
  const moved = listMoved(recorded, declared);
  // An earlier release has run the service, and has not recorded its tables.
  if (recorded !== undefined && recorded.layout === undefined) return moved;
  // A table may be shared with the service that guards it.
  const isKnown = (key: Bytes) =>
    recorded?.layout?.keys.some(([, known]) => known === key) ||
    records.values().some(({ guarded }) => guarded.some(({ from }) => from === key));
  const foreign = declared.keys
    .filter(([name, key]) => declared.startsEmpty?.includes(name) && !isKnown(key))
    .map(([name, key]): Relocation => ({ name, from: key, to: key, state: "foreign" }));
  return moved[0]?.state === "moving" ? moved : [...moved, ...foreign];
}

function listMoved(recorded: Recorded | undefined, declared: Layout): readonly Relocation[] {
  // Under a release without layouts, a private service may have left rows behind. They must not come back.
  if (recorded === undefined || (recorded.layout === undefined && recorded.isPrivate)) return [];
  const { layout } = recorded;
  const moving = layout?.keys.filter(([name]) => layout.moving.includes(name)) ?? [];
  if (moving.length > 0)
    return moving.map(([name, to]) => ({ name, from: toPublicKey(to), to, state: "moving" }));
  const keys = new Map(layout?.keys);
  // Otherwise root may have put rows at the public key of a table that was always private.
  const isTrusted = layout !== undefined && layout.isUnsigned !== true;
  return declared.keys.flatMap(([name, to]) => {
    const from = keys.get(name) ?? (layout === undefined ? toPublicKey(to) : to);
    const state = isTrusted && from === toPublicKey(to) ? "due" : "stranded";
    return from === to ? [] : { name, from, to, state };
  });
}

export function hasRows({ data }: Store, key: Bytes, revision = Number.POSITIVE_INFINITY): boolean {
  let isFound = false;
  visitKeys(data, toRowKeys(key), revision, () => {
    isFound = true;
    return false;
  });
  return isFound;
}

export function toRowKeys(key: Bytes): Interval {
  return key.endsWith("/") ? prefixInterval(key) : singleKey(key);
}

const privateTablesPrefix = `${privatePrefix}tables/`;

/** The key that a private table or value would have without that option. Any other key is returned as it is. */
export function toPublicKey(key: Bytes): Bytes {
  if (!key.startsWith(privateTablesPrefix)) return key;
  return toBytes(servicesPrefix + key.slice(privateTablesPrefix.length));
}

export function mergeLayout(recorded: Layout | undefined, declared: Layout): Layout {
  const paths = new Map(recorded?.paths);
  for (const [id, added] of declared.paths)
    paths.set(id, [...new Set([...(paths.get(id) ?? []), ...added])]);
  const keys = new Map([...(recorded?.keys ?? []), ...declared.keys]);
  return { keys: [...keys], paths: [...paths], moving: [] };
}

/** @throws TypeError for a forged record of another shape */
export function decodeLayout({ keys, paths, moving, isUnsigned }: Layout): Layout {
  return {
    keys: keys.map(([name, key]) => [String(name), toBytes(String(key))]),
    paths: paths.map(([id, each]) => [String(id), each.map(String)]),
    moving: moving.map(String),
    isUnsigned,
  };
}
