/**
 * The replicated state on one member. Committed entries are applied here, once and in order.
 *
 * The active leader executes requests before they are committed, on its newest state, and the log gets the resulting
 * writes. If other entries are committed instead, these writes are undone. So readers name the moment at which they
 * read: `committed()` is the state that the cluster has agreed on.
 */
import type { Term } from "../consensus/state/ids.ts";
import { type Bytes, type Interval, toBytes } from "../store/bytes.ts";
import { changesAfter, firstRevision, versionAt } from "../store/keyspace.ts";
import { decodeStore, encodeStore, type Listing, listStore } from "../store/snapshot.ts";
import {
  createHasherForStore,
  createStateHasher,
  type Proven,
  type StateHasher,
} from "../store/stateHash.ts";
import { finish, type Steps } from "../store/steps.ts";
import {
  applyWrites,
  collectCompacted,
  currentMoment,
  emptyStore,
  historyBegin,
  type Moment,
  rollBackTo,
  type Store,
} from "../store/store.ts";
import type { ValueWriter } from "../store/storedValues.ts";
import { toUtf8 } from "../store/utf8.ts";
import { decodeWrites, encodeWrites, isWriteSet, type Write } from "../store/writes.ts";
import {
  authorsVersion,
  readClusterVersion,
  requireSupportedVersion,
  stateHashVersion,
  versionKey,
} from "./clusterVersion.ts";
import type { ExternalAuth } from "./etcd/rights.ts";
import { type ExecuteOptions, executeRequest } from "./executeRequest.ts";
import { isService } from "./handlers.ts";
import { applyLegacyEntry, decodeLegacySnapshot } from "./legacyState.ts";
import type { CommandFault, Outcome } from "./outcome.ts";
import { findCompaction, type Quota } from "./quota.ts";
import { decodeRequest, type RequestOrBytes } from "./request.ts";
import {
  beginTransaction,
  type EntryPosition,
  type LeaseTimes,
  type MakeSalt,
  timeless,
} from "./transaction.ts";

export type CommandEntry = EntryPosition & { readonly payload: Uint8Array };

export type Proposed =
  | { readonly payload: Uint8Array }
  /**
   * The request gets no log entry. Otherwise strangers could fill the log with denied requests, and
   * defective services with their attempts.
   */
  | { readonly payload: null; readonly fault: CommandFault };

export type StateMachine = {
  /**
   * Executes a request on the active leader.
   *
   * @param place where the entry will be in the log: higher with each call of one term
   * @returns the entry's payload
   */
  propose(request: RequestOrBytes, place: EntryPosition): Proposed;
  /**
   * The same in steps. Between two steps the caller may move `place` within its term, apply entries of that term, and
   * read. It may also drop the steps: the next request or another leader's entry undoes what they wrote.
   */
  proposeInSteps(request: RequestOrBytes, place: EntryPosition): Steps<Proposed>;
  /** @returns the outcome of a committed command; null except on the leader that executed it */
  apply(entry: CommandEntry): Outcome | null;
  /** The same in steps. Until they are finished, the state can only be read, captured or replaced. */
  applyInSteps(entry: CommandEntry): Steps<Outcome | null>;
  /** The newest state. It is never older than `committed()`. */
  store(): Store;
  committed(): Moment;
  /** Reads the store with these entries applied, although they may never be committed. */
  readWithEntries<Value>(
    ahead: readonly CommandEntry[],
    read: (store: Store, at: Moment) => Value,
  ): Value;
  /**
   * SHA-256 of the current committed state, with one character per byte. Finish the steps of the previous hash first.
   */
  hash(): Steps<string>;
  /** Gives up the oldest hash whose steps have not begun. */
  skipHash(): void;
  /** Builds the Merkle tree of a restored state, while the machine keeps running. Finish this before a hash begins. */
  buildTree(): Steps<void>;
  /** Proves what a client's key held at the last hash; null if that is forgotten, or the next hash has begun. */
  prove(key: Bytes): Proven | null;
  /** Whether a hash in the log can be compared with this one. False for hashes that earlier releases computed differently. */
  isComparable(): boolean;
  /** The current committed state, while the machine keeps running. The caller must take all steps. */
  capture(): Steps<Uint8Array>;
  /** The same in another form. */
  captureWith<Result>(read: (store: Store, at: Moment) => Steps<Result>): Steps<Result>;
  /** Lists it without the cluster's own data, such as password hashes and the secret that signs tokens. */
  listCopy(): Steps<Listing>;
  /** Forgets some compacted versions, as each commit does. @returns whether nothing more can be forgotten now */
  tidy(): boolean;
  /**
   * Replaces the state. Nothing may be applied or executed meanwhile. Until it is
   * finished, the previous state can be read.
   *
   * @param term the term of the entry at `index`; needed only by a machine that may execute requests afterwards
   * @returns whether the bytes are a state; if not, nothing has changed
   */
  restore(state: Uint8Array, index: number, term?: Term): Steps<boolean>;
  /** The same for a state in any form. @param read gets the steps that decode the forms which need no files */
  restoreWith(
    snapshot: { readonly state: Uint8Array; readonly index: number; readonly term: Term | null },
    read: (decode: Steps<Store | null>) => Steps<Store | null>,
  ): Steps<boolean>;
};

