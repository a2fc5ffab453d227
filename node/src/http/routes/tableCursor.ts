/**
 * One stream's position in a watched table. The change feed wakes it only for the rows that it shows, and for the keys
 * that its handler has read. It holds no rows: a client that reads slowly gets them later, from the store's history.
 */
import { isDeepStrictEqual } from "node:util";
import {
  executeQuery,
  type LocalStore,
  type QueryRequest,
  type QueryResponse,
} from "../../framework/query.ts";
import {
  type EarlierSelection,
  listNextChanges,
  listNextRows,
  mayContinue,
  type RemainingRows,
} from "../../framework/watch.ts";
import type { Selection, WatchedTable } from "../../framework/watchedTable.ts";
import { unavailableError } from "../../runtime/calls/availability.ts";
import { prefixInterval } from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import type { Version } from "../../store/version.ts";
import { type ChangeFeed, type ChangeReader, getChangeFeed } from "../etcd/changeFeed.ts";
import { type CallOptions, type DeclaredCall, runServiceCode, serviceSteps } from "./calls.ts";
import { type EventCache, encodeChange, encodeRows, toStatePiece } from "./tableEvents.ts";

type CursorOptions = {
  readonly app: Omit<CallOptions, "observe">;
  readonly declared: DeclaredCall;
  readonly input: QueryRequest;
  readonly cache: EventCache;
};

/**
 * The handler runs at each heartbeat, unless the client has stopped reading. During a longer pause, a handler that uses
 * the time might have refused.
 */
const selectionHoldsMs = 30_000;

export class TableCursor {
  readonly #options: CursorOptions;
  readonly #feed: ChangeFeed;
  /** The client has all changes up to this revision; null if it needs the whole table. */
  #since: number | null;
  #selected: (EarlierSelection & { readonly timeMs: number }) | null = null;
  #reader: ChangeReader | null = null;
  /** The rest of an event `state` that has been begun. */
  #unsent: (RemainingRows & Selection) | null = null;
  #isClosed = false;
  #endWait = (): void => undefined;

  constructor(options: CursorOptions, since: number | null) {
    this.#options = options;
    this.#feed = getChangeFeed(options.app.service.store);
    this.#since = since;
  }

  /** Resolves once there may be something to read, or at `wake`. */
  async waitUntilReadable(): Promise<void> {
    if (!this.#isIdle()) return;
    await new Promise<void>((resolve) => {
      this.#endWait = resolve;
    });
  }

  readonly wake = (): void => this.#endWait();

  /**
   * Call it within a read of the store, and only once the previous call has settled.
   * @returns whole events, a piece of the event `state`, no bytes, or the handler's refusal
   */
  read(local: LocalStore): Promise<Uint8Array> | QueryResponse {
    if (this.#unsent !== null) return this.#readRows(local, this.#unsent);
    const { app, declared, input } = this.#options;
    const response = runServiceCode(app, declared, () =>
      executeQuery(declared.definition, declared.call, input, local),
    );
    if (response.status !== 200) return response;
    const { selection } = response.value as WatchedTable;
    const { keyPrefix } = selection;
    const since = this.#findStart(local, selection);
    const revision = local.at.data;
    this.#selected = { ...selection, revision, timeMs: local.nowMs };
    if (since === null) {
      this.#follow(local, selection, revision);
      return this.#readRows(local, { ...selection, revision, from: keyPrefix });
    }
    const { byRevision, upTo } = listNextChanges(local, keyPrefix, since);
    this.#follow(local, selection, upTo);
    return this.#encodeChanges(selection, byRevision);
  }

  /** The revision up to which all changes have been read; null if the client needs the whole table. */
  position(): number | null {
    return this.#since;
  }

  close(): void {
    this.#isClosed = true;
    if (this.#reader !== null) this.#feed.remove(this.#reader);
    this.wake();
  }

  #isIdle(): boolean {
    const isComplete = this.#unsent === null && this.#since !== null;
    return isComplete && this.#reader?.pendingChanges?.length === 0;
  }

  /** @returns the revision after which the changes begin; null if the whole table must be sent */
  #findStart(local: LocalStore, selection: Selection): number | null {
    if (this.#since === null) return null;
    // The feed skips the revisions that touch neither the rows nor what the handler has read.
    const since = this.#reader === null ? this.#since : this.#feed.getReadRevision(this.#reader);
    const last = this.#selected;
    const hasPaused = last !== null && local.nowMs - last.timeMs > selectionHoldsMs;
    if (hasPaused && last.readsOutsideStore && !this.#isIdle()) return null;
    const earlier = last && { ...last, revision: Math.max(last.revision, since) };
    return mayContinue(local, selection, since, earlier) ? since : null;
  }

  #follow({ store, at }: LocalStore, { keyPrefix, reads }: Selection, upTo: number): void {
    this.#since = upTo;
    if (this.#isClosed) return;
    const intervals = [prefixInterval(keyPrefix), ...reads];
    const former = this.#reader;
    const reader =
      former !== null && isDeepStrictEqual(former.intervals, intervals)
        ? former
        : { intervals, wake: this.wake, readRevision: upTo, pendingChanges: null };
    this.#reader = reader;
    this.#feed.add(reader, store, at);
    this.#feed.advance(reader, upTo);
    if (former !== null && former !== reader) this.#feed.remove(former);
  }

  async #readRows(local: LocalStore, remaining: RemainingRows & Selection): Promise<Uint8Array> {
    const { isChangesOnly, keyPrefix, revision } = remaining;
    const page = isChangesOnly ? { rows: [], nextKey: null } : listNextRows(local, remaining);
    if (page === null) throw unavailableError("the table's revision has been compacted");
    const { rows, nextKey } = page;
    const isFirst = this.#unsent === null;
    this.#unsent = nextKey === null ? null : { ...remaining, from: nextKey };
    const bytes = await this.#encode(`state ${keyPrefix}`, rows, () => encodeRows(remaining, rows));
    return toStatePiece(isFirst ? revision : null, bytes ?? new Uint8Array(), nextKey === null);
  }

  async #encodeChanges(
    selection: Selection,
    byRevision: ReadonlyMap<number, readonly Version[]>,
  ): Promise<Uint8Array> {
    const events = await Promise.all(
      [...byRevision].map(([revision, versions]) =>
        this.#encode(`change ${selection.keyPrefix}`, versions, () =>
          encodeChange(selection, revision, versions),
        ),
      ),
    );
    if (events.every((event) => event !== null))
      return (events.length === 1 ? events[0] : undefined) ?? Buffer.concat(events);
    this.#since = null;
    return new Uint8Array();
  }

  #encode(name: string, rows: readonly Version[], encode: () => Steps<string | null>) {
    const { app, declared, cache } = this.#options;
    // Two services may read the same keys with different schemas.
    return cache(`${declared.definition.name} ${name}`, rows, () =>
      serviceSteps(app, declared, encode()),
    );
  }
}
