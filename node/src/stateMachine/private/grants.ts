/**
 * The record of every grant of the role `private` that the members have honoured.
 *
 * The chain lists only the present grants, and most RPC providers do not search old events. So the leader records each grant
 * that it sees, and a member honours a grant only if its own state has that record. A grant that is missing here has
 * therefore opened nothing, even if a host showed it to one follower for a moment. Records are never deleted.
 *
 * A cold start can roll this record back. So the leader first adds each grant to the membership contract, from revision 3 on.
 */
import { type Bytes, prefixInterval, singleKey, toBytes } from "../../store/bytes.ts";
import { visitKeys } from "../../store/keyspace.ts";
import { privateStateKey } from "../../store/privateKeys.ts";
import type { Moment, Store } from "../../store/store.ts";
import { finishedKey, type RestorePlan, readProgress } from "../backup/progress.ts";
import { ownersVersion, readClusterVersion } from "../clusterVersion.ts";
import { createLookup, type Lookup } from "../etcd/rights.ts";
import type { Outcome } from "../handlerTypes.ts";
import { requireMemory } from "../quota.ts";
import type { Transaction } from "../transaction.ts";

export const recordGrantsService = "private-grants";
/** Its value is a `RecordStart`. While it is absent, grants need no record. */
export const grantsStartKey = toBytes("privateGrants/start");
/** Exists once private state has come from another cluster. Backups include it, so it outlasts a recovery. */
export const importedKey = toBytes("privateGrants/imported");
/** Followed by `CONTRACT/APP_ID/COMPOSE_HASH`. The value is a `Sighting`. */
export const grantPrefix = toBytes("privateGrants/1/");

/** The cluster time, and the newest block that the leader had read. */
type Sighting = { readonly timeMs: number; readonly block: number };
/** `upgrade` is null if private state was never available without the record. */
type RecordStart = { readonly upgrade: Sighting | null };

export type GrantsCommand = {
  readonly contract: string;
  readonly block: number;
  /** As `appId/composeHash`. */
  readonly users: readonly string[];
};

export type GrantRecord = RecordStart & {
  /** False until the entry that starts the record. */
  readonly isKept: boolean;
  /** Whether private state came from another cluster's backup. The record then has the earlier cluster's grants only up to that backup. */
  readonly isRestored: boolean;
  readonly grants: readonly RecordedGrant[];
};

type RecordedGrant = Sighting & {
  readonly contract: string;
  readonly appId: string;
  readonly composeHash: string;
};

/** New code of an app may be what frees a full store, so records may exceed the memory quota by this much. */
const excessBytesMax = 16 * 1_048_576;

/** @param grantKey from `toGrantKey` */
export function isGrantHonoured(lookup: Lookup, grantKey: Bytes): boolean {
  return lookup(grantKey) !== null || lookup(grantsStartKey) === null;
}

/**
 * In an upgraded cluster, the first command also starts the record. It has all present grants, so no app is interrupted.
 *
 * @param command a `GrantsCommand` as JSON, which only the leader itself proposes
 */
export function recordGrants(transaction: Transaction, command: string): Outcome {
  const { contract, block, users } = JSON.parse(command) as GrantsCommand;
  const sighting: Sighting = { timeMs: transaction.position.timeMs, block };
  if (transaction.lookup(grantsStartKey) === null) putStart(transaction, { upgrade: sighting });
  else requireMemory(transaction, excessBytesMax);
  for (const key of users.map((user) => toGrantKey(contract, user))) {
    if (transaction.lookup(key) === null)
      transaction.put("system", key, toBytes(JSON.stringify(sighting)));
  }
  return { kind: "applied", result: "" };
}

/** Call this in the entry that raises the cluster to `ownersVersion`, before that enables private state. */
export function prepareGrantRecord(transaction: Transaction): void {
  if (transaction.lookup(privateStateKey) === null) putStart(transaction, { upgrade: null });
  // An earlier release restores any internal key that it does not know, so root may have planted this one.
  else transaction.delete("system", singleKey(grantsStartKey));
}

export function readGrantRecord(store: Store, moment: Moment): GrantRecord {
  const lookup = createLookup(store, moment.system);
  const start = readClusterVersion(store, moment) < ownersVersion ? null : lookup(grantsStartKey);
  const grants: RecordedGrant[] = [];
  visitKeys(store.system, prefixInterval(grantPrefix), moment.system, ({ key, value }) => {
    const [contract = "", appId = "", composeHash = ""] = key.slice(grantPrefix.length).split("/");
    const { timeMs, block } = JSON.parse(value ?? "") as Sighting;
    grants.push({ contract, appId, composeHash, timeMs, block });
    return true;
  });
  const restore = readProgress(lookup) ?? readProgress(lookup, finishedKey);
  return {
    isKept: start !== null,
    upgrade: start === null ? null : (JSON.parse(start) as RecordStart).upgrade,
    isRestored: lookup(importedKey) !== null || (restore !== null && importsPrivateState(restore)),
    grants,
  };
}

/** A recovery imports nothing, because the contract still lists the grants that came after its backup. */
export function importsPrivateState({ hasPrivateState, origin }: RestorePlan): boolean {
  return hasPrivateState === true && origin.recovery === undefined;
}

function putStart(transaction: Transaction, start: RecordStart): void {
  transaction.put("system", grantsStartKey, toBytes(JSON.stringify(start)));
}

export function toGrantKey(contract: string, user: string): Bytes {
  return toBytes(`${grantPrefix}${contract}/${user}`);
}
