/**
 * How a service handles events of the chain. It has `...onChain` among its tables, and calls `onEvents(jobs, "jobbook",
 * (event, c) => …)` once. The handler gets each event of the source `jobbook` exactly once and in order, even across
 * restarts and changes of leader. Its writes to the service's tables (`c`) are committed together with the event. If
 * the chain reverts an event after it was handled, the event comes once more with `state: "reverted"`, the newest
 * first. If a handler throws or takes too long, the event is retried, holds up later ones, and is listed by `GET
 * /api/v1/events/unprocessed`. If strangers can make a contract write events, use `byAnyone` to skip it instead,
 * or at least `forgets`.
 *
 * Deadlines run on `c.chainTime.get()?.timestamp`.
 */
import { isDeepStrictEqual } from "node:util";
import { getErrorMessage } from "../../errors.ts";
import {
  type Fields,
  type QueryContext,
  type Service,
  type Timer,
  type TimerContext,
  z,
} from "../../framework/service.ts";
import { truncateValue } from "./abi.ts";
import { type ChainEvent, type HandlerState, idle, newestFirst, onChain } from "./tables.ts";

export { type ChainEvent, onChain };

type OnChain = typeof onChain;
type WriteContext = TimerContext<OnChain, unknown>;
type Handler = {
  readonly id: string;
  readonly source: string;
  readonly timer: Timer<null>;
  readonly byAnyone: boolean;
  readonly forgets: boolean;
};
export type HandlerOptions = {
  /**
   * For events that anyone can cause: none may hold up later ones, or fill the members' memory. An event that fails is
   * skipped, and listed by `/unprocessed`. Handled events keep only the start of their texts and lists. It implies
   * `forgets`.
   */
  readonly byAnyone?: boolean;
  /**
   * Whether only the last 10,000 events are stored, once all handlers of the source have had the others. All of them have
   * to agree. If the chain reverts more, the source is read again from its start: so a handler may get an event a second time, or another one in its place, without being told that the first was reverted.
   */
  readonly forgets?: boolean;
};

const handlers: Handler[] = [];
/** Events in one log entry. */
const eventsMax = 20;
/** After this time the rest waits for the next entry. An entry that takes too long is ended, and writes nothing. */
const batchMsMax = 100;
/** Keyed by handler: the last batch at this node. */
const lastBatchByHandler = new Map<string, BatchAttempt>();
/** How often one event may be cut off for taking too long. */
const timeoutsMax = 3;
const retry = { firstMs: 1_000, mostMs: 600_000 } as const;
/** Enough to show why it failed. */
const errorLengthMax = 500;
const skippedMax = 100;
/** For sources that anyone can write to. */
const retention = { events: 10_000, textBytes: 40, items: 10 } as const;
/** Deleted at once. There are more only if a handler was behind, or an earlier version stored all. */
const deletedPerEntryMax = 100;

export function onEvents<Of extends Fields & OnChain>(
  definition: Service<Of>,
  source: string,
  handle: (event: ChainEvent, c: TimerContext<Of, null>) => void,
  { byAnyone = false, forgets = byAnyone }: HandlerOptions = {},
): void {
  const id = `${definition.name}/${source}`;
  const timer = definition.timer(`events of ${source}`, z.null(), (c) => {
    const tables = c as unknown as WriteContext;
    const batch = startBatch(id, tables.chainHandlers.get(id) ?? idle);
    const isDone = handleBatch(tables, { id, source, timer, byAnyone, forgets }, batch, (event) => {
      const result: unknown = handle(event, c);
      if (!(result instanceof Promise)) return;
      result.catch(() => undefined);
      throw new Error("it returned a promise: asynchronous work belongs in an effect");
    });
    batch.isOver = true;
    if (!isDone) c.at(c.now, timer, null);
  });
  handlers.push({ id, source, timer, byAnyone, forgets });
}

/** Services that are switched off at this node. */
const absent = new Set<string>();

/** Keeps the events that these services have not had yet, and notes which they have to undo, until they run again. */
export function keepEventsFor(services: readonly string[]): void {
  for (const name of services) absent.add(name);
}

/** The ids of a source's handlers: those at this node, and those of absent services that have handled it before. */
function listHandlerIds(
  { chainHandlers }: Pick<QueryContext<OnChain, unknown, unknown>, "chainHandlers">,
  prefix: string,
): string[] {
  const here = handlers.filter(({ source }) => source === prefix).map(({ id }) => id);
  const others = [...absent].map((name) => `${name}/${prefix}`);
  return [...here, ...others.filter((id) => chainHandlers.get(id) !== undefined)];
}

