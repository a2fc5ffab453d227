/** Keeps the answers of a streaming call in order, while a long one among them takes its time. */
import { type Lag, sendBacklog } from "./sendBacklog.ts";
import type { Answers } from "./streams.ts";

export type Transport = Pick<Answers<unknown>, "send"> &
  Omit<Lag, "bytes"> & {
    /** Resolves once the whole answer is written, or the client is gone. */
    sendLong(response: unknown): Promise<void>;
    /** Called when the conversation may go on. */
    drained(): void;
  };

export type Outbox = Required<Pick<Answers<unknown>, "send" | "sendLong">> & {
  /** Call this when the client has taken everything that was written. */
  drained(): void;
};

export function createOutbox(transport: Transport): Outbox {
  const { address, cut } = transport;
  const waiting: (() => unknown)[] = [];
  let bytes = 0;

  async function sendAll(): Promise<void> {
    try {
      for (const send of waiting) await send();
    } catch {
      cut();
    }
    waiting.length = 0;
    bytes = 0;
    sendBacklog.release(waiting);
    transport.drained();
  }

  return {
    send(response) {
      if (waiting.length === 0) return transport.send(response);
      waiting.push(() => transport.send(response));
      return false;
    },
    sendLong(response, heldBytes) {
      bytes += heldBytes;
      sendBacklog.track(waiting, { address, bytes, cut });
      if (waiting.push(() => transport.sendLong(response)) === 1) void sendAll();
    },
    drained() {
      if (waiting.length === 0) transport.drained();
    },
  };
}
