/** Splits the body of a streaming JSON call into its requests. They follow each other, with or without white space. */
import type { IncomingMessage } from "node:http";
import { tooLarge } from "../message/body.ts";
import { incompleteMessages, requestBytesMax } from "./messages.ts";
import type { BacklogEntry } from "./sendBacklog.ts";

/** Maximum size of one request. Base64 makes it a third longer. */
export const bodyBytesMax = Math.floor((requestBytesMax * 4) / 3);

const [quote, backslash] = Buffer.from('"\\');
const [openingBrace, closingBrace, openingBracket, closingBracket] = Buffer.from("{}[]");
const whiteSpace = new Set(Buffer.from(" \t\r\n"));

/**
 * Yields the pieces of each request, and reads on only when the next one is wanted. The parser finds any syntax error.
 * An empty body is one empty request.
 *
 * @throws RequestError request.tooLarge
 */
export async function* readJsonRequests(
  body: IncomingMessage,
  client: Omit<BacklogEntry, "bytes">,
): AsyncGenerator<Buffer[]> {
  const findEnd = createEndFinder();
  const pieces: Buffer[] = [];
  let bytes = 0;
  let isEmpty = true;
  try {
    for await (let chunk of body.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      while (chunk.length > 0) {
        const start = bytes > 0 ? 0 : chunk.findIndex((byte) => !whiteSpace.has(byte));
        if (start < 0) break;
        const end = findEnd(chunk);
        // A copy, because a view would hold the whole chunk, and only its own bytes are counted.
        const piece = Buffer.from(chunk.subarray(start, end ?? chunk.length));
        chunk = chunk.subarray(start + piece.length);
        pieces.push(piece);
        bytes += piece.length;
        if (bytes > bodyBytesMax) throw tooLarge(bodyBytesMax);
        if (end === null) {
          incompleteMessages.track(body, { ...client, bytes });
          break;
        }
        incompleteMessages.release(body);
        bytes = 0;
        isEmpty = false;
        yield pieces.splice(0);
      }
    }
    if (isEmpty || bytes > 0) yield pieces;
  } finally {
    incompleteMessages.release(body);
    // The connection's next request begins after the rest.
    body.resume();
  }
}

/** @returns a function that takes the next bytes, and returns the offset after the value's end; null if it goes on */
function createEndFinder(): (chunk: Buffer) => number | null {
  let depth = 0;
  let place: "outside" | "string" | "escape" = "outside";
  return (chunk) => {
    for (let offset = 0; offset < chunk.length; offset += 1) {
      const byte = chunk[offset];
      if (place === "escape") place = "string";
      else if (byte === quote) place = place === "string" ? "outside" : "string";
      else if (place === "string") place = byte === backslash ? "escape" : "string";
      else if (byte === openingBrace || byte === openingBracket) depth += 1;
      else if (byte === closingBrace || byte === closingBracket) {
        depth = Math.max(0, depth - 1);
        if (depth === 0) return offset + 1;
      }
    }
    return null;
  };
}
