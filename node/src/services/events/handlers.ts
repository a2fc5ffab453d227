/**
 * Lets a service handle chain events. The service includes `...onChain` in its tables, and calls `onEvents(jobs,
 * "jobbook", (event, context) => …)` once. The handler gets each event of the source `jobbook` exactly once and in order,
 * even across restarts and changes of leader. Its writes to the service's tables (`context`) are committed together with the
 * event.
 *
 * If the chain reverts events after they were handled, they are delivered again with `state: "reverted"`, newest first.
 *
 * If a handler throws or takes too long, the event is retried, blocks later events, and is listed by `GET
 * /api/v1/events/unprocessed`. If untrusted users can make a contract emit events, set `byAnyone` to skip failing
 * events instead, or at least set `forgets`.
 *
 * Measure deadlines against `context.chainTime.get()?.timestamp`.
 */
import { isDeepStrictEqual } from "node:util";
import { getErrorMessage } from "../../errors.ts";
import { reportCaught } from "../../framework/context.ts";
import { concealError } from "../../framework/privateTables.ts";
import {
  type Fields,
  type QueryContext,
  type Service,
  type TimerContext,
  z,
} from "../../framework/service.ts";
import { truncateValue } from "./abi.ts";
import { disabledServices, type Handler, handlers } from "./handlerRegistry.ts";
import {
  type ChainEvent,
  type HandlerState,
  initialHandlerState,
  newestFirst,
  onChain,
} from "./tables.ts";

export { type ChainEvent, onChain };

type OnChain = typeof onChain;
type WriteContext = TimerContext<OnChain, unknown>;
export type HandlerOptions = {
  /**
   * Set this for events that anyone can cause, so that they cannot block later events or fill the members' memory. An
   * event that fails is skipped, and listed by `/unprocessed`. Once an event is handled, its strings and arrays are
   * truncated. This option implies `forgets`.
   */
  readonly byAnyone?: boolean;
  /**
   * Keep only the last 10,000 events, and delete older events once all handlers of the source have processed them. This
   * applies only if every handler of the source sets it. If the chain reverts a deleted event, the source is read again
   * from its start. A handler may then get an event a second time, or a different event in its place, without being
   * notified of the revert.
   */
  readonly forgets?: boolean;
};

/** The maximum number of events that are handled in one log entry. */
const eventsMax = 20;
/**
 * After this time, the remaining events wait for the next log entry. An entry that takes too long is aborted, and
 * writes nothing.
 */
const batchMsMax = 100;
/** Keyed by handler: the last batch at this node. */
const lastBatchByHandler = new Map<string, BatchAttempt>();
/** How many times the handling of one event may time out. */
const timeoutsMax = 3;
const retry = { firstMs: 1_000, maxMs: 600_000 } as const;
/** Enough to show why it failed. */
const errorLengthMax = 500;
const skippedMax = 100;
/** Retention limits for sources that anyone can emit events to. */
const retention = { events: 10_000, textBytes: 40, items: 10 } as const;
/**
 * The maximum number of events that one log entry deletes. More are due only if a handler was behind, or if an earlier
 * version kept all events.
 */
const deletedPerEntryMax = 100;

export function onEvents<Tables extends Fields & OnChain>(
  definition: Service<Tables>,
  source: string,
  handle: (event: ChainEvent, context: TimerContext<Tables, null>) => void,
  { byAnyone = false, forgets = byAnyone }: HandlerOptions = {},
): void {
  const id = `${definition.name}/${source}`;
  const timer = definition.timer(`events of ${source}`, z.null(), (context) => {
    const tables = context as unknown as WriteContext;
    const batch = startBatch(id, tables.chainHandlers.get(id) ?? initialHandlerState);
    const isDone = handleBatch(tables, { id, source, timer, byAnyone, forgets }, batch, (event) => {
      let result: unknown;
      try {
        result = handle(event, context);
      } catch (error) {
        // The message is stored in a table that is not private.
        throw concealError(definition, error);
      }
      if (!(result instanceof Promise)) return;
      result.catch(() => undefined);
      throw new Error("it returned a promise: asynchronous work belongs in an effect");
    });
    batch.isFinished = true;
    if (!isDone) context.at(context.now, timer, null);
  });
  Object.assign(definition, { usesOnEvents: true });
  handlers.push({ id, source, timer, byAnyone, forgets });
}

/**
 * Marks these services as disabled. Until they run again, the events that they have not handled are kept, and the
 * events that they must undo are recorded.
 */
export function keepEventsFor(services: readonly string[]): void {
  for (const name of services) disabledServices.add(name);
}

/**
 * Returns the ids of a source's handlers: the handlers at this node, and the handlers of disabled services that have
 * handled the source before.
 */
