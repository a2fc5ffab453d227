/** Sends the answers of etcd's API as JSON, piece by piece, and no faster than the client takes them. */
import type { ServerResponse } from "node:http";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import type { Steps } from "../../store/steps.ts";
import type { Taker } from "./context.ts";
import { jsonPieces } from "./json.ts";
import { type ReadAhead, startReadAhead } from "./readAhead.ts";

type JsonTaker = Taker & { hasRoom: boolean; piecesTaken: number | null };
export type Receiver = { readonly response: ServerResponse; readonly taker: JsonTaker };

export function takerOf(response: ServerResponse): JsonTaker {
  return {
    hasRoom: false,
    piecesTaken: null,
    progress() {
      return this.piecesTaken;
    },
    cut: () => response.destroy(slowReaderError),
    onOver(leave) {
      this.hasRoom = true;
      if (response.destroyed) leave();
      else response.once("close", leave);
    },
  };
}

const slowReaderError = new Error("the client did not take its answer");
/** Time for a client to take the next piece. */
const takeMs = 30_000;

/** @returns once the client takes more, or is gone */
async function untilDrained(response: ServerResponse): Promise<void> {
  // It may have emitted `close` already.
  if (response.destroyed) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const late = setTimeout(() => response.destroy(slowReaderError), takeMs);
  response.once("drain", resolve).once("close", resolve);
  await promise;
  clearTimeout(late);
  response.off("drain", resolve).off("close", resolve);
}

/** Largest piece that is written at once. */
const pieceBytes = 131_072;
/** Some 0.3 ms of work. */
const madeAtOnce = 32_768;

/** An answer up to this size has its length in the headers. A longer one is made while it is sent. */
const madeAheadBytes = 2_097_152;

/** @throws ValueUnavailableError, perhaps after a part of the answer */
export function answerInPieces(
  to: Receiver,
  schema: Message<unknown>,
  value: unknown,
): Promise<void> {
  return withTexts(schema, value, (texts) => writeAnswer(to, texts));
}

/** Sends one long answer of a streaming call. */
export function sendResult(
  response: ServerResponse,
  schema: Message<unknown>,
  value: unknown,
): Promise<void> {
  return withTexts(schema, value, (texts) => writeResult(response, texts));
}

type Texts = { readonly pieces: Iterator<string>; readonly values: ReadAhead };

async function withTexts(
  schema: Message<unknown>,
  value: unknown,
  write: (texts: Texts) => Promise<void>,
): Promise<void> {
  const started = clientWork.runSteps(startReadAhead(value));
  const values = started instanceof Promise ? await started : started;
  try {
    await write({ pieces: jsonPieces(schema, value), values });
  } finally {
    values.release();
  }
}

async function writeAnswer({ response, taker }: Receiver, texts: Texts): Promise<void> {
  for (;;) {
    const made = clientWork.runSteps(piecesOf(texts, madeAheadBytes));
    const { pieces, isLast } = made instanceof Promise ? await made : made;
    if (response.destroyed) return;
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
    if (!response.headersSent) writeHead(response, 200, isLast ? length : null);
    const last = isLast ? pieces.pop() : undefined;
    for (const piece of pieces) {
      taker.piecesTaken = (taker.piecesTaken ?? 0) + 1;
      await clientWork.runLater(() => {
        const isTaken = response.write(piece);
        // Without room of its own, a short answer counts towards `sendBacklog`.
        return isTaken || (isLast && !taker.hasRoom) ? null : untilDrained(response);
      });
      if (response.destroyed) return;
    }
    if (isLast) return void response.end(last);
  }
}

async function writeResult(response: ServerResponse, texts: Texts): Promise<void> {
  response.write('{"result":');
  for (let isOver = false; !isOver; ) {
    const { pieces, isLast } = await clientWork.runSteps(piecesOf(texts, pieceBytes));
    if (response.destroyed || response.writableEnded) return;
    for (const piece of pieces) response.write(piece);
    if (isLast) response.write("}\n");
    else if (response.writableNeedDrain) await untilDrained(response);
    isOver = isLast;
  }
}

/** Takes texts until they have about `bytesMax`, or none is left. */
function* piecesOf(
  texts: Texts,
  bytesMax: number,
): Steps<{ readonly pieces: Buffer[]; readonly isLast: boolean }> {
  const pieces: Buffer[] = [];
  let [text, restedAt, length] = ["", 0, 0];
  const cut = (): void => {
    const bytes = Buffer.from(text);
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      pieces.push(bytes.subarray(at, at + pieceBytes));
    }
    [text, restedAt] = ["", 0];
  };
  yield* texts.values.load();
  while (length < bytesMax) {
    const next = texts.pieces.next();
    if (next.done === true) break;
    text += next.value;
    length += next.value.length;
    if (text.length - restedAt < madeAtOnce) continue;
    restedAt = text.length;
    if (text.length >= pieceBytes) cut();
    yield;
    yield* texts.values.load();
  }
  cut();
  return { pieces, isLast: length < bytesMax };
}

export function writeHead(response: ServerResponse, status: number, length: number | null): void {
  const known = length === null ? {} : { "content-length": length };
  response.writeHead(status, { "content-type": "application/json", ...known });
}
