/**
 * Converts a single put for the way to the leader, and its answer on the way back.
 *
 * Members send each other a put as a transaction with this one operation. Releases without this file do the same, so
 * old and new ones can run side by side. In protobuf, a message in a field is its own bytes after a tag and a length.
 * So the transaction is wrapped around the put, and removed again, without decoding the content.
 */
import { type Bytes, bytesOf } from "../../store/bytes.ts";

/** `TxnRequest.success`, `RequestOp.request_put`, `TxnResponse.responses` and `ResponseOp.response_put`. */
const tags = { success: "\x12", requestPut: "\x12", responses: "\x1a", responsePut: "\x12" };
/** `TxnResponse.succeeded`, which is true when there are no guards. */
const succeeded = "\x10\x01";

/** @param put an encoded `PutRequest` */
export function transactionOf(put: string): Bytes {
  return bytesOf(inField(tags.success, inField(tags.requestPut, put)));
}

/** @returns null when the transaction has more than one put, or another operation */
export function putIn(transaction: string): string | null {
  const operation = onlyField(tags.success, transaction, 0);
  return operation === null ? null : onlyField(tags.requestPut, operation, 0);
}

/** @param answer an encoded `PutResponse`, which begins with its header */
export function transactionAnswerOf(answer: string): Bytes {
  const response = inField(tags.responses, inField(tags.responsePut, answer));
  return bytesOf(answer.slice(0, headerEnd(answer)) + succeeded + response);
}

/** @throws Error when it is not the answer to a transaction with one put */
export function putAnswerIn(transactionAnswer: string): string {
  const start = headerEnd(transactionAnswer) + succeeded.length;
  const response = onlyField(tags.responses, transactionAnswer, start);
  const answer = response === null ? null : onlyField(tags.responsePut, response, 0);
  if (answer === null) throw new Error("expected the answer to one put");
  return answer;
}

/** The end of the header at the start of an answer. The header has four numbers, so its length takes one byte. */
export function headerEnd(answer: string): number {
  return 2 + answer.charCodeAt(1);
}

function inField(tag: string, content: string): string {
  let length = "";
  let rest = content.length;
  for (; rest >= 128; rest = Math.floor(rest / 128)) {
    length += String.fromCharCode((rest % 128) + 128);
  }
  return tag + length + String.fromCharCode(rest) + content;
}

/** @returns the field at `start`, or null if it is another one or something follows it */
function onlyField(tag: string, message: string, start: number): string | null {
  if (message[start] !== tag) return null;
  let length = 0;
  let scale = 1;
  let at = start + 1;
  for (; message.charCodeAt(at) >= 128; at += 1) {
    length += (message.charCodeAt(at) - 128) * scale;
    scale *= 128;
  }
  length += message.charCodeAt(at) * scale;
  return at + 1 + length === message.length ? message.slice(at + 1) : null;
}