function listHandlerIds(
  { chainHandlers }: Pick<QueryContext<OnChain, unknown, unknown>, "chainHandlers">,
  sourceName: string,
): string[] {
  const localIds = handlers.filter(({ source }) => source === sourceName).map(({ id }) => id);
  const disabledIds = [...disabledServices].map((name) => `${name}/${sourceName}`);
  return [...localIds, ...disabledIds.filter((id) => chainHandlers.get(id) !== undefined)];
}

/** Whether no service still has to handle the event, or to undo it. */
export function isProcessed(
  { chainHandlers }: Pick<QueryContext<OnChain, unknown, unknown>, "chainHandlers">,
  source: string,
): (event: ChainEvent) => boolean {
  const handlerStates = listHandlerIds({ chainHandlers }, source).map(
    (id) => chainHandlers.get(id) ?? initialHandlerState,
  );
  return ({ nth, state }) =>
    handlerStates.every(({ taken: lastHandledNth, undo }) =>
      state === "reverted" ? !undo.includes(nth) : nth <= lastHandledNth,
    );
}

/** Wakes all handlers that have something to do. */
export function wakeHandlers(
  context: Pick<WriteContext, "chainCursors" | "chainHandlers" | "at" | "now">,
): void {
  for (const { id, source, timer } of handlers) {
    const handlerState = context.chainHandlers.get(id) ?? initialHandlerState;
    const total = context.chainCursors.get(source)?.total ?? 0;
    if (handlerState.isBusy || (handlerState.taken >= total && handlerState.undo.length === 0))
      continue;
    context.chainHandlers.set(id, { ...handlerState, isBusy: true });
    context.at(context.now, timer, null);
  }
}

/** @param reverted the events that the chain reverted, the newest first */
export function undoEvents(
  context: Pick<WriteContext, "chainHandlers">,
  sourceName: string,
  reverted: readonly number[],
): void {
  for (const id of new Set(listHandlerIds(context, sourceName))) {
    const handlerState = context.chainHandlers.get(id) ?? initialHandlerState;
    const handledEvents = reverted.filter((nth) => nth <= handlerState.taken);
    if (handledEvents.length > 0) {
      context.chainHandlers.set(id, {
        ...handlerState,
        undo: [...handlerState.undo, ...handledEvents],
      });
    }
  }
}

/**
 * Lists for each handler: how many events are pending, the next event with its failed attempts, and the skipped events.
 */
export function listUnprocessed(
  context: Pick<
    QueryContext<OnChain, unknown, unknown>,
    "chainEvents" | "chainCursors" | "chainHandlers"
  >,
) {
  return handlers.flatMap(({ id, source }) => {
    const handlerState = context.chainHandlers.get(id) ?? initialHandlerState;
    const { taken: lastHandledNth, undo, attempts, error, retryMs, passed } = handlerState;
    const skipped = passed.flatMap(({ nth, error }) => {
      const event = context.chainEvents.get(newestFirst(source, nth));
      const progress = { waiting: 0, attempts: 1, error, retryMs: null, isPassedOver: true };
      return event === undefined ? [] : [{ handler: id, event, ...progress }];
    });
    const { event } = findNextEvent(context, source, handlerState);
    if (event === null) return skipped;
    const waiting = (context.chainCursors.get(source)?.total ?? 0) - lastHandledNth + undo.length;
    return [
      ...skipped,
      { handler: id, event, waiting, attempts, error, retryMs, isPassedOver: false },
    ];
  });
}

/** @returns whether the handler can stay idle until a new event arrives or a failed event is retried */
function handleBatch(
  context: WriteContext,
  { id, source, timer, byAnyone }: Handler,
  { singleEventBatchesLeft, timeoutCount }: BatchAttempt,
  handle: (event: ChainEvent) => void,
): boolean {
  const startMs = performance.now();
  for (let count = 0; count < (singleEventBatchesLeft > 0 ? 1 : eventsMax); count += 1) {
    if (count > 0 && performance.now() - startMs > batchMsMax) break;
    const handlerState = context.chainHandlers.get(id) ?? initialHandlerState;
    const { event, nextState } = findNextEvent(context, source, handlerState);
    if (event === null) {
      // Forget this batch, because the next batch may start at the same position and must not be mistaken for a retry.
      if (count === 0) lastBatchByHandler.delete(id);
      context.chainHandlers.set(id, { ...nextState, isBusy: false });
      return true;
    }
    const successState = { ...nextState, attempts: 0, error: null, retryMs: null };
    try {
      if (timeoutCount >= timeoutsMax) throw new Error(`it took too long, ${timeoutCount} times`);
      // A skipped event had no effect, so there is nothing to revert.
      const isReverted = event.state === "reverted";
      const wasSkipped = isReverted && handlerState.passed.some(({ nth }) => nth === event.nth);
      if (!wasSkipped) context.attempt(() => handle(event));
      context.chainHandlers.set(id, successState);
    } catch (error) {
      reportCaught(context, { what: `the handler of ${source}`, error });
      const reason = getErrorMessage(error).slice(0, errorLengthMax).toWellFormed();
      if (!byAnyone) {
        const attempts = handlerState.attempts + 1;
        const retryMs = context.now + Math.min(retry.firstMs * 2 ** (attempts - 1), retry.maxMs);
        context.chainHandlers.set(id, { ...handlerState, attempts, error: reason, retryMs });
        context.at(retryMs, timer, null);
        return true;
      }
      const passed = [...handlerState.passed, { nth: event.nth, error: reason }].slice(-skippedMax);
      context.chainHandlers.set(id, { ...successState, passed });
    }
    if (byAnyone) truncateStoredEvent(context, event);
    deleteOldEvents(context, id, source);
  }
  return false;
}

