/** Sends the responses of etcd's API as JSON, piece by piece, and no faster than the client reads them. */
import type { ServerResponse } from "node:http";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import type { Steps } from "../../store/steps.ts";
import type { ResponseConsumer } from "./context.ts";
import { jsonPieces } from "./json.ts";
import { type ReadAhead, startReadAhead } from "./readAhead.ts";

type JsonConsumer = ResponseConsumer & { hasRoom: boolean; piecesWritten: number | null };
export type JsonDestination = { readonly response: ServerResponse; readonly taker: JsonConsumer };

export function createJsonConsumer(response: ServerResponse): JsonConsumer {
  return {
    hasRoom: false,
    piecesWritten: null,
    progress() {
      return this.piecesWritten;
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
/** Time for a client to read the next piece. */
const drainTimeoutMs = 30_000;

/** @returns once the client reads more, or is gone */
async function untilDrained(response: ServerResponse): Promise<void> {
  // It may have emitted `close` already.
  if (response.destroyed) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(() => response.destroy(slowReaderError), drainTimeoutMs);
  response.once("drain", resolve).once("close", resolve);
  await promise;
  clearTimeout(timer);
  response.off("drain", resolve).off("close", resolve);
}

/** Largest piece that is written at once. */
const pieceBytes = 131_072;
/** About 0.3 ms of work. */
const encodedAtOnce = 32_768;

/** A response up to this size has its length in the headers. A longer one is encoded while it is sent. */
const encodedAheadBytes = 2_097_152;

/** @throws ValueUnavailableError, perhaps after a part of the response */
export function sendJsonInPieces(
  destination: JsonDestination,
  schema: Message<unknown>,
  value: unknown,
): Promise<void> {
  return withTexts(schema, value, (texts) => writeResponse(destination, texts));
}

/** Sends one long response of a streaming call. */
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

async function writeResponse(
  { response, taker: consumer }: JsonDestination,
  texts: Texts,
): Promise<void> {
  for (;;) {
    const encoded = clientWork.runSteps(encodePieces(texts, encodedAheadBytes));
    const { pieces, isLast } = encoded instanceof Promise ? await encoded : encoded;
    if (response.destroyed) return;
    const length = pieces.reduce((sum, piece) => sum + piece.length, 0);
    if (!response.headersSent) writeHead(response, 200, isLast ? length : null);
    const last = isLast ? pieces.pop() : undefined;
    for (const piece of pieces) {
      consumer.piecesWritten = (consumer.piecesWritten ?? 0) + 1;
      await clientWork.runLater(() => {
        const isFlushed = response.write(piece);
        // Without its own share of the response budget, a short response counts towards `sendBacklog`.
        return isFlushed || (isLast && !consumer.hasRoom) ? null : untilDrained(response);
      });
      if (response.destroyed) return;
    }
    if (isLast) return void response.end(last);
  }
}

async function writeResult(response: ServerResponse, texts: Texts): Promise<void> {
  response.write('{"result":');
  for (let isDone = false; !isDone; ) {
    const { pieces, isLast } = await clientWork.runSteps(encodePieces(texts, pieceBytes));
    if (response.destroyed || response.writableEnded) return;
    for (const piece of pieces) response.write(piece);
    if (isLast) response.write("}\n");
    else if (response.writableNeedDrain) await untilDrained(response);
    isDone = isLast;
  }
}

/** Takes texts until they have about `bytesMax`, or none is left. */
function* encodePieces(
  texts: Texts,
  bytesMax: number,
): Steps<{ readonly pieces: Buffer[]; readonly isLast: boolean }> {
  const pieces: Buffer[] = [];
  let [text, yieldedAt, length] = ["", 0, 0];
  const cut = (): void => {
    const bytes = Buffer.from(text);
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      pieces.push(bytes.subarray(at, at + pieceBytes));
    }
    [text, yieldedAt] = ["", 0];
  };
  yield* texts.values.load();
  while (length < bytesMax) {
    const next = texts.pieces.next();
    if (next.done === true) break;
    text += next.value;
    length += next.value.length;
    if (text.length - yieldedAt < encodedAtOnce) continue;
    yieldedAt = text.length;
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
