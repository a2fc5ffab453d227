/** The command that raises the cluster version. */
import { toBytes } from "../store/bytes.ts";
import { readClusterVersion, versionKey } from "./clusterVersion.ts";
import type { Outcome } from "./handlerTypes.ts";
import type { Transaction } from "./transaction.ts";

/** @param command the new version, as decimal text */
export function raiseVersion(transaction: Transaction, command: string): Outcome {
  const version = readClusterVersion(transaction.store);
  if (Number(command) > version) transaction.put("system", versionKey, toBytes(command));
  return { kind: "applied", result: "" };
}
