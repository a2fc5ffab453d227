/** Keeps the responses of a streaming call in order while a long one is being sent. */

import { sizeBudget } from "../../lib/memoryLimit.ts";
import type { CallSignal } from "./callSignal.ts";
import type { ResponseConsumer } from "./context.ts";
import { createResponseBudget } from "./responseBudget.ts";
import { type BacklogEntry, sendBacklog } from "./sendBacklog.ts";
import type { ResponseStream } from "./streamTypes.ts";

export type Transport = Pick<ResponseStream<unknown>, "send"> &
  Omit<BacklogEntry, "bytes"> &
  Pick<ResponseConsumer, "progress"> & {
    readonly signal: CallSignal;
    /** Resolves once the whole response is written, or the client has disconnected. */
    sendLong(response: unknown): Promise<void>;
    /** Called when the stream's handler may continue. */
    drained(): void;
  };

export type Outbox = Required<Pick<ResponseStream<unknown>, "send" | "sendLong" | "reserve">> & {
  /** Call this when the client has read everything that was written. */
  drained(): void;
};

/** The memory budget for streams. It is separate from the budget for range requests, which have deadlines. */
const streamBudget = createResponseBudget({
  bytesMax: sizeBudget(32),
  waitingMax: 10_000,
  stallTimeoutMs: 4_000,
});

export function createOutbox(transport: Transport, budget = streamBudget): Outbox {
  const { address, disconnect, progress, signal } = transport;
  const pendingReleases: (() => void)[] = [];
  const queuedSends: (() => unknown)[] = [];
  let bytes = 0;

  async function sendAll(): Promise<void> {
    try {
      for (const send of queuedSends) await send();
    } catch {
      disconnect();
    }
    queuedSends.length = 0;
    bytes = 0;
    sendBacklog.release(queuedSends);
    for (const releaseReservation of pendingReleases.splice(0)) releaseReservation();
    transport.drained();
  }

  return {
    send(response) {
      if (queuedSends.length === 0) return transport.send(response);
      queuedSends.push(() => transport.send(response));
      return false;
    },
    sendLong(response, heldBytes) {
      bytes += heldBytes;
      if (bytes > 0) sendBacklog.track(queuedSends, { address, bytes, disconnect });
      if (queuedSends.push(() => transport.sendLong(response)) === 1) void sendAll();
    },
    reserve(reservedBytes) {
      let releaseReservation = (): void => undefined;
      const onDone = (callback: () => void) => {
        releaseReservation = callback;
      };
      return {
        ready: budget.acquire({ progress, disconnect, onFinished: onDone }, reservedBytes, signal),
        release() {
          if (queuedSends.length === 0) releaseReservation();
          else pendingReleases.push(releaseReservation);
        },
      };
    },
    drained() {
      if (queuedSends.length === 0) transport.drained();
    },
  };
}
