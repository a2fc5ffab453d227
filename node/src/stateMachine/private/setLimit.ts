/** The command with which root limits an owner's private keys. */
import { singleKey, toBytes } from "../../store/bytes.ts";
import type { Outcome } from "../handlerTypes.ts";
import { requireMemory } from "../quota.ts";
import type { Transaction } from "../transaction.ts";
import { limitKey, type OwnerUsage } from "./owners.ts";

export const privateLimitService = "private-limit";
export type LimitCommand = Pick<OwnerUsage, "owner" | "limit">;

/** A limit is most needed when the store is full, so limits may exceed the memory quota by this much. */
const excessBytesMax = 8 * 1_048_576;

/** @param command a `LimitCommand` as JSON, which the member has validated */
export function setLimit(transaction: Transaction, command: string): Outcome {
  const { owner, limit } = JSON.parse(command) as LimitCommand;
  transaction.rights.requireRoot();
  const key = limitKey(owner);
  if (limit === null) transaction.delete("system", singleKey(key));
  else {
    if (transaction.lookup(key) === null) requireMemory(transaction, excessBytesMax);
    transaction.put("system", key, toBytes(String(limit)));
  }
  return { kind: "applied", result: "" };
}
