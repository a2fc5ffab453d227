/** Sends a running job's output to the cluster. The job never waits for that: what comes too fast is left out. */
import { RefusedError } from "../../../node/client/index.ts";
import { pieceLengthMax } from "../../../node/src/services/jobs/schema.ts";

export type Piece = { readonly offset: number; readonly text: string };

export type Log = {
  add(text: string): void;
  /** Sends what is left, as far as the cluster takes it now. Never rejects. */
  flush(): Promise<void>;
  end(): void;
};

const everyMs = 1_000;
const waitingMax = 3 * pieceLengthMax;

export function createLogSender(send: (piece: Piece) => Promise<unknown>): Log {
  let waiting = "";
  let leftOut = 0;
  /** It is sent again unchanged until it is acknowledged, because the cluster may have it already. */
  let piece: Piece = { offset: 0, text: "" };
  let sending: Promise<void> | null = null;
  let isRefused = false;

  function takeNextText(): string {
    const note = leftOut === 0 ? "" : `\n[${leftOut} characters came too fast, and are left out]\n`;
    const text = waiting.slice(0, pieceLengthMax - note.length);
    waiting = waiting.slice(text.length);
    leftOut = 0;
    return note + text;
  }

  async function sendOne(): Promise<void> {
    if (piece.text === "") piece = { offset: piece.offset, text: takeNextText() };
    if (piece.text === "" || isRefused) return;
    try {
      await send(piece);
      piece = { offset: piece.offset + piece.text.length, text: "" };
    } catch (error) {
      // The job is no longer this worker's, or the member is of a release without logs.
      isRefused = error instanceof RefusedError && error.status < 429;
    }
  }

  function sendSoon(): Promise<void> {
    sending ??= sendOne().finally(() => {
      sending = null;
    });
    return sending;
  }

  const timer = setInterval(sendSoon, everyMs);
  return {
    add(text) {
      leftOut += Math.max(0, waiting.length + text.length - waitingMax);
      waiting = (waiting + text).slice(-waitingMax);
    },
    async flush() {
      do await sendSoon();
      while (waiting !== "" && piece.text === "");
    },
    end: () => clearInterval(timer),
  };
}
