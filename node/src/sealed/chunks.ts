/**
 * Encrypts a request and its response in chunks, so that the response can be a stream. It does not need Node.js.
 *
 * Each chunk has its position in its nonce, and the last chunk is marked. So a reader notices if a chunk is changed,
 * dropped, repeated or moved, and if the end is cut off.
 *
 * @see draft-ietf-ohai-chunked-ohttp, "Chunked Oblivious HTTP Messages"
 */
import { createStreamReader, type StreamReader, withLength } from "./binaryHttp.ts";
import {
  acceptRequest,
  deriveResponseKey,
  type Exchange,
  type KeyConfig,
  prefixBytes,
  type Recipient,
  secretBytes,
  startRequest,
} from "./encapsulation.ts";
import { type Bytes, concatBytes } from "./hpke.ts";

export const chunkedResponseType = "message/ohttp-chunked-res";
/** The plaintext of one chunk of a response. */
export const chunkBytesMax = 16_384;

const requestLabel = "message/bhttp chunked request";
const responseLabel = "message/bhttp chunked response";
/** The associated data of the last chunk, and of the others. */
const final = new TextEncoder().encode("final");
const notFinal = new Uint8Array();
/** It stands in place of the last chunk's length. */
const finalIndicator = Uint8Array.of(0);
const tagBytes = 16;
/** Enough for the largest request in full chunks. Many small chunks would be expensive to decrypt. */
const requestChunksMax = 65;

type Cipher = (bytes: Uint8Array, associatedData: Uint8Array) => Promise<Uint8Array>;

/** The whole request is one final chunk. */
export async function sealChunkedRequest(
  key: KeyConfig,
  request: Uint8Array,
): Promise<{ readonly sealed: Bytes; readonly exchange: Exchange }> {
  const { prefix, exchange } = await startRequest(key, requestLabel);
  const sealed = concatBytes(prefix, finalIndicator, await exchange.context.Seal(request, final));
  return { sealed, exchange };
}

/** Rejects unless the whole request was encrypted to that key. */
export async function openChunkedRequest(
  recipient: Recipient,
  sealed: Uint8Array,
): Promise<{ readonly request: Bytes; readonly exchange: Exchange }> {
  const exchange = await acceptRequest(recipient, sealed, requestLabel);
  const reader = createStreamReader([sealed.subarray(prefixBytes)].values());
  const open: Cipher = (bytes, associatedData) => exchange.context.Open(bytes, associatedData);
  const chunks: Uint8Array[] = [];
  for await (const chunk of openChunks(reader, open, sealed.length)) {
    if (chunks.push(chunk) > requestChunksMax) throw new Error("the request has too many chunks");
  }
  return { request: concatBytes(...chunks), exchange };
}

/** @returns a function that encrypts the next bytes of the response. Await each call before the next one. */
export async function createResponseSealer(
  exchange: Exchange,
  responseNonce: Uint8Array = crypto.getRandomValues(new Uint8Array(secretBytes)),
): Promise<(plaintext: Uint8Array, isLast: boolean) => Promise<Bytes>> {
  const seal = await createResponseCipher(exchange, responseNonce, "Seal");
  const unsent = [responseNonce];
  return async (plaintext, isLast) => {
    let rest = plaintext;
    while (rest.length > (isLast ? chunkBytesMax : 0)) {
      unsent.push(withLength(await seal(rest.subarray(0, chunkBytesMax), notFinal)));
      rest = rest.subarray(chunkBytesMax);
    }
    if (isLast) unsent.push(finalIndicator, await seal(rest, final));
    return concatBytes(...unsent.splice(0));
  };
}

/** Yields the plaintext of each chunk. It ends without an error only after the genuine last chunk. */
export async function* openChunkedResponse(
  exchange: Exchange,
  reader: StreamReader,
): AsyncGenerator<Uint8Array, void> {
  const open = await createResponseCipher(exchange, await reader.take(secretBytes), "Open");
  yield* openChunks(reader, open, chunkBytesMax + tagBytes);
}

async function* openChunks(reader: StreamReader, open: Cipher, sealedBytesMax: number) {
  for (let length = await reader.readVarint(); length > 0; length = await reader.readVarint()) {
    if (length <= tagBytes || length > sealedBytesMax)
      throw new Error(`a chunk has the invalid length ${length}`);
    yield await open(await reader.take(length), notFinal);
  }
  // The last chunk extends to the end. With one byte too many, it does not decrypt.
  yield await open(await reader.takeUpTo(sealedBytesMax + 1), final);
}

async function createResponseCipher(
  exchange: Exchange,
  responseNonce: Uint8Array,
  direction: "Seal" | "Open",
): Promise<Cipher> {
  const { key, nonce } = await deriveResponseKey(exchange, responseNonce, responseLabel);
  const { aead } = exchange.algorithms;
  let counter = 0n;
  return (bytes, associatedData) => {
    const chunkNonce = concatBytes(nonce);
    const lastBytes = new DataView(chunkNonce.buffer, nonce.length - 8);
    lastBytes.setBigUint64(0, lastBytes.getBigUint64(0) ^ counter);
    counter += 1n;
    return aead[direction](key, chunkNonce, associatedData, bytes);
  };
}
