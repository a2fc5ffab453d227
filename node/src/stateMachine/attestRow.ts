/**
 * Puts a statement about a key's value into the log, so that a receipt can prove it (contracts/src/ProvableRows.sol).
 *
 * A proof from the state's tree shows which positions near the key are taken, so whoever chooses a key can test guessed
 * names with it. A receipt has only hashes of other entries, whose values are salted.
 */
import { type Bytes, isWithin, noBytes, singleKey, toBytes } from "../store/bytes.ts";
import { encodeLatin1 } from "../store/codec.ts";
import { isPrivateKey } from "../store/privateKeys.ts";
import type { Sha256 } from "../store/stateTree.ts";
import type { Outcome } from "./handlerTypes.ts";
import { toRowKeys } from "./owners/layout.ts";
import type { Transaction } from "./transaction.ts";

export const attestRowService = "@attest-row";

/**
 * Only members request this, for provable rows. The entry's first write is a put of the internal key `attested/`, followed by
 * SHA-256(SHA-256(key) ‖ value). The result is the value, or empty if the key does not exist.
 */
export function attestRow(transaction: Transaction, key: string, sha256: Sha256): Outcome {
  if (isPrivateKey(key as Bytes)) return { kind: "refused", reason: "private keys have no proofs" };
  const value = transaction.get("data", key as Bytes)?.value ?? null;
  if (value === null) return { kind: "applied", result: "" };
  // The member that asks may run a version whose table root can still write, or has written.
  const isRecorded = transaction.protection.services
    .values()
    .some(({ layout }) => layout?.keys.some(([, each]) => isWithin(key as Bytes, toRowKeys(each))));
  if (!isRecorded)
    return { kind: "refused", reason: "the leader has not accepted this table: `doctor` says why" };
  const hash = (bytes: string) => sha256(encodeLatin1(bytes));
  const statement = toBytes(`attested/${hash(hash(key) + value)}`);
  transaction.putBeyondQuota("system", statement, noBytes);
  transaction.deleteBeyondLimit("system", singleKey(statement));
  return { kind: "applied", result: value };
}