export type StateMachineOptions = ExecuteOptions &
  ExternalAuth &
  Quota & {
    readonly makeSalt: MakeSalt;
    readonly leaseTimes?: LeaseTimes;
    /** The clients' keys that only services may write. */
    readonly guarded?: readonly Interval[];
    /** Takes the clients' large values; without it they stay in memory. */
    readonly values?: ValueWriter | undefined;
    /** The newest cluster version that this program supports; `newestVersion` if not given. */
    readonly clusterVersionMax?: number;
  };

const unloggedFaults: ReadonlySet<CommandFault["code"]> = new Set([
  "command.denied",
  "command.failed",
]);

/** The outcome of a request that was executed here, until its entry is committed. */
type PendingOutcome = {
  readonly term: Term;
  readonly outcome: Outcome;
  readonly moment: Moment;
};

/** The machine's mutable state. */
type MachineState = StateMachineOptions & {
  store: Store;
  hasher: StateHasher;
  committed: Moment;
  /** Outcomes by log index. */
  readonly made: Map<number, PendingOutcome>;
  /** The term in which uncommitted requests were executed; null if there are none. */
  aheadIn: Term | null;
  /** While a request or an entry is half written or half undone: the newest moment that is whole. */
  wholeAt: Moment | null;
  /** The term of the last applied command or snapshot, and the last such term before it. */
  terms: { readonly last: Term | null; readonly before: Term | null };
  /** Snapshots in progress. The history that they read must stay. */
  readonly capturing: Set<Steps<unknown>>;
};

export function createStateMachine(options: StateMachineOptions): StateMachine {
  const store = emptyStore(options.values);
  const running: MachineState = {
    ...options,
    store,
    hasher: createStateHasher(options.sha256),
    committed: currentMoment(store),
    made: new Map(),
    aheadIn: null,
    wholeAt: null,
    terms: { last: null, before: null },
    capturing: new Set(),
  };
  return {
    propose: (request, place) => finish(propose(running, request, place)),
    proposeInSteps: (request, place) => propose(running, request, place),
    apply: (entry) => finish(apply(running, entry)),
    applyInSteps: (entry) => apply(running, entry),
    store: () => running.store,
    committed: () => running.committed,
    readWithEntries: (ahead, read) => readWithEntries(running, ahead, read),
    hash: () => running.hasher.hash(running.committed),
    skipHash: () => running.hasher.skip(),
    buildTree: () => running.hasher.build(),
    prove: (key) => prove(running, key),
    isComparable: () => {
      return readClusterVersion(running.store, running.committed) >= stateHashVersion;
    },
    capture: () => capture(running, encodeStore),
    captureWith: (read) => capture(running, read),
    listCopy: () =>
      capture(running, (whole, at) => listStore({ ...whole, system: emptyStore().system }, at)),
    tidy: () => running.capturing.size > 0 || collectCompacted(running.store, running.committed),
    restore: (state, index, term) =>
      restore(running, { state, index, term: term ?? null }, (decode) => decode),
    restoreWith: (snapshot, read) => restore(running, snapshot, read),
  };
}

function* propose(
  running: MachineState,
  request: RequestOrBytes,
  place: EntryPosition,
): Steps<Proposed> {
  const { store, made, sha256, makeSalt, leaseTimes = timeless } = running;
  if (running.aheadIn !== place.term) discardUncommitted(running);
  if (running.wholeAt !== null) yield* rollBackTo(store, running.wholeAt);
  running.aheadIn = place.term;
  running.wholeAt = currentMoment(store);
  leaseTimes.enterTerm(place.term);
  const { last, before } = running.terms;
  const writes: Write[] = [];
  const decoded = request instanceof Uint8Array ? decodeRequest(request) : request;
  const caller = decoded?.caller ?? null;
  const transaction = beginTransaction(store, place, {
    writes,
    makeSalt,
    leaseTimes,
    formerTerm: last === place.term ? before : last,
    caller,
    outside: running,
    quota: running,
    sha256,
    guarded: decoded !== null && isService(decoded) ? [] : (running.guarded ?? []),
  });
  const outcome: Outcome =
    decoded === null
      ? { kind: "refused", fault: { code: "command.refused", reason: "not a request" } }
      : yield* executeRequest(transaction, decoded, running);
  running.wholeAt = null;
  if (outcome.kind === "refused" && unloggedFaults.has(outcome.fault.code)) {
    return { payload: null, fault: outcome.fault };
  }
  const { compacted } = transaction;
  const begin = findCompaction(store, running, compacted);
  if (begin > compacted) transaction.compact(begin);
  if (caller !== null && writes.length > 0 && readClusterVersion(store) >= authorsVersion) {
    writes.push({ kind: "author", value: toBytes(toUtf8(caller)), salt: makeSalt() });
  }
  made.set(place.index, { term: place.term, outcome, moment: currentMoment(store) });
  return { payload: encodeWrites(writes, sha256) };
}

