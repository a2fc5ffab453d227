/** Checks a put of etcd's API against the share of the key's owner. */
import { type Bytes, noBytes } from "../../store/bytes.ts";
import { locationBytes, memorySize, versionAt, versionBytes } from "../../store/keyspace.ts";
import type { Store } from "../../store/store.ts";
import type { Lookup } from "../etcd/rights.ts";
import { requireNoDrop } from "./dropRecord.ts";
import { findOwner, isTenant } from "./rowKinds.ts";
import { requireRoom, type StoreWithQuota } from "./shares.ts";

type Put = { readonly key: Bytes; readonly value: Bytes; readonly lease: Bytes | undefined };

/** @throws EtcdError noSpace, beingDropped */
export function requireRoomForPut(
  context: StoreWithQuota & { readonly lookup: Lookup },
  put: Put,
): void {
  const owner = findOwner("data", put, context.lookup);
  if (isTenant(owner)) requireNoDrop(context.lookup, owner);
  requireRoom(context, owner, () => measureGrowth(context.store, put));
}

function measureGrowth({ data }: Store, { key, value, lease = noBytes }: Put): number {
  const previous = versionAt(data, key, Number.POSITIVE_INFINITY);
  const valueBytes = data.values?.accepts(key, value) === true ? locationBytes : value.length;
  // An internal key attaches the key to its lease.
  const rowCount = lease !== "" && (previous?.lease ?? "") === "" ? 2 : 1;
  const bytes = rowCount * (versionBytes + key.length) + valueBytes;
  return bytes - (previous === null ? 0 : memorySize(previous));
}
