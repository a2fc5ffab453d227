/**
 * One sealed call, for the page and for the member: padded Binary HTTP inside chunked Oblivious HTTP. It does not need
 * Node.js.
 */
import {
  type BinaryRequest,
  createStreamReader,
  padMessage,
  readStreamedHead,
  withLength,
  writeRequest,
  writeStreamedHead,
} from "./binaryHttp.ts";
import {
  chunkBytesMax,
  createResponseSealer,
  openChunkedResponse,
  sealChunkedRequest,
} from "./chunks.ts";
import { type Exchange, type KeyConfig, plaintextBytesMax } from "./encapsulation.ts";
import { type Bytes, concatBytes } from "./hpke.ts";

export type SealedCall = {
  /** The body of `POST /sealed`, which needs no header. A member refuses more than `sealedBytesMax`. */
  readonly sealed: Bytes;
  /**
   * Decrypts the body of the outer response. It rejects, or the returned body fails later, if the bytes are not the
   * member's whole response to this very call. Cancelling the returned body cancels the outer one.
   */
  openResponse(body: ReadableStream<Uint8Array>): Promise<Response>;
};

export async function sealCall(
  key: KeyConfig,
  request: Omit<BinaryRequest, "scheme" | "authority">,
): Promise<SealedCall> {
  const message = writeRequest({ ...request, scheme: "https", authority: "" });
  // The mark of the last chunk takes one byte.
  const padded = padMessage(message, plaintextBytesMax - 1);
  const { sealed, exchange } = await sealChunkedRequest(key, padded);
  return { sealed, openResponse: (body) => openResponse(exchange, body.getReader()) };
}

async function openResponse(
  exchange: Exchange,
  outer: ReadableStreamDefaultReader<Uint8Array>,
): Promise<Response> {
  const chunks = openChunkedResponse(exchange, createStreamReader({ next: () => outer.read() }));
  const message = createStreamReader(chunks);
  async function fail(error: unknown): Promise<never> {
    await outer.cancel().catch(() => undefined);
    throw error;
  }
  async function pull(controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> {
    const piece = await message.take(await message.readVarint());
    if (piece.length > 0) return controller.enqueue(piece);
    // Only padding follows, but the last chunk has to be genuine.
    for await (const _ of chunks);
    controller.close();
  }
  const { status, fields } = await readStreamedHead(message).catch(fail);
  const body = new ReadableStream<Uint8Array>({
    pull: (controller) => pull(controller).catch(fail),
    cancel: () => outer.cancel(),
  });
  const init = { status, headers: fields.map(([name, value]): [string, string] => [name, value]) };
  if (![204, 205, 304].includes(status)) return new Response(body, init);
  await new Response(body).arrayBuffer();
  return new Response(null, init);
}

const responseBytesMin = 1_024;
const eventBytesMin = 256;
const paddingBytesMax = 1_048_576;

/**
 * Yields the encrypted bytes of a response. To hide its length, zeros fill it up to a power of two. Binary HTTP allows
 * zeros only at the end, so the events of a stream are each filled up with a comment.
 */
export async function* sealResponse(
  exchange: Exchange,
  { status, headers }: Pick<Response, "status" | "headers">,
  body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Bytes, void> {
  const seal = await createResponseSealer(exchange);
  const isEventStream = headers.get("content-type")?.startsWith("text/event-stream") === true;
  let unsent = writeStreamedHead({ status, fields: [...headers] });
  let sentBytes = 0;
  // A stream's first event may take a while.
  if (isEventStream) {
    yield await seal(unsent, false);
    unsent = new Uint8Array();
  }
  for await (const piece of body) {
    if (piece.length === 0) continue;
    unsent = concatBytes(unsent, withLength(isEventStream ? padEvents(piece) : piece));
    const ready = isEventStream ? unsent.length : unsent.length - (unsent.length % chunkBytesMax);
    if (ready > 0) yield await seal(unsent.subarray(0, ready), false);
    sentBytes += ready;
    unsent = unsent.slice(ready);
  }
  // The first two zeros end the body and the trailers.
  const zeros = 2 + measurePadding(sentBytes + unsent.length + 2, responseBytesMin);
  yield await seal(concatBytes(unsent, new Uint8Array(zeros)), true);
}

/** A comment can only follow a whole line. A watch pads the pieces of a long line by itself. */
function padEvents(events: Uint8Array): Uint8Array {
  if (events.at(-1) !== "\n".charCodeAt(0)) return events;
  const comment = `:${" ".repeat(measurePadding(events.length + 2, eventBytesMin))}\n`;
  return concatBytes(events, new TextEncoder().encode(comment));
}

function measurePadding(length: number, lengthMin: number): number {
  const padded = Math.max(lengthMin, 2 ** Math.ceil(Math.log2(length)));
  return (padded - length) % paddingBytesMax;
}
