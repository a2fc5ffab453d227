/** Turns on the protection of private keys, once every member supports it. */
import { visitKeys } from "../../store/keyspace.ts";
import { privateKeys, privateStateKey } from "../../store/privateKeys.ts";
import type { Store } from "../../store/store.ts";
import { privateStateVersion, readClusterVersion } from "../clusterVersion.ts";
import { createLookup } from "../etcd/rights.ts";

const newest = Number.POSITIVE_INFINITY;

/** Keys that an earlier release has stored under the private prefix stay ordinary keys, so they must be deleted first. */
export function canEnablePrivateState(store: Store): boolean {
  if (createLookup(store, newest)(privateStateKey) !== null) return false;
  if (readClusterVersion(store) < privateStateVersion) return false;
  let isEmpty = true;
  visitKeys(store.data, privateKeys, newest, () => {
    isEmpty = false;
    return false;
  });
  return isEmpty;
}
