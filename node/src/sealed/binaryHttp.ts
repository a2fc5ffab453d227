/**
 * Encodes requests and responses as bytes: Binary HTTP (RFC 9292), with the length before each part.
 *
 * It needs no package and no Node.js.
 */
import { type Bytes, concatBytes } from "./hpke.ts";

export type Fields = readonly (readonly [name: string, value: string])[];

export type BinaryRequest = {
  readonly method: string;
  readonly scheme: string;
  /** Host and port; "" if they are in the field `host`, or missing. */
  readonly authority: string;
  /** Includes the query. */
  readonly path: string;
  readonly fields: Fields;
  readonly body: Bytes;
};

export type BinaryResponse = {
  readonly status: number;
  readonly fields: Fields;
  readonly body: Bytes;
};

/** A streamed message has no total lengths: its fields and body each end with an empty part. */
const [requestKind, responseKind, streamedRequestKind, streamedResponseKind] = [0, 1, 2, 3];

export function writeRequest(request: BinaryRequest): Bytes {
  const { method, scheme, authority, path, fields, body } = request;
  const control = [method, scheme, authority, path].map((text) => withLength(encodeLatin1(text)));
  return concatBytes(encodeVarint(requestKind), ...control, writeFields(fields), withLength(body));
}

export function writeResponse({ status, fields, body }: BinaryResponse): Bytes {
  return concatBytes(
    encodeVarint(responseKind),
    encodeVarint(status),
    writeFields(fields),
    withLength(body),
  );
}

/** The start of a streamed response. Each piece of its body follows `withLength`, and then two zeros end it. */
export function writeStreamedHead({ status, fields }: Omit<BinaryResponse, "body">): Bytes {
  const lines = fields.flat().map((text) => withLength(encodeLatin1(text)));
  return concatBytes(
    encodeVarint(streamedResponseKind),
    encodeVarint(status),
    ...lines,
    encodeVarint(0),
  );
}

/** @throws Error that says what was expected */
export async function readStreamedHead(
  reader: StreamReader,
): Promise<Omit<BinaryResponse, "body">> {
  const kind = await reader.readVarint();
  if (kind !== streamedResponseKind) throw malformed(`a streamed response, got ${kind}`);
  const status = await reader.readVarint();
  const readText = async () => decodeLatin1(await reader.take(await reader.readVarint()));
  const fields: [string, string][] = [];
  for (let name = await readText(); name !== ""; name = await readText())
    fields.push([name, await readText()]);
  return { status, fields };
}

export type StreamReader = ReturnType<typeof createStreamReader>;

/** Reads bytes that arrive in pieces of any size. `take` and `readVarint` reject if the pieces end too soon. */
export function createStreamReader(pieces: Iterator<Uint8Array> | AsyncIterator<Uint8Array>) {
  let buffer: Uint8Array = new Uint8Array();
  /** Returns fewer bytes only at the end. */
  async function takeUpTo(length: number): Promise<Uint8Array> {
    while (buffer.length < length) {
      const next = await pieces.next();
      if (next.done === true) break;
      buffer = concatBytes(buffer, next.value);
    }
    const taken = buffer.subarray(0, length);
    buffer = buffer.subarray(length);
    return taken;
  }
  async function take(length: number): Promise<Uint8Array> {
    const taken = await takeUpTo(length);
    if (taken.length < length) throw new Error("the message was cut off");
    return taken;
  }
  async function readVarint(): Promise<number> {
    const [first = 0] = await take(1);
    return decodeVarint(first, await take(2 ** (first >> 6) - 1));
  }
  return { takeUpTo, take, readVarint };
}

/** Messages are padded to at least this size, so most requests and responses have the same length. */
const paddedBytesMin = 1_024;

/** Hides the length by adding zeros up to a power of two (RFC 9292 §3.8). @param bytesMax the limit for padding */
export function padMessage(message: Bytes, bytesMax: number): Bytes {
  let length = paddedBytesMin;
  while (length < message.length) length *= 2;
  const padded = new Uint8Array(Math.max(message.length, Math.min(length, bytesMax)));
  padded.set(message);
  return padded;
}

/** @throws Error that says what was expected */
export function readRequest(bytes: Uint8Array): BinaryRequest {
  const reader = createReader(bytes);
  const kind = readFramingIndicator(reader, [requestKind, streamedRequestKind], "a request");
  const control = () => decodeLatin1(reader.readPart("the request's first line"));
  const [method, scheme, authority, path] = [control(), control(), control(), control()];
  const content = kind === requestKind ? readContent(reader) : readStreamedContent(reader);
  return { method, scheme, authority, path, ...content };
}

/** The same limit as for plain HTTP requests. Routes rely on it, because very long query strings take seconds to parse. */
export const headBytesMax = 16 * 1024;

/**
 * Whether a request's first line and fields fit into `bytesMax`. It checks this before decoding any of them.
 *
 * @throws Error that says what was expected
 */
export function isHeadWithin(bytes: Uint8Array, bytesMax: number): boolean {
  const reader = createReader(bytes);
  const kind = readFramingIndicator(reader, [requestKind, streamedRequestKind], "a request");
  const control = () => reader.readPart("the request's first line").length;
  let length = control() + control() + control() + control();
  if (kind === requestKind) length += reader.isAtEnd() ? 0 : reader.readPart("fields").length;
  else {
    for (const [name, value] of readStreamedFields(reader)) {
      length += name.length + value.length;
      if (length > bytesMax) break;
    }
  }
  return length <= bytesMax;
}

