/**
 * Turns the staged batches of a restore into keys of the store. Every member does this when it applies the entry that
 * has written `switchKey`. The leader also waits until then, because a large store takes longer than a request may.
 *
 * The result depends only on the replicated state, and no file is read. So a member that lacks the files gets the same
 * store, and fetches their values as it would fetch damaged ones. Logs are replayed, so this behaviour must not change.
 */
import { type Bytes, noBytes, singleKey, toBytes } from "../../store/bytes.ts";
import { deleteKeys, put, replay, versionAt } from "../../store/keyspace.ts";
import { isPrivateKey } from "../../store/privateKeys.ts";
import type { Steps } from "../../store/steps.ts";
import { currentMoment, type Store } from "../../store/store.ts";
import { StoredVersion, type ValueFile } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { attachmentKey } from "../etcd/leases.ts";
import { listBatches, readBatch, type StagedBatch, stagedKeys } from "./stagedBatches.ts";

/** The entry that writes this key also deletes it, once it is committed. */
export const switchKey = toBytes("restore/switch");

export type StagedValues = {
  /** The file need not exist. */
  open(batch: StagedBatch): ValueFile;
  /** Called when the store refers to all values of these batches. */
  adopt(batches: readonly StagedBatch[]): void;
};

/** Records inserted per step, which takes about 0.3 ms. */
const insertedAtOnce = 128;

/** @param revision of the internal keys */
export function isSwitchDue({ system }: Store, revision = system.revision): boolean {
  return versionAt(system, switchKey, revision) !== null;
}

/** Meanwhile the store can be read at any earlier moment. */
export function* switchToStaged(store: Store, values: StagedValues | undefined): Steps<void> {
  if (values === undefined) throw new Error("expected a store with files for a staged restore");
  const { data, system } = store;
  const before = currentMoment(store);
  const revision = before.system + 1;
  const batches = listBatches(store, before.system);
  const obsoleteKeys: Bytes[] = [];
  const privateRecords: Version[] = [];
  let [count, privateCount] = [0, 0];

  /** The private keys are staged before the others, but the store needs all keys in the order of their revisions. */
  function* replayPrivateUpTo(modRevision: number): Steps<void> {
    for (let next = privateRecords[privateCount]; next; next = privateRecords[privateCount]) {
      if (next.modRevision > modRevision) return;
      replay(data, renumber(next, before.data + 1));
      privateCount += 1;
      if (privateCount % insertedAtOnce === 0) yield;
    }
  }

  for (const batch of batches) {
    for (const [kind, record] of readBatch(batch, values.open)) {
      if (kind === "data" && isPrivateKey(record.key)) privateRecords.push(record);
      else if (kind === "data" || kind === "stored") {
        if (privateCount < privateRecords.length) yield* replayPrivateUpTo(record.modRevision);
        replay(data, renumber(record, before.data + 1));
      }
      if (kind === "system") put(system, { ...record, value: record.value ?? noBytes }, revision);
      // Otherwise the end of the lease would delete a later key of the same name.
      if (kind === "lost" && record.lease !== "")
        obsoleteKeys.push(attachmentKey(record.lease, record.key));
      count += 1;
      if (count % insertedAtOnce === 0) yield;
    }
  }
  yield* replayPrivateUpTo(Number.POSITIVE_INFINITY);
  for (const key of obsoleteKeys) yield void deleteKeys(system, singleKey(key), revision);
  for (const keys of [stagedKeys, singleKey(switchKey)]) deleteKeys(system, keys, revision);
  values.adopt(batches);
}

/** Revisions never go back, so a key whose revision this store has already used gets the first unused one. */
function renumber(record: Version, firstUnused: number): Version {
  if (record.modRevision >= firstUnused) return record;
  const renumbered = { ...record, modRevision: firstUnused };
  return record instanceof StoredVersion ? new StoredVersion(renumbered, record) : renumbered;
}