/** Whether no service still has to handle the event, or to undo it. */
export function isProcessed(
  { chainHandlers }: Pick<QueryContext<OnChain, unknown, unknown>, "chainHandlers">,
  source: string,
): (event: ChainEvent) => boolean {
  const all = listHandlerIds({ chainHandlers }, source).map((id) => chainHandlers.get(id) ?? idle);
  return ({ nth, state }) =>
    all.every(({ taken, undo }) => (state === "reverted" ? !undo.includes(nth) : nth <= taken));
}

/** Wakes all handlers that have something to do. */
export function wakeHandlers(
  c: Pick<WriteContext, "chainCursors" | "chainHandlers" | "at" | "now">,
): void {
  for (const { id, source, timer } of handlers) {
    const handling = c.chainHandlers.get(id) ?? idle;
    const total = c.chainCursors.get(source)?.total ?? 0;
    if (handling.isBusy || (handling.taken >= total && handling.undo.length === 0)) continue;
    c.chainHandlers.set(id, { ...handling, isBusy: true });
    c.at(c.now, timer, null);
  }
}

/** @param reverted the events that the chain reverted, the newest first */
export function undoEvents(
  c: Pick<WriteContext, "chainHandlers">,
  prefix: string,
  reverted: readonly number[],
): void {
  for (const id of new Set(listHandlerIds(c, prefix))) {
    const handling = c.chainHandlers.get(id) ?? idle;
    const taken = reverted.filter((nth) => nth <= handling.taken);
    if (taken.length > 0) {
      c.chainHandlers.set(id, { ...handling, undo: [...handling.undo, ...taken] });
    }
  }
}

/** For each handler: how many events wait, the next one with its earlier attempts, and the ones that were skipped. */
export function listUnprocessed(
  c: Pick<
    QueryContext<OnChain, unknown, unknown>,
    "chainEvents" | "chainCursors" | "chainHandlers"
  >,
) {
  return handlers.flatMap(({ id, source }) => {
    const handling = c.chainHandlers.get(id) ?? idle;
    const { taken, undo, attempts, error, retryMs, passed } = handling;
    const skipped = passed.flatMap(({ nth, error }) => {
      const event = c.chainEvents.get(newestFirst(source, nth));
      const progress = { waiting: 0, attempts: 1, error, retryMs: null, isPassedOver: true };
      return event === undefined ? [] : [{ handler: id, event, ...progress }];
    });
    const { event } = findNextEvent(c, source, handling);
    if (event === null) return skipped;
    const waiting = (c.chainCursors.get(source)?.total ?? 0) - taken + undo.length;
    return [
      ...skipped,
      { handler: id, event, waiting, attempts, error, retryMs, isPassedOver: false },
    ];
  });
}

/** @returns whether the handler is idle until there is more or a failed event is retried */
function handleBatch(
  c: WriteContext,
  { id, source, timer, byAnyone }: Handler,
  { alone, ended }: BatchAttempt,
  handle: (event: ChainEvent) => void,
): boolean {
  const sinceMs = performance.now();
  for (let count = 0; count < (alone > 0 ? 1 : eventsMax); count += 1) {
    if (count > 0 && performance.now() - sinceMs > batchMsMax) break;
    const handling = c.chainHandlers.get(id) ?? idle;
    const { event, after } = findNextEvent(c, source, handling);
    if (event === null) {
      // The next batch may begin at the same place without this one having failed.
      if (count === 0) lastBatchByHandler.delete(id);
      c.chainHandlers.set(id, { ...after, isBusy: false });
      return true;
    }
    const done = { ...after, attempts: 0, error: null, retryMs: null };
    try {
      if (ended >= timeoutsMax) throw new Error(`it took too long, ${ended} times`);
      // A skipped event had no effect, so there is nothing to revert.
      const isUndone = event.state === "reverted";
      const wasSkipped = isUndone && handling.passed.some(({ nth }) => nth === event.nth);
      if (!wasSkipped) c.attempt(() => handle(event));
      c.chainHandlers.set(id, done);
    } catch (error) {
      const reason = getErrorMessage(error).slice(0, errorLengthMax).toWellFormed();
      if (!byAnyone) {
        const attempts = handling.attempts + 1;
        const retryMs = c.now + Math.min(retry.firstMs * 2 ** (attempts - 1), retry.mostMs);
        c.chainHandlers.set(id, { ...handling, attempts, error: reason, retryMs });
        c.at(retryMs, timer, null);
        return true;
      }
      const passed = [...handling.passed, { nth: event.nth, error: reason }].slice(-skippedMax);
      c.chainHandlers.set(id, { ...done, passed });
    }
    if (byAnyone) shorten(c, event);
    deleteOldEvents(c, id, source);
  }
  return false;
}

