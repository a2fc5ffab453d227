/** Keeps the answers of a streaming call in order, while a long one among them takes its time. */
import { createAnswerRoom } from "./answerRoom.ts";
import type { CallSignal } from "./callSignal.ts";
import type { Taker } from "./context.ts";
import { type Lag, sendBacklog } from "./sendBacklog.ts";
import type { Answers } from "./streamTypes.ts";

export type Transport = Pick<Answers<unknown>, "send"> &
  Omit<Lag, "bytes"> &
  Pick<Taker, "progress"> & {
    readonly signal: CallSignal;
    /** Resolves once the whole answer is written, or the client is gone. */
    sendLong(response: unknown): Promise<void>;
    /** Called when the conversation may go on. */
    drained(): void;
  };

export type Outbox = Required<Pick<Answers<unknown>, "send" | "sendLong" | "reserve">> & {
  /** Call this when the client has taken everything that was written. */
  drained(): void;
};

/** Apart from the room for ranges, which have deadlines. */
const streamRoom = createAnswerRoom({
  bytesMax: 32 * 1_024 * 1_024,
  waitingMax: 10_000,
  takeMs: 4_000,
});

export function createOutbox(transport: Transport, room = streamRoom): Outbox {
  const { address, cut, progress, signal } = transport;
  const afterSending: (() => void)[] = [];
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
    for (const leave of afterSending.splice(0)) leave();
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
      if (bytes > 0) sendBacklog.track(waiting, { address, bytes, cut });
      if (waiting.push(() => transport.sendLong(response)) === 1) void sendAll();
    },
    reserve(reservedBytes) {
      let leave = (): void => undefined;
      const onOver = (given: () => void) => {
        leave = given;
      };
      return {
        turn: room.enter({ progress, cut, onOver }, reservedBytes, signal),
        release() {
          if (waiting.length === 0) leave();
          else afterSending.push(leave);
        },
      };
    },
    drained() {
      if (waiting.length === 0) transport.drained();
    },
  };
}
