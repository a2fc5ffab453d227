/**
 * Reads logs and snapshots of version 0.1. Their entries contain requests, which every member
 * executes when they are committed.
 *
 * The resulting keys have no revision and no history, so they are the same whichever snapshot a member started from.
 * The first entry in the present format ends this for good.
 */
import { term } from "../consensus/state/ids.ts";
import { bytesOf, noBytes } from "../store/bytes.ts";
import { bytesIn, isReadWhole, reader, readNumber, readText } from "../store/codec.ts";
import { firstRevision, lay, unlay, versionAt, visitKeys } from "../store/keyspace.ts";
import { countWithin } from "../store/sortedRuns.ts";
import type { Sha256 } from "../store/stateTree.ts";
import { finish } from "../store/steps.ts";
import { emptyStore, type Store } from "../store/store.ts";
import type { Version } from "../store/version.ts";
import { type SpaceName, saltBytes } from "../store/writes.ts";
import { carryOut } from "./carryOut.ts";
import { counterKey } from "./counter.ts";
import { everything } from "./etcd/rights.ts";
import { forget, remember } from "./idempotency.ts";
import type { Outcome } from "./outcome.ts";
import { decodeRequest } from "./request.ts";
import { type Place, type Transaction, timeless } from "./transaction.ts";

/** An idempotency key was remembered for this many entries. */
export const windowEntries = 100_000;
/** The same on every member. It need not be secret, as the log showed the values to everybody. */
const noSalt = bytesOf("\0".repeat(saltBytes));

/** Called for each key that changed. */
export type Note = (space: SpaceName, version: Version) => void;

/** @returns the outcome; null when this is not a command, and changed nothing */
export function applyFormer(
  store: Store,
  payload: Uint8Array,
  { place, note, sha256 }: { readonly place: Place; readonly note: Note; readonly sha256: Sha256 },
): Outcome | null {
  const transaction = layingTransaction(store, place, note);
  const request = decodeRequest(payload);
  const outcome = request === null ? null : finish(carryOut(transaction, request, { sha256 }));
  forget(transaction, Number.POSITIVE_INFINITY, place.index - windowEntries + 1);
  return outcome;
}

/** A counter's state, with its idempotency keys, oldest first. */
export type FormerState = {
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
export function readFormerState(bytes: Uint8Array): FormerState | null {
  const from = reader(bytes);
  if (readNumber(from, 1) !== 1 || readNumber(from, 1) !== 1) return null;
  const [name, version, count] = [readText(from), readNumber(from, 4), Number(readText(from))];
  if (name !== "counter" || version !== 1 || !Number.isSafeInteger(count)) return null;
  readNumber(from, 6);
  const keys: FormerState["keys"][number][] = [];
  for (let left = readNumber(from, 4); left > 0 && !from.failed; left -= 1) {
    const [key, index, command] = [readText(from), readNumber(from, 6), readText(from)];
    const outcome: Outcome =
      readNumber(from, 1) === 0
        ? { kind: "applied", index, term: term(readNumber(from, 6)), result: readText(from) }
        : { kind: "refused", fault: { code: "command.refused", reason: readText(from) } };
    keys.push({ key, index, command, outcome });
  }
  return isReadWhole(from) ? { count, keys } : null;
}

/** @param index the snapshot's last index. @returns null when the bytes are not such a snapshot */
export function decodeFormer(bytes: Uint8Array, index: number, sha256: Sha256): Store | null {
  const state = readFormerState(bytes);
  if (state === null) return null;
  const store = emptyStore();
  const place = { index, term: term(0), timeMs: 0 };
  const transaction = layingTransaction(store, place, () => undefined);
  // A counter that was never raised has no key.
  if (state.count !== 0) transaction.put("data", counterKey, bytesOf(String(state.count)));
  for (const { key, command, ...kept } of state.keys) {
    remember(transaction, key, { ...kept, fingerprint: sha256(bytesIn(command)) });
  }
  forget(transaction, Number.POSITIVE_INFINITY, index - windowEntries + 1);
  return store;
}

/** Writes keys as they were before the first revision. */
function layingTransaction(store: Store, place: Place, note: Note): Transaction {
  const newest = Number.POSITIVE_INFINITY;
  const visit: Transaction["visit"] = (space, interval, take) =>
    visitKeys(store[space], interval, newest, take);
  return {
    place,
    store,
    revision: firstRevision,
    compacted: 0,
    get: (space, key) => versionAt(store[space], key, newest),
    visit,
    count: (space, interval) => countWithin(store[space].newest, interval),
    put(space, key, value) {
      const revisions = { createRevision: firstRevision, modRevision: firstRevision, version: 1 };
      const written = { key, value, ...revisions, lease: noBytes, salt: noSalt, previous: null };
      note(space, lay(store[space], written));
    },
    delete(space, interval) {
      const deleted: Version[] = [];
      visit(space, interval, (version) => deleted.push(version) > 0);
      for (const version of deleted) {
        unlay(store[space], version.key);
        note(space, { ...version, value: null, version: 0 });
      }
    },
    deleteInSteps: notInFormerLogs,
    visitInSteps: notInFormerLogs,
    compact: () => undefined,
    leaseTimes: timeless,
    formerTerm: null,
    lookup: () => null,
    caller: null,
    rights: everything,
    requireRoom: () => undefined,
    // The only service in these logs writes last.
    *undo() {},
  };
}

function notInFormerLogs(): never {
  throw new Error("a log of version 0.1 has only commands of the counter");
}
