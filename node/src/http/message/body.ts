/** Reads request bodies up to a size limit, so that no client can make a node buffer more. */

import { quoted } from "../../errors.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Steps } from "../../store/steps.ts";
import { RequestError } from "./problem.ts";

const bodyBytesMax = 64 * 1024;

/** @throws RequestError request.tooLarge, request.malformed, request.contentEncoding */
export async function readBody(request: Request, bytesMax = bodyBytesMax): Promise<string> {
  const bytes = await readBytes(request, bytesMax);
  return bytes.length === 0 ? "" : decodeBody(bytes, request.headers.get("content-encoding"));
}

/**
 * The bytes as they were sent.
 *
 * @param takePiece gets each piece as it comes, and the returned bytes are empty
 * @throws RequestError request.tooLarge, request.malformed
 */
export async function readBytes(
  request: Request,
  bytesMax: number,
  takePiece?: (piece: Uint8Array) => void,
): Promise<Uint8Array> {
  const length = request.headers.get("content-length");
  if (length === "0") return new Uint8Array(0);
  if (length !== null && Number(length) > bytesMax) throw tooLarge(bytesMax);
  // The HTTP parser enforces the length that the client declared.
  const isShort = length !== null && Number(length) <= copiedBytesPerStep;
  if (isShort && takePiece === undefined) return await rejectIfTruncated(readWhole(request));
  const pieces: Uint8Array[] = [];
  await rejectIfTruncated(
    readPieces(request, bytesMax, takePiece ?? ((piece) => pieces.push(piece))),
  );
  return clientWork.runSteps(joinSteps(pieces));
}

/** Longer bodies are copied in steps, because the first write to newly allocated memory takes up to 4 ms per MB. */
const copiedBytesPerStep = 131_072;

async function readWhole(request: Request): Promise<Uint8Array> {
  return new Uint8Array(await request.arrayBuffer());
}

async function readPieces(
  request: Request,
  bytesMax: number,
  take: (piece: Uint8Array) => void,
): Promise<void> {
  let bytes = 0;
  for await (const piece of request.body ?? []) {
    bytes += piece.length;
    if (bytes > bytesMax) throw tooLarge(bytesMax);
    take(piece);
  }
}

function* joinSteps(pieces: readonly Uint8Array[]): Steps<Uint8Array> {
  const [first = new Uint8Array(0)] = pieces;
  if (pieces.length <= 1) return first;
  const joined = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const piece of pieces) {
    joined.set(piece, offset);
    offset += piece.length;
    yield;
  }
  return joined;
}

/** A client may disconnect in the middle of its body. That is not this node's fault. */
async function rejectIfTruncated<Read>(reading: Promise<Read>): Promise<Read> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof RequestError) throw error;
    const message = "the body: the connection closed before it was complete";
    throw new RequestError({ code: "request.malformed" }, message, { cause: error });
  }
}

/**
 * @param encoding the header Content-Encoding, if there is one
 * @throws RequestError request.contentEncoding; request.malformed if the bytes are not UTF-8
 */
function decodeBody(bytes: Uint8Array, encoding: string | null = null): string {
  if (encoding !== null && !/^(?:identity)?$/i.test(encoding)) {
    const message = `the body's Content-Encoding: expected none, got ${quoted(encoding)}`;
    throw new RequestError({ code: "request.contentEncoding" }, message);
  }
  try {
    return utf8.decode(bytes);
  } catch {
    throw new RequestError({ code: "request.malformed" }, "the body: expected UTF-8");
  }
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

export function tooLarge(bytesMax: number): RequestError {
  const message = `the body: expected at most ${bytesMax} bytes`;
  return new RequestError({ code: "request.tooLarge", bytesMax }, message);
}
