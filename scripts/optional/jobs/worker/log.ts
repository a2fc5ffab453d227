/**
 * Sends a running job's output to the cluster. The job never waits for this: output that arrives too fast is dropped.
 */
import { RefusedError } from "../../../../node/client/index.ts";
import { pieceLengthMax } from "../../../../node/src/optional/jobs/schema.ts";

export type Piece = { readonly offset: number; readonly text: string };

export type Log = {
  add(text: string): void;
  /** Sends the remaining output, as far as the cluster accepts it now. Never rejects. */
  flush(): Promise<void>;
  end(): void;
};

const sendIntervalMs = 1_000;
const bufferedLengthMax = 3 * pieceLengthMax;

export function createLogSender(send: (piece: Piece) => Promise<unknown>): Log {
  let bufferedText = "";
  let droppedLength = 0;
  /** The current piece is resent unchanged until it is acknowledged, because the cluster may have it already. */
  let piece: Piece = { offset: 0, text: "" };
  let sending: Promise<void> | null = null;
  let isRefused = false;

  function takeNextText(): string {
    const note =
      droppedLength === 0
        ? ""
        : `\n[${droppedLength} characters came too fast, and are left out]\n`;
    const text = bufferedText.slice(0, pieceLengthMax - note.length);
    bufferedText = bufferedText.slice(text.length);
    droppedLength = 0;
    return note + text;
  }

  async function sendOne(): Promise<void> {
    if (piece.text === "") piece = { offset: piece.offset, text: takeNextText() };
    if (piece.text === "" || isRefused) return;
    try {
      await send(piece);
      piece = { offset: piece.offset + piece.text.length, text: "" };
    } catch (error) {
      // A refusal means that this worker no longer has the job, or that the member's release does not support job logs.
      isRefused = error instanceof RefusedError && error.status < 429;
    }
  }

  function sendSoon(): Promise<void> {
    sending ??= sendOne().finally(() => {
      sending = null;
    });
    return sending;
  }

  const timer = setInterval(sendSoon, sendIntervalMs);
  return {
    add(text) {
      droppedLength += Math.max(0, bufferedText.length + text.length - bufferedLengthMax);
      bufferedText = (bufferedText + text).slice(-bufferedLengthMax);
    },
    async flush() {
      do await sendSoon();
      while (bufferedText !== "" && piece.text === "");
    },
    end: () => clearInterval(timer),
  };
}
