/**
 * Reads logs and snapshots of version 0.1. Their entries contain requests, which every member executes when they are
 * committed.
 *
 * The resulting keys have no revision and no history, so they are the same whichever snapshot a member started from.
 * After the first entry in the current format, no entry is applied this way any more.
 */

import { term } from "../consensus/state/ids.ts";
import { noBytes, toBytes } from "../store/bytes.ts";
import { encodeLatin1, isFullyRead, reader, readNumber, readText } from "../store/codec.ts";
import {
  firstRevision,
  removeBaseVersion,
  setBaseVersion,
  versionAt,
  visitKeys,
} from "../store/keyspace.ts";
import { countWithin } from "../store/sortedRuns.ts";
import type { Sha256 } from "../store/stateTree.ts";
import { finish } from "../store/steps.ts";
import { emptyStore, type Store } from "../store/store.ts";
import type { Version } from "../store/version.ts";
import { type SpaceName, saltBytes } from "../store/writes.ts";
import { allRights } from "./etcd/rights.ts";
import { executeRequest } from "./executeRequest.ts";
import { forgetOutcomes, rememberOutcome } from "./idempotency.ts";
import { counterKey } from "./legacyCounter.ts";
import type { Outcome } from "./outcome.ts";
import { noProtection } from "./owners/protection.ts";
import { decodeRequest } from "./request.ts";
import { type EntryPosition, noLeaseTimers, type Transaction } from "./transaction.ts";

/** An idempotency key was remembered for this many entries. */
export const windowEntries = 100_000;
/** The same on every member. It need not be secret, as the log showed the values to everybody. */
const noSalt = toBytes("\0".repeat(saltBytes));

/** Called for each key that changed. */
export type OnChange = (space: SpaceName, version: Version) => void;

/** @returns the outcome; null when the payload is not a command, in which case it has no effect */
export function applyLegacyEntry(
  store: Store,
  payload: Uint8Array,
  {
    place: position,
    onChange,
    sha256,
  }: { readonly place: EntryPosition; readonly onChange: OnChange; readonly sha256: Sha256 },
): Outcome | null {
  const transaction = createLegacyTransaction(store, position, onChange);
  const request = decodeRequest(payload);
  const outcome =
    request === null ? null : finish(executeRequest(transaction, request, { sha256 }));
  forgetOutcomes(transaction, position.index - windowEntries + 1);
  return outcome;
}

/** A counter's state, with its idempotency keys, oldest first. */
export type LegacyState = {
  readonly count: number;
  readonly keys: readonly {
    readonly key: string;
    readonly index: number;
    /** Such as "counter 5". */
    readonly command: string;
    readonly outcome: Outcome;
  }[];
};

/**
 * Reads a snapshot of layout 1: the number of applications (1), each with its name, version (4) and state; the number
 * of entries for which keys are remembered (6); the number of keys (4), oldest first, each with the key, its entry's
 * index (6), the command's text and the outcome. The outcome is 0 (1 byte), term (6) and result, or 1 and the reason.
 *
 * @returns null when the bytes are not such a snapshot
 */
export function readLegacyState(bytes: Uint8Array): LegacyState | null {
  const input = reader(bytes);
  if (readNumber(input, 1) !== 1 || readNumber(input, 1) !== 1) return null;
  const [name, version, count] = [readText(input), readNumber(input, 4), Number(readText(input))];
  if (name !== "counter" || version !== 1 || !Number.isSafeInteger(count)) return null;
  readNumber(input, 6);
  const keys: LegacyState["keys"][number][] = [];
  for (let keysLeft = readNumber(input, 4); keysLeft > 0 && !input.failed; keysLeft -= 1) {
    const [key, index, command] = [readText(input), readNumber(input, 6), readText(input)];
    const outcome: Outcome =
      readNumber(input, 1) === 0
        ? { kind: "applied", index, term: term(readNumber(input, 6)), result: readText(input) }
        : { kind: "refused", fault: { code: "command.refused", reason: readText(input) } };
    keys.push({ key, index, command, outcome });
  }
  return isFullyRead(input) ? { count, keys } : null;
}

/** @param index the snapshot's last index. @returns null when the bytes are not such a snapshot */
export function decodeLegacySnapshot(
  bytes: Uint8Array,
  index: number,
  sha256: Sha256,
): Store | null {
  const state = readLegacyState(bytes);
  if (state === null) return null;
  const store = emptyStore();
  const position = { index, term: term(0), timeMs: 0 };
  const transaction = createLegacyTransaction(store, position, () => undefined);
  // A counter that was never incremented has no key.
  if (state.count !== 0) transaction.put("data", counterKey, toBytes(String(state.count)));
  for (const { key, command, ...record } of state.keys) {
    rememberOutcome(transaction, key, { ...record, fingerprint: sha256(encodeLatin1(command)) });
  }
  forgetOutcomes(transaction, index - windowEntries + 1);
  return store;
}

/** A transaction that writes keys as part of the store's initial state, without creating a revision or any history. */
function createLegacyTransaction(
  store: Store,
  position: EntryPosition,
  onChange: OnChange,
): Transaction {
  const newestRevision = Number.POSITIVE_INFINITY;
  const visit: Transaction["visit"] = (space, interval, onVersion) =>
    visitKeys(store[space], interval, newestRevision, onVersion);
  return {
    position,
    store,
    revision: firstRevision,
    compacted: 0,
    get: (space, key) => versionAt(store[space], key, newestRevision),
    visit,
    count: (space, interval) => countWithin(store[space].newest, interval),
    put(space, key, value) {
      const revisions = { createRevision: firstRevision, modRevision: firstRevision, version: 1 };
      const written = { key, value, ...revisions, lease: noBytes, salt: noSalt, previous: null };
      onChange(space, setBaseVersion(store[space], written));
    },
    delete(space, interval) {
      const deleted: Version[] = [];
      visit(space, interval, (version) => deleted.push(version) > 0);
      for (const version of deleted) {
        removeBaseVersion(store[space], version.key);
        onChange(space, { ...version, value: null, version: 0 });
      }
    },
    restore: notInLegacyLogs,
    putBeyondQuota: notInLegacyLogs,
    quota: {},
    protection: noProtection,
    deleteBeyondLimit: notInLegacyLogs,
    deleteInSteps: notInLegacyLogs,
    visitInSteps: notInLegacyLogs,
    compact: () => undefined,
    leaseTimes: noLeaseTimers,
    formerTerm: null,
    lookup: () => null,
    caller: null,
    rights: allRights,
    requireWritesFit: () => undefined,
    // There is nothing to undo: the only service in these logs writes as its last step.
    *undo() {},
  };
}

function notInLegacyLogs(): never {
  throw new Error("a log of version 0.1 has only commands of the counter");
}