function* apply(running: MachineState, place: CommandEntry): Steps<Outcome | null> {
  const { payload } = place;
  const { made, store, hasher, sha256 } = running;
  const { last } = running.terms;
  if (place.term !== last) running.terms = { last: place.term, before: last };
  const own = made.get(place.index);
  made.delete(place.index);
  const isOwn = own?.term === place.term;
  if (isOwn && running.aheadIn === place.term) {
    yield* commit(running, own.moment);
    return own.outcome;
  }
  discardUncommitted(running);
  if (running.wholeAt !== null) yield* rollBackTo(store, running.wholeAt);
  running.wholeAt = null;
  if (isWriteSet(payload)) {
    running.wholeAt = running.committed;
    yield* applyWrites(store, decodeWrites(payload, sha256));
    yield* commit(running, currentMoment(store));
    running.wholeAt = null;
    return isOwn ? own.outcome : null;
  }
  if (hasRevisions(store)) return null;
  return applyLegacyEntry(store, payload, { place, note: hasher.note, sha256 });
}

function prove({ store, hasher, committed }: MachineState, key: Bytes): Proven | null {
  const moment = hasher.hashedAt();
  if (moment === null || moment.data < historyBegin(committed)) return null;
  return hasher.prove(key, versionAt(store.data, key, moment.data));
}

/** Takes about 0.1 ms. */
const notedAtOnce = 1_000;

function* commit(running: MachineState, moment: Moment): Steps<void> {
  const { store, hasher, committed, clusterVersionMax } = running;
  let count = 0;
  for (const space of ["data", "system"] as const) {
    for (const version of changesAfter(store[space], committed[space])) {
      if (version.modRevision > moment[space]) break;
      if (version.key === versionKey) requireSupportedVersion(store, clusterVersionMax);
      hasher.note(space, version);
      count += 1;
      if (count % notedAtOnce === 0) yield;
    }
  }
  running.committed = moment;
  if (running.capturing.size === 0) collectCompacted(store, moment);
}

/** The moment is taken now, and its history is kept until the steps end. */
function capture<Result>(
  { store, committed, capturing }: MachineState,
  read: (store: Store, at: Moment) => Steps<Result>,
): Steps<Result> {
  const steps = read(store, committed);
  capturing.add(steps);
  return (function* () {
    try {
      return yield* steps;
    } finally {
      capturing.delete(steps);
    }
  })();
}

/**
 * Gives up the requests executed here, because other entries take their place in the log. The caller undoes their
 * writes, by returning to `wholeAt`.
 */
function discardUncommitted(running: MachineState): void {
  if (running.aheadIn !== null) running.wholeAt = running.committed;
  running.aheadIn = null;
}

function readWithEntries<Value>(
  { store, committed, aheadIn, wholeAt, sha256 }: MachineState,
  ahead: readonly CommandEntry[],
  read: (store: Store, at: Moment) => Value,
): Value {
  if (aheadIn !== null || wholeAt !== null) return read(store, wholeAt ?? currentMoment(store));
  // The writes of version 0.1 cannot be undone, so use a copy.
  const seen = hasRevisions(store) ? store : cloneStore(store);
  const { values } = store.data;
  // These writes are undone at once, and would only fill the files.
  store.data.values = null;
  try {
    for (const { payload, ...place } of ahead) {
      if (isWriteSet(payload)) finish(applyWrites(seen, decodeWrites(payload, sha256)));
      else if (seen !== store) applyLegacyEntry(seen, payload, { place, note: ignore, sha256 });
    }
    return read(seen, currentMoment(seen));
  } finally {
    // Do this even if `read` throws, or these entries would be applied twice.
    finish(rollBackTo(store, committed));
    store.data.values = values;
  }
}

function* restore(
  running: MachineState,
  ...[{ state, index, term }, read]: Parameters<StateMachine["restoreWith"]>
): Steps<boolean> {
  const { made, sha256, values = null } = running;
  function* decode(): Steps<Store | null> {
    return (yield* decodeStore(state, values)) ?? decodeLegacySnapshot(state, index, sha256);
  }
  const store = yield* read(decode());
  if (store === null) return false;
  store.data.values = values;
  requireSupportedVersion(store, running.clusterVersionMax);
  running.hasher = yield* createHasherForStore(store, sha256);
  running.store = store;
  running.committed = currentMoment(store);
  running.aheadIn = null;
  running.wholeAt = null;
  running.terms = { last: term, before: null };
  running.capturing.clear();
  for (const known of made.keys()) if (known <= index) made.delete(known);
  return true;
}

const ignore = (): void => undefined;

function hasRevisions({ data, system }: Store): boolean {
  return Math.max(data.revision, system.revision) > firstRevision;
}

function cloneStore(store: Store): Store {
  return finish(decodeStore(finish(encodeStore(store, currentMoment(store))))) ?? emptyStore();
}
