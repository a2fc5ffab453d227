/** Writes a batch of a backup's records. This file decides which internal keys come along into a new cluster. */
import type { Bytes } from "../../store/bytes.ts";
import { encodeLatin1, reader, readNumber } from "../../store/codec.ts";
import { isPrivateRecord, privateStateKey } from "../../store/privateKeys.ts";
import { readRecord } from "../../store/snapshot.ts";
import type { Steps } from "../../store/steps.ts";
import { spaces } from "../../store/writes.ts";
import { authRecordKey, userPrefix } from "../etcd/rights.ts";
import { internalPrefix } from "../etcd/visibleKeys.ts";
import { osRegistersPrefix } from "../osRegisters.ts";
import { grantPrefix, grantsStartKey } from "../private/grants.ts";
import type { Transaction } from "../transaction.ts";
import type { RestoreProgress } from "./progress.ts";

/** Internal keys that describe the old members, their log or their backups, and not the data. */
const skippedPrefixes = [
  ...["clusterVersion", "memberFormats", "compaction", "alarm/", "backup/", "restore/"],
  "anchorBudgets",
  // The receipt of an entry that puts such a key proves a row (attestRow.ts).
  "attested/",
  privateStateKey,
  grantsStartKey,
  // The holder of a backup must not be able to make tokens.
  "auth/secret",
  "auth/used/",
  // Without these, every lease gets its full TTL, in which its holder can find the new cluster.
  ...["lease/checkpoint", "lease/renewed/"],
];
/** Records written per step, which takes about 0.3 ms. */
const writtenAtOnce = 50;

/** @returns how many keys were renumbered, not counting those of services; null if the bytes are not records */
export function* writeRecords(
  transaction: Transaction,
  records: string,
  progress: RestoreProgress,
): Steps<number | null> {
  // Copied, because other code uses the shared buffer between two steps.
  const input = reader(encodeLatin1(records).slice());
  let [renumbered, pausedOffset] = [0, 0];
  for (let count = 1; input.offset < input.bytes.length; count += 1) {
    const space = spaces[readNumber(input, 1)];
    const { key, value, lease, createRevision, modRevision, version } = readRecord(input);
    if (input.failed || space === undefined || key === "" || value === null) return null;
    if (isPrivateRecord(space, key) && !progress.hasPrivateState) return null;
    if (space === "system") {
      if (isRestored(key, progress)) transaction.put("system", key, value);
    } else {
      const isValid = createRevision > 0 && createRevision <= modRevision && version > 0;
      if (!isValid || modRevision > progress.revision || ![0, 8].includes(lease.length))
        return null;
      transaction.restore(key, value, lease, { createRevision, modRevision, version });
      const isRenumbered = transaction.store.data.revision !== modRevision;
      if (isRenumbered && !key.startsWith(internalPrefix)) renumbered += 1;
    }
    if (count % writtenAtOnce !== 0 && input.offset - pausedOffset < 65_536) continue;
    pausedOffset = input.offset;
    yield transaction.store.data.values?.drained() ?? undefined;
  }
  return renumbered;
}

export function isRestored(
  key: Bytes,
  { origin, keptUsers, hasPrivateState }: RestoreProgress,
): boolean {
  // Root could write the registers of a forged OS into a backup that no members have signed.
  if (key.startsWith(osRegistersPrefix)) return hasPrivateState === true;
  if (skippedPrefixes.some((prefix) => key.startsWith(prefix))) return false;
  // Only a backup with private state is signed by its members, and only then do its grants matter.
  if (key.startsWith(grantPrefix)) return hasPrivateState === true;
  // Under another contract, each service has another wallet, whose nonces begin at 0.
  if (key.startsWith("service/nonce/")) return origin.isSameContract;
  // A transaction for the old chain would never be mined. Those for other chains end in the chain's id.
  if (/^service\/sent\/[^/]+\/\d+$/.test(key)) return origin.isSameChain;
  return !(keptUsers ?? []).some((name) => key === authRecordKey(userPrefix, name));
}
