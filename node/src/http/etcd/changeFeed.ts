/**
 * Reads each committed change once, and wakes only the readers whose keys it touches. There is one feed per member.
 *
 * A reader that is up to date joins the feed. The feed indexes it by its keys and collects its changes, so other
 * changes cost it nothing. A reader that falls behind leaves the feed, and reads the store's history until it can join
 * again.
 */

import type { StoreAccess } from "../../runtime/api/storeAccess.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Interval } from "../../store/bytes.ts";
import { changesAfter, hasAllChanges, type Keyspace } from "../../store/keyspace.ts";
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
   * The reader has read all its changes up to this revision. While it is joined, `getReadRevision` may return a later
   * revision.
   */
  readRevision: number;
  /** The reader's unread changes, complete up to the feed's `revision`; null unless the reader is joined. */
  pendingChanges: Version[] | null;
};

/** A reader with more unread changes than this leaves the feed. */
const pendingChangesMax = 128;
/** Work per step, counted in changes and in the readers that they match. It takes about 0.2 ms. */
const workPerStep = 1_000;

const feeds = new WeakMap<StoreAccess, ChangeFeed>();

export function getChangeFeed(store: StoreAccess): ChangeFeed {
  return feeds.getOrInsertComputed(store, () => new ChangeFeed(store));
}

export class ChangeFeed {
  /** All changes up to this revision have been delivered to the joined readers. */
  revision = 0;
  /** The revision up to which the current scan goes; `revision` between two scans. */
  #targetRevision = 0;
  /** The keyspace of the last scan. A snapshot replaces it. */
  #data: Keyspace | null = null;
  readonly #store: StoreAccess;
  readonly #readers = new Set<ChangeReader>();
  readonly #index = emptyIndex<ChangeReader>();
  /** Callbacks that are called once, when the next scan ends. */
  #wakeCallbacks = new Set<() => void>();
  #unsubscribe: (() => void) | null = null;
  #needsScan = false;
  #isScanning = false;

  constructor(store: StoreAccess) {
    this.#store = store;
  }

  /** Registers a reader, which may then join. `store` and `revisions` must be the committed state at this instant. */
  add(reader: ChangeReader, store: Store, revisions: Moment): void {
    if (this.#readers.size === 0) this.#start(store, revisions);
    this.#readers.add(reader);
  }

  #start({ data }: Store, revisions: Moment): void {
    this.#unsubscribe = this.#store.subscribe(() => this.#scheduleScan());
    if (this.#isScanning) {
      // A scan for earlier readers is still in flight, and commits may have been missed since they left.
      this.#needsScan = true;
      return;
    }
    this.revision = revisions.data;
    this.#targetRevision = revisions.data;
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
    reader.readRevision = Math.max(reader.readRevision, revision);
    if (reader.pendingChanges !== null) {
      reader.pendingChanges = reader.pendingChanges.filter(
        ({ modRevision }) => modRevision > revision,
      );
    } else if (reader.readRevision >= this.#targetRevision && this.#readers.has(reader)) {
      reader.pendingChanges = [];
      for (const interval of reader.intervals) addItem(this.#index, interval, reader);
    }
  }

  /** Stops collecting changes for the reader. It is not woken until it has joined again. */
  leave(reader: ChangeReader): void {
    if (reader.pendingChanges === null) return;
    reader.readRevision = this.getReadRevision(reader);
    reader.pendingChanges = null;
    for (const interval of reader.intervals) removeItem(this.#index, interval, reader);
  }

  /** The revision up to which the reader has no unread change. */
  getReadRevision({ readRevision, pendingChanges }: ChangeReader): number {
    if (pendingChanges === null) return readRevision;
    const first = pendingChanges[0];
    return Math.max(readRevision, first === undefined ? this.revision : first.modRevision - 1);
  }

  /** Whether the reader has nothing to do until it is woken. */
  isIdle(reader: ChangeReader): boolean {
    return reader.pendingChanges !== null && this.getReadRevision(reader) >= this.revision;
  }

  /** Calls `wake` once, after the next commit has been delivered to the readers. */
  afterNextScan(wake: () => void): void {
    this.#wakeCallbacks.add(wake);
  }

  #scheduleScan(): void {
    this.#needsScan = true;
    if (this.#isScanning) return;
    this.#isScanning = true;
    // The caller is still applying entries, so no reader may run before it returns.
    void Promise.resolve().then(() => this.#scanWhileNeeded());
  }

  async #scanWhileNeeded(): Promise<void> {
    while (this.#needsScan) {
      this.#needsScan = false;
      try {
        await this.#store.read(
          "local",
          ({ data }, revisions) => clientWork.runSteps(this.#scan(data, revisions)),
          { awaits: "auth" },
        );
      } catch {
        // Each reader gets the error from its own read.
        this.#dropAll();
        this.#wakeAll();
      }
    }
    this.#isScanning = false;
  }

  *#scan(data: Keyspace, revisions: Moment): Steps<void> {
    this.#targetRevision = revisions.data;
    const hasHistory = data === this.#data && this.revision + 1 >= revisions.compacted;
    if (!hasHistory || !(yield* this.#matchChanges(data))) this.#dropAll();
    this.#data = this.#readers.size > 0 ? data : null;
    this.revision = revisions.data;
    this.#wakeAll();
  }

  /** @returns false if the changes were compacted meanwhile */
  *#matchChanges(data: Keyspace): Steps<boolean> {
    if (!hasAllChanges(data, this.revision)) return false;
    let work = 0;
    for (const version of changesAfter(data, this.revision)) {
      if (version.modRevision > this.#targetRevision) break;
      const readers = itemsAt(this.#index, version.key);
      for (const reader of readers) this.#deliver(reader, version);
      work += 1 + readers.length;
      if (work < workPerStep) continue;
      work = 0;
      yield;
      if (!hasAllChanges(data, this.revision)) return false;
    }
    return true;
  }

  #deliver(reader: ChangeReader, version: Version): void {
    if (reader.pendingChanges === null || version.modRevision <= reader.readRevision) return;
    if (reader.pendingChanges.push(version) > pendingChangesMax) this.leave(reader);
    this.#wakeCallbacks.add(reader.wake);
  }

  #dropAll(): void {
    for (const reader of this.#readers) {
      this.leave(reader);
      this.#wakeCallbacks.add(reader.wake);
    }
  }

  #wakeAll(): void {
    const wakeCallbacks = this.#wakeCallbacks;
    if (wakeCallbacks.size === 0) return;
    this.#wakeCallbacks = new Set();
    for (const wake of wakeCallbacks) wake();
  }
}
