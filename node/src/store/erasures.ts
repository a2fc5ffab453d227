/**
 * An owner of private keys can erase their history, and leave all other history alone. The log carries only a record of
 * that request. Readers obey the record at once, and each member drops the versions later (runtime/state/purger.ts).
 */
import { type Bytes, prefixInterval, toBytes } from "./bytes.ts";
import { changeAt, replaceAt } from "./changes.ts";
import { eraseNames, recordErasedDeletion } from "./compactedDeletions.ts";
import {
  forgetDeletion,
  forgetReplaced,
  gapBytes,
  isDeletion,
  type Keyspace,
  versionAt,
  visitKeys,
} from "./keyspace.ts";
import { isPrivateKey, parseKeyOwner } from "./privateKeys.ts";
import type { Steps } from "./steps.ts";
import type { Moment, Store } from "./store.ts";
import type { Version } from "./version.ts";

/** Stored as JSON. */
export type ErasureRecord = {
  /** The owner's versions that were replaced at or before this revision are erased. */
  readonly revision: number;
  /** Where a watch can start: at `revision`, or after it if its events have the names of deleted keys. */
  readonly watchFrom: number;
  /**
   * The responses that a service stored up to this revision of the internal keys still have to be erased. It is 0 if there
   * are none, and the record's own revision if omitted.
   */
  readonly responsesUpTo?: number;
};

/** `recordedAt` is the revision of the internal keys at which the record was last written. */
export type Erasure = Required<ErasureRecord> & { readonly recordedAt: number };
/** By owner: `apps/APP_ID` or `tables/SERVICE`. */
export type Erasures = ReadonlyMap<string, Erasure>;

const recordPrefix = toBytes("compaction/");
const noErasure: Erasure = { revision: 0, watchFrom: 0, responsesUpTo: 0, recordedAt: 0 };
/** Changes visited per step, which takes about 0.2 ms. */
const changesAtOnce = 500;

export function toErasureKey(owner: string): Bytes {
  return toBytes(recordPrefix + owner);
}

/** The last erasure by the owner of this key. Its revisions are 0 if there was none. */
export function findErasure(
  { system }: Pick<Store, "system">,
  moment: Pick<Moment, "system">,
  key: Bytes,
): Erasure {
  if (!isPrivateKey(key)) return noErasure;
  const record = versionAt(system, toErasureKey(parseKeyOwner(key)), moment.system);
  return record === null ? noErasure : parseRecord(record);
}

export function listErasures({ system }: Store, moment: Pick<Moment, "system">): Erasures {
  const erasures = new Map<string, Erasure>();
  visitKeys(system, prefixInterval(recordPrefix), moment.system, (record) => {
    erasures.set(record.key.slice(recordPrefix.length), parseRecord(record));
    return true;
  });
  return erasures;
}

function parseRecord({ value, modRevision }: Version): Erasure {
  return {
    responsesUpTo: modRevision,
    ...(JSON.parse(value ?? "") as ErasureRecord),
    recordedAt: modRevision,
  };
}

/** Whether the version of `key` that was replaced at this revision is erased. */
function isErased(erasures: Erasures, key: Bytes, replacedAt: number): boolean {
  return replacedAt <= (erasures.get(parseKeyOwner(key))?.revision ?? 0);
}

/**
 * Drops the erased versions, and the deletions that still name their keys. The erasures must be committed. Meanwhile the
 * keyspace may be written, but it must not be compacted, and no snapshot may read it.
 */
export function* dropErased(data: Keyspace, erasures: Erasures): Steps<void> {
  const { changes, purged, compactedDeletions } = data;
  for (const [owner, { revision, recordedAt }] of erasures) {
    eraseNames(compactedDeletions, owner, revision);
    purged.data = Math.max(purged.data, revision);
    purged.system = Math.max(purged.system, recordedAt);
  }
  // Going backwards, the first change of each key is the one that holds at the erasure's revision.
  const seenKeys = new Set<Bytes>();
  for (let position = changes.end - 1; position >= changes.begin; position -= 1) {
    if (position % changesAtOnce === 0) yield;
    const version = changeAt(changes, position);
    if (typeof version !== "object" || !isErased(erasures, version.key, version.modRevision))
      continue;
    if (isDeletion(version)) recordErasedDeletion(compactedDeletions, version);
    forgetReplaced(data, version);
    if (!seenKeys.has(version.key)) {
      seenKeys.add(version.key);
      if (!isDeletion(version)) continue;
      forgetDeletion(data, version);
    }
    replaceAt(changes, position, version.modRevision);
    data.bytes += gapBytes;
    data.historyBytes += gapBytes;
  }
}