function shorten({ chainEvents }: Pick<WriteContext, "chainEvents">, event: ChainEvent): void {
  const { source, nth, state } = event;
  if (state === "reverted") return;
  const args = truncateValue(
    event.args,
    retention.textBytes,
    retention.items,
  ) as ChainEvent["args"];
  if (!isDeepStrictEqual(args, event.args)) {
    const raw = event.raw && { topics: event.raw.topics, data: null };
    chainEvents.set(newestFirst(source, nth), { ...event, args, ...(raw && { raw }) });
  }
}

function deleteOldEvents(
  { chainEvents, chainHandlers }: Pick<WriteContext, "chainEvents" | "chainHandlers">,
  by: string,
  prefix: string,
): void {
  const sourceHandlers = handlers.filter(({ source }) => source === prefix);
  if (!sourceHandlers.every(({ forgets }) => forgets)) return;
  const handled = listHandlerIds({ chainHandlers }, prefix).map((id) => {
    const { taken, undo } = chainHandlers.get(id) ?? idle;
    return Math.min(taken, ...undo);
  });
  const handling = chainHandlers.get(by) ?? idle;
  const { forgotten } = handling;
  const last = Math.min(Math.min(...handled) - retention.events, forgotten + deletedPerEntryMax);
  if (last <= forgotten) return;
  for (let nth = forgotten + 1; nth <= last; nth += 1) chainEvents.delete(newestFirst(prefix, nth));
  chainHandlers.set(by, { ...handling, forgotten: last });
}

/** How many of its first events were deleted, and so cannot be reverted one by one. */
export function countDeletedEvents(
  { chainHandlers }: Pick<WriteContext, "chainHandlers">,
  prefix: string,
): number {
  const sourceHandlers = handlers.filter(({ source }) => source === prefix);
  const counts = sourceHandlers.map(({ id, byAnyone }) => {
    const { taken, forgotten } = chainHandlers.get(id) ?? idle;
    // Earlier versions did not count them.
    return byAnyone ? Math.max(forgotten, taken - retention.events) : forgotten;
  });
  return Math.max(0, ...counts);
}

type BatchAttempt = {
  readonly place: string;
  /** How many events to handle one by one: the last batch that began here has failed. */
  readonly alone: number;
  /** How often a single event here was cut off for taking too long. Only a false `isOver` is left of such a try. */
  readonly ended: number;
  isOver: boolean;
};

function startBatch(id: string, { taken, undo, attempts }: HandlerState): BatchAttempt {
  const position = `${taken} ${undo.length} ${attempts}`;
  const last = lastBatchByHandler.get(id);
  const isRetry = last?.place === position;
  const alone = isRetry ? eventsMax : Math.max(0, (last?.alone ?? 0) - 1);
  const ended = isRetry ? last.ended + (last.isOver ? 0 : 1) : 0;
  const batch = { place: position, alone, ended, isOver: false };
  lastBatchByHandler.set(id, batch);
  return batch;
}

type NextEvent = { readonly event: ChainEvent | null; readonly after: HandlerState };

/** Reverted events come first, because all new ones build on the chain without them. */
export function findNextEvent(
  {
    chainEvents,
    chainCursors,
  }: Pick<QueryContext<OnChain, unknown, unknown>, "chainEvents" | "chainCursors">,
  source: string,
  handling: HandlerState,
): NextEvent {
  const [undone, ...undo] = handling.undo;
  if (undone !== undefined) {
    const event = chainEvents.get(newestFirst(source, undone));
    if (event === undefined) throw new Error(`${source} has lost its event ${undone}`);
    return { event, after: { ...handling, undo } };
  }
  const total = chainCursors.get(source)?.total ?? 0;
  let { taken } = handling;
  while (taken < total) {
    taken += 1;
    const event = chainEvents.get(newestFirst(source, taken));
    if (event?.state === "confirmed") return { event, after: { ...handling, taken } };
  }
  return { event: null, after: { ...handling, taken } };
}
