/**
 * Reads each committed change once, and wakes only the readers whose keys it touches. There is one feed per member.
 *
 * A reader that is up to date joins the feed. The feed indexes it by its keys and collects its changes, so other
 * changes cost it nothing. A reader that falls behind leaves the feed, and reads the store's history until it can join
 * again.
 */
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { StoreAccess } from "../../runtime/nodeApi.ts";
import type { Interval } from "../../store/bytes.ts";
import { changesAfter, isKept, type Keyspace } from "../../store/keyspace.ts";
import type { Steps } from "../../store/steps.ts";
import type { Moment, Store } from "../../store/store.ts";
import type { Version } from "../../store/version.ts";
import { addItem, emptyIndex, itemsAt, removeItem } from "./intervalIndex.ts";

export type ChangeReader = {
  /** The key ranges that the reader watches. They do not overlap. */
  readonly intervals: readonly Interval[];
  /** Called when the reader has changes to read, or the feed has dropped it. */
  readonly wake: () => void;
  /**
   * The reader has read all its changes up to this revision. While it is joined, `seenBy` may return a later revision.
   */
  seen: number;
  /** The reader's unread changes, complete up to the feed's `revision`; null unless the reader is joined. */
  matched: Version[] | null;
};

/** A reader with more unread changes than this leaves the feed. */
const matchedMax = 128;
/** Work per step, counted in changes and in the readers that they match. It takes about 0.2 ms. */
const matchedAtOnce = 1_000;

const feeds = new WeakMap<StoreAccess, ChangeFeed>();

export function getChangeFeed(store: StoreAccess): ChangeFeed {
  const feed = feeds.get(store) ?? new ChangeFeed(store);
  feeds.set(store, feed);
  return feed;
}

export class ChangeFeed {
  /** All changes up to this revision are handed to the joined readers. */
  revision = 0;
  /** The revision up to which the current scan goes; `revision` between two scans. */
  #target = 0;
  /** The keyspace of the last scan. A snapshot replaces it. */
  #data: Keyspace | null = null;
  readonly #store: StoreAccess;
  readonly #readers = new Set<ChangeReader>();
  readonly #index = emptyIndex<ChangeReader>();
  /** Callbacks that are called once, when the next scan ends. */
  #wakes = new Set<() => void>();
  #unsubscribe: (() => void) | null = null;
  #isDue = false;
  #isScanning = false;

  constructor(store: StoreAccess) {
    this.#store = store;
  }

  /** Registers a reader, which may then join. `store` and `at` must be the committed state at this instant. */
  add(reader: ChangeReader, store: Store, at: Moment): void {
    if (this.#readers.size === 0) this.#start(store, at);
    this.#readers.add(reader);
  }

  #start({ data }: Store, at: Moment): void {
    this.#unsubscribe = this.#store.subscribe(() => this.#scanSoon());
    if (this.#isScanning) {
      // A scan for earlier readers is still in flight, and commits may have been missed since they left.
      this.#isDue = true;
      return;
    }
    this.revision = at.data;
    this.#target = at.data;
    this.#data = data;
  }

  remove(reader: ChangeReader): void {
    this.leave(reader);
    this.#readers.delete(reader);
    if (this.#readers.size > 0) return;
    this.#unsubscribe?.();
    this.#unsubscribe = null;
    this.#data = null;
  }

  /**
   * Records that the reader has read its changes up to `revision`. The reader joins the feed if it has caught up with
   * it.
   */
  advance(reader: ChangeReader, revision: number): void {
    reader.seen = Math.max(reader.seen, revision);
    if (reader.matched !== null) {
      reader.matched = reader.matched.filter(({ modRevision }) => modRevision > revision);
    } else if (reader.seen >= this.#target && this.#readers.has(reader)) {
      reader.matched = [];
      for (const interval of reader.intervals) addItem(this.#index, interval, reader);
    }
  }

  /** Stops collecting changes for the reader. It is not woken until it has joined again. */
  leave(reader: ChangeReader): void {
    if (reader.matched === null) return;
    reader.seen = this.seenBy(reader);
    reader.matched = null;
    for (const interval of reader.intervals) removeItem(this.#index, interval, reader);
  }

  /** The revision up to which the reader has no unread change. */
  seenBy({ seen, matched }: ChangeReader): number {
    if (matched === null) return seen;
    const first = matched[0];
    return Math.max(seen, first === undefined ? this.revision : first.modRevision - 1);
  }

  /** Whether the reader has nothing to do until it is woken. */
  isIdle(reader: ChangeReader): boolean {
    return reader.matched !== null && this.seenBy(reader) >= this.revision;
  }

  /** Calls `wake` once, after the next commit is handed to the readers. */
  afterNextScan(wake: () => void): void {
    this.#wakes.add(wake);
  }

  #scanSoon(): void {
    this.#isDue = true;
    if (this.#isScanning) return;
    this.#isScanning = true;
    // The caller is still applying entries, so no reader may run before it returns.
    void Promise.resolve().then(() => this.#scanWhileDue());
  }

  async #scanWhileDue(): Promise<void> {
    while (this.#isDue) {
      this.#isDue = false;
      try {
        await this.#store.read("local", ({ data }, at) =>
          clientWork.runSteps(this.#scan(data, at)),
        );
      } catch {
        // Each reader gets the error from its own read.
        this.#dropAll();
        this.#wakeAll();
      }
    }
    this.#isScanning = false;
  }

  *#scan(data: Keyspace, at: Moment): Steps<void> {
    this.#target = at.data;
    const hasHistory = data === this.#data && this.revision + 1 >= at.compacted;
    if (!hasHistory || !(yield* this.#matchChanges(data))) this.#dropAll();
    this.#data = this.#readers.size > 0 ? data : null;
    this.revision = at.data;
    this.#wakeAll();
  }

  /** @returns false if the changes were compacted meanwhile */
  *#matchChanges(data: Keyspace): Steps<boolean> {
    if (!isKept(data, this.revision)) return false;
    let work = 0;
    for (const version of changesAfter(data, this.revision)) {
      if (version.modRevision > this.#target) break;
      const readers = itemsAt(this.#index, version.key);
      for (const reader of readers) this.#hand(reader, version);
      work += 1 + readers.length;
      if (work < matchedAtOnce) continue;
      work = 0;
      yield;
      if (!isKept(data, this.revision)) return false;
    }
    return true;
  }

  #hand(reader: ChangeReader, version: Version): void {
    if (reader.matched === null || version.modRevision <= reader.seen) return;
    if (reader.matched.push(version) > matchedMax) this.leave(reader);
    this.#wakes.add(reader.wake);
  }

  #dropAll(): void {
    for (const reader of this.#readers) {
      this.leave(reader);
      this.#wakes.add(reader.wake);
    }
  }

  #wakeAll(): void {
    const wakes = this.#wakes;
    if (wakes.size === 0) return;
    this.#wakes = new Set();
    for (const wake of wakes) wake();
  }
}
