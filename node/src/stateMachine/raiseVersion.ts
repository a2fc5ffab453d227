/** The command that raises the cluster version, and adds the records that the state still lacks. */
import { toBytes } from "../store/bytes.ts";
import { privateStateKey } from "../store/privateKeys.ts";
import {
  ownersVersion,
  readClusterVersion,
  renewalsVersion,
  versionKey,
} from "./clusterVersion.ts";
import { readCheckpoint, updateCheckpoint } from "./etcd/leaseCheckpoints.ts";
import type { Outcome } from "./handlerTypes.ts";
import { widenLargeShares } from "./owners/setShare.ts";
import { canEnablePrivateState } from "./private/enable.ts";
import { prepareGrantRecord } from "./private/grants.ts";
import { recordProtection, type Transaction } from "./transaction.ts";

/** @param command the new version, as decimal text */
export function raiseVersion(transaction: Transaction, command: string): Outcome {
  const version = readClusterVersion(transaction.store);
  if (version < renewalsVersion && readCheckpoint(transaction.lookup) !== null)
    updateCheckpoint(transaction);
  if (Number(command) > version) transaction.put("system", versionKey, toBytes(command));
  if (version < ownersVersion && Number(command) >= ownersVersion) prepareGrantRecord(transaction);
  if (canEnablePrivateState(transaction.store))
    transaction.put("system", privateStateKey, toBytes("1"));
  if (version < ownersVersion && Number(command) >= ownersVersion)
    widenLargeShares(transaction, transaction.quota);
  recordProtection(transaction);
  return { kind: "applied", result: "" };
}