function truncateStoredEvent(
  { chainEvents }: Pick<WriteContext, "chainEvents">,
  event: ChainEvent,
): void {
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
  handlerId: string,
  sourceName: string,
): void {
  const sourceHandlers = handlers.filter(({ source }) => source === sourceName);
  if (!sourceHandlers.every(({ forgets }) => forgets)) return;
  const handled = listHandlerIds({ chainHandlers }, sourceName).map((id) => {
    const { taken: lastHandledNth, undo } = chainHandlers.get(id) ?? initialHandlerState;
    return Math.min(lastHandledNth, ...undo);
  });
  const handlerState = chainHandlers.get(handlerId) ?? initialHandlerState;
  const { forgotten } = handlerState;
  const lastToDelete = Math.min(
    Math.min(...handled) - retention.events,
    forgotten + deletedPerEntryMax,
  );
  if (lastToDelete <= forgotten) return;
  for (let nth = forgotten + 1; nth <= lastToDelete; nth += 1)
    chainEvents.delete(newestFirst(sourceName, nth));
  chainHandlers.set(handlerId, { ...handlerState, forgotten: lastToDelete });
}

/** How many of the source's oldest events were deleted, and so cannot be reverted individually. */
export function countDeletedEvents(
  { chainHandlers }: Pick<WriteContext, "chainHandlers">,
  sourceName: string,
): number {
  const sourceHandlers = handlers.filter(({ source }) => source === sourceName);
  const counts = sourceHandlers.map(({ id, byAnyone }) => {
    const { taken: lastHandledNth, forgotten } = chainHandlers.get(id) ?? initialHandlerState;
    // Earlier versions did not count the events that they deleted.
    return byAnyone ? Math.max(forgotten, lastHandledNth - retention.events) : forgotten;
  });
  return Math.max(0, ...counts);
}

type BatchAttempt = {
  readonly position: string;
  /** How many more events to handle one per batch, because a batch at this position has failed. */
  readonly singleEventBatchesLeft: number;
  /** How many times the event at this position has timed out. A timeout is detected by `isFinished` still being false. */
  readonly timeoutCount: number;
  isFinished: boolean;
};

function startBatch(
  id: string,
  { taken: lastHandledNth, undo, attempts }: HandlerState,
): BatchAttempt {
  const position = `${lastHandledNth} ${undo.length} ${attempts}`;
  const lastBatch = lastBatchByHandler.get(id);
  const isRetry = lastBatch?.position === position;
  const singleEventBatchesLeft = isRetry
    ? eventsMax
    : Math.max(0, (lastBatch?.singleEventBatchesLeft ?? 0) - 1);
  const timeoutCount = isRetry ? lastBatch.timeoutCount + (lastBatch.isFinished ? 0 : 1) : 0;
  const batch = {
    position,
    singleEventBatchesLeft,
    timeoutCount,
    isFinished: false,
  };
  lastBatchByHandler.set(id, batch);
  return batch;
}

type NextEvent = { readonly event: ChainEvent | null; readonly nextState: HandlerState };

/**
 * Returns the handler's next event. Reverted events come first, because new events belong to a fork that does not
 * contain them.
 */
export function findNextEvent(
  {
    chainEvents,
    chainCursors,
  }: Pick<QueryContext<OnChain, unknown, unknown>, "chainEvents" | "chainCursors">,
  source: string,
  handlerState: HandlerState,
): NextEvent {
  const [revertedNth, ...undo] = handlerState.undo;
  if (revertedNth !== undefined) {
    const event = chainEvents.get(newestFirst(source, revertedNth));
    if (event === undefined) throw new Error(`${source} has lost its event ${revertedNth}`);
    return { event, nextState: { ...handlerState, undo } };
  }
  const total = chainCursors.get(source)?.total ?? 0;
  let { taken: lastHandledNth } = handlerState;
  while (lastHandledNth < total) {
    lastHandledNth += 1;
    const event = chainEvents.get(newestFirst(source, lastHandledNth));
    if (event?.state === "confirmed")
      return { event, nextState: { ...handlerState, taken: lastHandledNth } };
  }
  return { event: null, nextState: { ...handlerState, taken: lastHandledNth } };
}
