/** Checks the staged batches of a restore as a whole: their order, and the state hash that the old members signed. */
import type { RestoreProgress } from "../../stateMachine/backup/progress.ts";
import {
  type RecordKind,
  readBatch,
  type StagedBatch,
} from "../../stateMachine/backup/stagedBatches.ts";
import type { StagedValues } from "../../stateMachine/backup/switchToStaged.ts";
import { internalPrefix } from "../../stateMachine/etcd/visibleKeys.ts";
import { type Bytes, noBytes } from "../../store/bytes.ts";
import { memorySize } from "../../store/keyspace.ts";
import { isPrivateRecord } from "../../store/privateKeys.ts";
import { createKeyListHasher, hashPrivateRecord } from "../../store/stateHash.ts";
import type { Sha256 } from "../../store/stateTree.ts";
import type { Steps } from "../../store/steps.ts";
import { StoredVersion } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { hashValue } from "../../store/writes.ts";

export type CheckBatchesOptions = Pick<StagedValues, "open"> & {
  readonly progress: RestoreProgress;
  /** The revision of the clients' keys in this cluster. */
  readonly usedRevision: number;
  readonly sha256: Sha256;
};

type Totals = { renumbered: number; lostCount: number; memoryBytes: number };
export type CheckedBatches = Readonly<Totals> | { readonly problem: string };

/** Records hashed per step, which takes about 0.2 ms. */
const hashedAtOnce = 32;

export function* checkBatches(
  batches: readonly StagedBatch[],
  { progress, usedRevision, sha256, open }: CheckBatchesOptions,
): Steps<CheckedBatches> {
  const hasher = createKeyListHasher(sha256);
  const totals: Totals = { renumbered: 0, lostCount: 0, memoryBytes: 0 };
  let [count, lastRevision, lastPrivateRevision, isInOrder] = [0, 0, 0, true];

  function add(kind: RecordKind, record: Version): void {
    const space = kind === "system" || kind === "withheld" ? "system" : "data";
    const isPrivate = isPrivateRecord(space, record.key);
    if (isPrivate) hasher.addPrivate(hashPrivateRecord(record, sha256));
    else hasher.add(space, record, findValueHash(kind, record, sha256));
    if (kind === "lost") totals.lostCount += 1;
    else if (kind !== "withheld") totals.memoryBytes += memorySize(record);
    if (kind !== "data" && kind !== "stored") return;
    if (isPrivate) {
      // The switch expects them before all other keys of clients.
      isInOrder &&= lastRevision === 0 && record.modRevision >= lastPrivateRevision;
      lastPrivateRevision = record.modRevision;
      return;
    }
    isInOrder &&= record.modRevision >= lastRevision;
    lastRevision = record.modRevision;
    if (lastRevision <= usedRevision && !record.key.startsWith(internalPrefix))
      totals.renumbered += 1;
  }

  for (const batch of batches) {
    for (const [kind, record] of readBatch(batch, open)) {
      add(kind, record);
      count += 1;
      if (count % hashedAtOnce === 0) yield;
    }
  }
  if (!isInOrder) return { problem: "its keys are not in order" };
  const signed = progress.staged?.signed ?? null;
  const moment = { data: progress.revision, compacted: signed?.compacted ?? 0 };
  const stateHash = Buffer.from(yield* hasher.hashInSteps(moment), "latin1").toString("hex");
  if (signed !== null && signed.stateHash !== `0x${stateHash}`)
    return { problem: "its keys are not those that the members signed" };
  return hasher.hasDuplicates() ? { problem: "it has a key twice" } : totals;
}

function findValueHash(kind: RecordKind, record: Version, sha256: Sha256): Bytes {
  if (record instanceof StoredVersion) return record.valueHash;
  const value = record.value ?? noBytes;
  return kind === "lost" || kind === "withheld"
    ? value
    : hashValue({ salt: record.salt, value }, sha256);
}
