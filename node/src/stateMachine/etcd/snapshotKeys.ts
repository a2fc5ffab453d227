/**
 * The internal keys in the file of `etcdctl snapshot save`. That file is not encrypted, so it has only what root can
 * also read through etcd's API: leases, roles, and users without their passwords.
 */
import { type Bytes, noBytes, toBytes } from "../../store/bytes.ts";
import { recordsAt } from "../../store/snapshot.ts";
import type { Steps } from "../../store/steps.ts";
import type { Moment, Store } from "../../store/store.ts";
import type { Version } from "../../store/version.ts";
import { leaseRecordKey } from "./leases.ts";
import {
  createLookup,
  type ExternalAuth,
  encodeRecord,
  isEnabled,
  rolePrefix,
  type User,
  userPrefix,
  withExternalAuth,
} from "./rights.ts";

/** Exists only in the file, with the value `on` or `off`. Files of earlier releases have no internal keys at all. */
export const permissionsKey = toBytes("snapshot/permissions");
/** Replaces the hash of a password. */
const withheldPassword = "withheld";

const copiedPrefixes = [leaseRecordKey(noBytes), rolePrefix];

export function* listSnapshotKeys(
  store: Store,
  moment: Moment,
  externalAuth: ExternalAuth,
): Steps<readonly Version[]> {
  const records: Version[] = [];
  for (const record of recordsAt(store.system, moment.system)) {
    if (record === null) yield;
    else if (record.key.startsWith(userPrefix)) records.push(withholdPassword(record));
    else if (copiedPrefixes.some((prefix) => record.key.startsWith(prefix)))
      records.push(createInternalRecord(record.key, record.value ?? noBytes));
  }
  const lookup = withExternalAuth(createLookup(store, moment.system), externalAuth);
  records.push(createInternalRecord(permissionsKey, toBytes(isEnabled(lookup) ? "on" : "off")));
  return records;
}

function withholdPassword({ key, value }: Version): Version {
  const { password, roles } = JSON.parse(value ?? "") as User;
  return createInternalRecord(key, encodeRecord({ password: password && withheldPassword, roles }));
}

/** A restore uses only the key and the value of an internal key. */
export function createInternalRecord(key: Bytes, value: Bytes): Version {
  return {
    key,
    value,
    createRevision: 1,
    modRevision: 1,
    version: 1,
    lease: noBytes,
    salt: noBytes,
    previous: null,
  };
}
