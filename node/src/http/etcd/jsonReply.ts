/** Sends the responses of etcd's API as JSON, piece by piece, and no faster than the client reads them. */
import type { ServerResponse } from "node:http";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import type { Steps } from "../../store/steps.ts";
import { onResponseOver } from "../message/responseOver.ts";
import type { ResponseConsumer } from "./context.ts";
import { jsonPieces } from "./json.ts";
import { type ReadAhead, startReadAhead } from "./readAhead.ts";

type JsonConsumer = ResponseConsumer & { hasBudget: boolean; piecesWritten: number | null };
export type JsonDestination = {
  readonly response: ServerResponse;
  readonly consumer: JsonConsumer;
};

export function createJsonConsumer(response: ServerResponse): JsonConsumer {
  return {
    hasBudget: false,
    piecesWritten: null,
    progress() {
      return this.piecesWritten;
    },
    disconnect: () => disconnect(response),
    onFinished(releaseBudget) {
      this.hasBudget = true;
      if (response.destroyed || response.req.socket.destroyed) releaseBudget();
      else onResponseOver(response, releaseBudget);
    },
  };
}

const slowReaderError = new Error("the client did not read its response");
/** Time for a client to read the next piece. */
const drainTimeoutMs = 30_000;

function disconnect(response: ServerResponse): void {
  response.destroy(slowReaderError);
  // A response that waits behind an earlier one has no socket of its own yet.
  response.req.socket.destroy();
}

/** Resolves once the client reads more, or has disconnected. */
async function untilDrained(response: ServerResponse): Promise<void> {
  // The response may have emitted `close` already.
  if (response.destroyed) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(() => {
    disconnect(response);
    resolve();
  }, drainTimeoutMs);
  response.once("drain", resolve).once("close", resolve);
  await promise;
  clearTimeout(timer);
  response.off("drain", resolve).off("close", resolve);
}

/** Largest piece that is written at once. */
const pieceBytes = 131_072;
/** Characters encoded per step, which takes about 0.3 ms. */
const charactersPerStep = 32_768;

/** A response up to this size has its length in the headers. A longer one is encoded while it is sent. */
const encodedAheadBytes = 2_097_152;

/** @throws ValueUnavailableError, perhaps after a part of the response */
export function sendJsonInPieces(
  destination: JsonDestination,
  schema: Message<unknown>,
  value: unknown,
): Promise<void> {
  return withJsonSource(schema, value, (source) => writeResponse(destination, source));
}

/** Sends one long response of a streaming call. */
export function sendResult(
  response: ServerResponse,
  schema: Message<unknown>,
  value: unknown,
): Promise<void> {
  return withJsonSource(schema, value, (source) => writeResult(response, source));
}

type JsonSource = { readonly pieces: Iterator<string>; readonly values: ReadAhead };

async function withJsonSource(
  schema: Message<unknown>,
  value: unknown,
  write: (source: JsonSource) => Promise<void>,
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
  { response, consumer }: JsonDestination,
  source: JsonSource,
): Promise<void> {
  for (;;) {
    const encoded = clientWork.runSteps(encodePieces(source, encodedAheadBytes));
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
        return isFlushed || (isLast && !consumer.hasBudget) ? null : untilDrained(response);
      });
      if (response.destroyed) return;
    }
    if (isLast) return void response.end(last);
  }
}

async function writeResult(response: ServerResponse, source: JsonSource): Promise<void> {
  response.write('{"result":');
  for (let isDone = false; !isDone;) {
    const { pieces, isLast } = await clientWork.runSteps(encodePieces(source, pieceBytes));
    if (response.destroyed || response.writableEnded) return;
    for (const piece of pieces) response.write(piece);
    if (isLast) response.write("}\n");
    else if (response.writableNeedDrain) await untilDrained(response);
    isDone = isLast;
  }
}

/** Encodes JSON until about `bytesMax` bytes have been produced, or the response is complete. */
function* encodePieces(
  source: JsonSource,
  bytesMax: number,
): Steps<{ readonly pieces: Buffer[]; readonly isLast: boolean }> {
  const pieces: Buffer[] = [];
  let [text, yieldedAt, length] = ["", 0, 0];
  const flushText = (): void => {
    const bytes = Buffer.from(text);
    for (let offset = 0; offset < bytes.length; offset += pieceBytes) {
      pieces.push(bytes.subarray(offset, offset + pieceBytes));
    }
    [text, yieldedAt] = ["", 0];
  };
  yield* source.values.load();
  while (length < bytesMax) {
    const next = source.pieces.next();
    if (next.done === true) break;
    text += next.value;
    length += next.value.length;
    if (text.length - yieldedAt < charactersPerStep) continue;
    yieldedAt = text.length;
    if (text.length >= pieceBytes) flushText();
    yield;
    yield* source.values.load();
  }
  flushText();
  return { pieces, isLast: length < bytesMax };
}

/** @param length null for a stream, such as a watch. nginx holds a stream back unless it is told not to buffer it */
export function writeHead(response: ServerResponse, status: number, length: number | null): void {
  const framing = length === null ? { "x-accel-buffering": "no" } : { "content-length": length };
  response.writeHead(status, { "content-type": "application/json", ...framing });
}
