/**
 * A memory budget for large responses. Together they use at most `bytesMax`, and further responses wait until an
 * earlier one has been sent.
 *
 * A client that reads nothing for a while is disconnected if other clients are waiting for memory. The kernel buffers
 * megabytes, so a very slow client cannot be told apart from one that has stalled. A client that trickles is
 * disconnected too, once it has had its memory for five minutes.
 */

import { recordRefusal } from "../../lib/loadLimits.ts";
import { sizeBudget } from "../../lib/memoryLimit.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { measureKeyValues } from "../../stateMachine/etcd/keyValues.ts";
import { largeResponseBytes } from "../../stateMachine/etcd/range.ts";
import type { RangeResponse } from "../../stateMachine/etcd/schema.ts";
import { type CallSignal, toAbortSignal } from "./callSignal.ts";
import type { Call, ResponseConsumer } from "./context.ts";

export type ResponseBudget = {
  /**
   * Rejects with EtcdError noAnswerRoom.
   *
   * @returns null if the memory is available now
   */
  acquire(consumer: ResponseConsumer, bytes: number, signal: CallSignal): Promise<void> | null;
};

export type BudgetLimits = {
  /** A single response may exceed this limit if it is the only one. */
  readonly bytesMax: number;
  readonly waitingMax: number;
  /** Time in which a client must read part of its response while other clients are waiting. */
  readonly stallTimeoutMs: number;
};

const turnMsMax = 300_000;

type ConsumerProgress = { progress: number | null; sinceMs: number; readonly begunMs: number };
type Waiter = {
  readonly consumer: ResponseConsumer;
  readonly bytes: number;
  readonly start: () => void;
};

export function createResponseBudget({
  bytesMax,
  waitingMax,
  stallTimeoutMs,
}: BudgetLimits): ResponseBudget {
  const consumers = new Map<ResponseConsumer, ConsumerProgress>();
  const waiting = new Set<Waiter>();
  let totalBytes = 0;
  let timer: NodeJS.Timeout | undefined;

  function hasRoom(bytes: number): boolean {
    return consumers.size === 0 || totalBytes + bytes <= bytesMax;
  }

  function allocate(consumer: ResponseConsumer, bytes: number): void {
    totalBytes += bytes;
    consumers.set(consumer, { progress: null, sinceMs: 0, begunMs: performance.now() });
    consumer.onFinished(() => {
      if (!consumers.delete(consumer)) return;
      totalBytes -= bytes;
      admitWaiters();
    });
  }

  function admitWaiters(): void {
    for (const waiter of waiting) {
      if (!hasRoom(waiter.bytes)) break;
      waiting.delete(waiter);
      allocate(waiter.consumer, waiter.bytes);
      waiter.start();
    }
    if (waiting.size > 0) timer ??= setInterval(disconnectIdle, stallTimeoutMs / 4).unref();
    else {
      clearInterval(timer);
      timer = undefined;
    }
  }

  function disconnectIdle(): void {
    const nowMs = performance.now();
    for (const [consumer, state] of consumers) {
      const progress = consumer.progress();
      if (waiting.size > 0 && nowMs - state.begunMs >= turnMsMax) consumer.disconnect();
      else if (progress === null || progress !== state.progress) {
        state.progress = progress;
        state.sinceMs = nowMs;
      } else if (nowMs - state.sinceMs >= stallTimeoutMs) consumer.disconnect();
    }
  }

  return {
    acquire(consumer, bytes, signal) {
      if (waiting.size === 0 && hasRoom(bytes)) {
        allocate(consumer, bytes);
        return null;
      }
      if (waiting.size >= waitingMax) return Promise.reject(refuseForLackOfRoom());
      return new Promise((resolve, reject) => {
        const abortSignal = toAbortSignal(signal);
        const onAbort = (): void => {
          waiting.delete(waiter);
          reject(refuseForLackOfRoom());
          admitWaiters();
        };
        const start = (): void => {
          abortSignal.removeEventListener("abort", onAbort);
          resolve();
        };
        const waiter = { consumer, bytes, start };
        abortSignal.addEventListener("abort", onAbort, { once: true });
        waiting.add(waiter);
        admitWaiters();
      });
    },
  };
}

function refuseForLackOfRoom(): EtcdError {
  recordRefusal("largeReads");
  return new EtcdError("noAnswerRoom");
}

const rangeBudget = createResponseBudget({
  bytesMax: sizeBudget(48),
  waitingMax: 1_000,
  stallTimeoutMs: 4_000,
});

/** Smaller responses do not count towards the budget: other limits apply to them. */
const largeBytes = largeResponseBytes;
/**
 * The most memory that is counted for a response's encoded bytes, because a longer response is encoded while it is
 * sent.
 */
const encodedBytesMax = 2 * 1_024 * 1_024;
/**
 * The memory for one key in a response that is not encoded yet. The key itself is shared with the store, and so is its
 * value unless the value is in a file.
 */
const keyBytes = 100;

/**
 * Runs `read` within the budget. If the response has to wait for memory, it is read again afterwards, so that the first
 * result is not held in memory meanwhile.
 */
export async function readWithinBudget(
  { consumer, signal }: Call,
  read: () => Promise<RangeResponse>,
  budget: ResponseBudget = rangeBudget,
): Promise<RangeResponse> {
  const response = await read();
  if (consumer === undefined) return response;
  const bytes = measureKeyValues(response.kvs, encodedBytesMax) + keyBytes * response.kvs.length;
  const budgetWait = bytes < largeBytes ? null : budget.acquire(consumer, bytes, signal);
  return budgetWait === null ? response : budgetWait.then(read);
}

/** Whether the response should be encoded while it is sent. */
export function isLarge({ kvs }: RangeResponse): boolean {
  return measureKeyValues(kvs, largeBytes) + keyBytes * kvs.length >= largeBytes;
}
