/**
 * Wraps a single put in a transaction before it is forwarded to the leader, and unwraps the response.
 *
 * Members send each other a put as a transaction with this one operation. In protobuf, a nested message is simply its
 * bytes after a tag and a length. So the put can be wrapped and unwrapped without decoding it.
 */

import { type Bytes, toBytes } from "../../store/bytes.ts";
import { decodeLatin1, scratchWriter, writeBytes, writeCharacters } from "../../store/codec.ts";

/** `TxnRequest.success`, `RequestOp.request_put`, `TxnResponse.responses` and `ResponseOp.response_put`. */
const tags = { success: "\x12", requestPut: "\x12", responses: "\x1a", responsePut: "\x12" };
/** `TxnResponse.succeeded`, which is true when the transaction has no compares. */
const succeeded = "\x10\x01";

/** @param put an encoded `PutRequest`, which must not lie in the scratch writer */
export function wrapPut(put: Uint8Array): Bytes {
  // Joined as bytes, because V8 would copy joined strings into a further string.
  const output = scratchWriter();
  const putHead = tags.requestPut + encodeVarint(put.length);
  writeCharacters(output, tags.success + encodeVarint(putHead.length + put.length) + putHead);
  writeBytes(output, put);
  return toBytes(decodeLatin1(output.bytes, 0, output.length));
}

/** @returns null when the transaction has more than one put, or another operation */
export function unwrapPut(transaction: string): string | null {
  const operation = readSoleField(tags.success, transaction, 0);
  return operation === null ? null : readSoleField(tags.requestPut, operation, 0);
}

/** @param putResponse an encoded `PutResponse`, which begins with its header */
export function wrapPutResponse(putResponse: string): Bytes {
  const response = encodeField(tags.responses, encodeField(tags.responsePut, putResponse));
  return toBytes(putResponse.slice(0, headerEnd(putResponse)) + succeeded + response);
}

/** `PutResponse.header` and `ResponseHeader.revision`. */
const [headerTag, revisionTag] = ["\x0a", "\x18"];

/** The leader's response to a transaction with one put that returns no previous value. */
export function encodePutResult(revision: number): Bytes {
  return wrapPutResponse(encodeField(headerTag, revisionTag + encodeVarint(revision)));
}

/** @throws Error when it is not the response to a transaction with one put */
export function unwrapPutResponse(txnResponse: string): string {
  const start = headerEnd(txnResponse) + succeeded.length;
  const response = readSoleField(tags.responses, txnResponse, start);
  const putResponse = response === null ? null : readSoleField(tags.responsePut, response, 0);
  if (putResponse === null) throw new Error("expected the response to one put");
  return putResponse;
}

/** The end of the header at the start of a response. The header has four numbers, so its length takes one byte. */
export function headerEnd(putResponse: string): number {
  return 2 + putResponse.charCodeAt(1);
}

function encodeField(tag: string, content: string): string {
  return tag + encodeVarint(content.length) + content;
}

function encodeVarint(value: number): string {
  let encoded = "";
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) {
    encoded += String.fromCharCode((rest % 128) + 128);
  }
  return encoded + String.fromCharCode(rest);
}

/** @returns the field at `start`, or null if it has a different tag or more data follows it */
function readSoleField(tag: string, message: string, start: number): string | null {
  if (message[start] !== tag) return null;
  let length = 0;
  let scale = 1;
  let offset = start + 1;
  for (; message.charCodeAt(offset) >= 128; offset += 1) {
    length += (message.charCodeAt(offset) - 128) * scale;
    scale *= 128;
  }
  length += message.charCodeAt(offset) * scale;
  return offset + 1 + length === message.length ? message.slice(offset + 1) : null;
}