/** Skips interim responses. @throws Error that says what was expected */
export function readResponse(bytes: Uint8Array): BinaryResponse {
  const reader = createReader(bytes);
  readFramingIndicator(reader, [responseKind], "a response");
  for (;;) {
    const status = reader.readVarint("a status");
    if (status < 100 || status > 599) throw malformed(`a status from 100 to 599, got ${status}`);
    if (status >= 200) return { status, ...readContent(reader) };
    readFields(reader);
  }
}

type Reader = {
  /** @param description names the value in errors */
  readVarint(description: string): number;
  /** Reads a length prefix, and then that many bytes. */
  readPart(description: string): Uint8Array;
  isAtEnd(): boolean;
  remainingBytes(): Uint8Array;
};

function createReader(bytes: Uint8Array): Reader {
  let offset = 0;
  const take = (length: number, description: string): Uint8Array => {
    if (length > bytes.length - offset) throw malformed(`${description}, got the end`);
    offset += length;
    return bytes.subarray(offset - length, offset);
  };
  /** An integer as in QUIC (RFC 9000 §16): its first two bits give its length. */
  const readNumber = (description: string): number => {
    const [first = 0] = take(1, description);
    return decodeVarint(first, take(2 ** (first >> 6) - 1, description));
  };
  return {
    readVarint: readNumber,
    readPart: (description) => take(readNumber(description), description),
    isAtEnd: () => offset === bytes.length,
    remainingBytes: () => bytes.subarray(offset),
  };
}

function readFramingIndicator(
  reader: Reader,
  expected: readonly number[],
  description: string,
): number {
  const kind = reader.readVarint("a framing indicator");
  if (expected.includes(kind)) return kind;
  throw malformed(`${description} (framing indicator ${expected.join(" or ")}), got ${kind}`);
}

/** Empty parts at the end may be left out. Then zeros may follow, to hide the length (RFC 9292 §3.8). */
function readContent(reader: Reader): { readonly fields: Fields; readonly body: Bytes } {
  const fields = reader.isAtEnd() ? [] : readFields(reader);
  const body = reader.isAtEnd() ? new Uint8Array() : concatBytes(reader.readPart("a body"));
  // Skip the trailers, which are not used here.
  if (!reader.isAtEnd()) reader.readPart("fields");
  expectPadding(reader);
  return { fields, body };
}

function readStreamedContent(reader: Reader): { readonly fields: Fields; readonly body: Bytes } {
  const lines = [...readStreamedFields(reader)];
  const body = new Uint8Array(reader.remainingBytes().length);
  let length = 0;
  for (const piece of readStreamedParts(reader, "a piece of the body")) {
    body.set(piece, length);
    length += piece.length;
  }
  // Trailers.
  for (const _ of readStreamedFields(reader));
  expectPadding(reader);
  const fields = lines.map(([name, value]) => [decodeLatin1(name), decodeLatin1(value)] as const);
  return { fields, body: body.slice(0, length) };
}

function* readStreamedFields(reader: Reader): Generator<readonly [Uint8Array, Uint8Array]> {
  for (const name of readStreamedParts(reader, "a field's name")) {
    yield [name, reader.readPart("a field's value")];
  }
}

/** Limits the number of parts, because a megabyte of one-byte parts would block the node. */
const partsMax = 10_000;

/** Reads parts until an empty part terminates them. The terminator may be omitted at the end of the message. */
function* readStreamedParts(reader: Reader, description: string): Generator<Uint8Array> {
  if (reader.isAtEnd()) return;
  for (let count = 0; count <= partsMax; count += 1) {
    const part = reader.readPart(description);
    if (part.length === 0) return;
    yield part;
  }
  throw malformed(`at most ${partsMax} parts, each ${description}`);
}

function expectPadding(reader: Reader): void {
  for (const byte of reader.remainingBytes())
    if (byte !== 0) throw malformed("nothing but zeros at the end");
}

function readFields(reader: Reader): Fields {
  const section = createReader(reader.readPart("fields"));
  const fields: [string, string][] = [];
  while (!section.isAtEnd()) {
    fields.push([
      decodeLatin1(section.readPart("a field's name")),
      decodeLatin1(section.readPart("a field's value")),
    ]);
  }
  return fields;
}

function writeFields(fields: Fields): Bytes {
  return withLength(concatBytes(...fields.flat().map((text) => withLength(encodeLatin1(text)))));
}

const decodeVarint = (first: number, rest: Uint8Array): number =>
  rest.reduce((value, byte) => value * 256 + byte, first & 0x3f);

export const withLength = (bytes: Uint8Array): Bytes =>
  concatBytes(encodeVarint(bytes.length), bytes);

/** Up to 2³⁰ − 1, because nothing here is longer. */
function encodeVarint(value: number): Bytes {
  if (value < 2 ** 6) return Uint8Array.of(value);
  if (value < 2 ** 14) return Uint8Array.of(0x40 | (value >> 8), value);
  return Uint8Array.of(0x80 | (value >> 24), value >> 16, value >> 8, value);
}

/** One byte for each character, as in HTTP's own fields. */
function encodeLatin1(text: string): Bytes {
  const codes = Array.from(text, (character) => character.codePointAt(0) ?? 0);
  if (codes.some((code) => code > 255)) throw malformed(`bytes, got ${JSON.stringify(text)}`);
  return Uint8Array.from(codes);
}

const decodeLatin1 = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");

const malformed = (expected: string): Error => new Error(`Binary HTTP: expected ${expected}`);
