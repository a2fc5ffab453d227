/** Writes and reads numbers and ASCII text one after another. Numbers are big-endian; a text follows its length. */
import { allocate } from "../consensus/state/allocate.ts";

/** Characters per call of `String.fromCharCode`, as a call can have only a limited number of arguments. */
const charactersAtOnce = 4096;
/** For texts up to this length, a loop is as fast as the host's function. */
const shortText = 8;

export type Writer = { bytes: Uint8Array; length: number };
/** Once `failed` is set, a reader returns zeros and empty texts. Check it before you use any of them. */
export type Reader = { readonly bytes: Uint8Array; at: number; failed: boolean };

/** The host's functions for long texts: the result is the same as a loop's, but many times faster. */
export type TextCodec = {
  readonly read: (bytes: Uint8Array, start: number, end: number) => string;
  readonly write: (bytes: Uint8Array, at: number, text: string) => void;
};

let host: TextCodec | null = null;

/** @param codec null to use loops, which is the default */
export function setNativeTextCodec(codec: TextCodec | null): void {
  host = codec;
}

export function writer(): Writer {
  return { bytes: new Uint8Array(256), length: 0 };
}

/** @returns a function that always returns the same writer: its bytes are valid until the next call */
export function reusedWriter(): () => Writer {
  const to = { bytes: new Uint8Array(4096), length: 0 };
  return () => {
    if (to.bytes.length > reusedMax) to.bytes = new Uint8Array(4096);
    to.length = 0;
    return to;
  };
}

/** A writer that grew beyond this size is replaced, so that one large value does not hold the memory for good. */
const reusedMax = 1_048_576;

/** A writer shared by all, for bytes that are hashed at once. */
export const scratchWriter = reusedWriter();

export function written(to: Writer): Uint8Array {
  return to.bytes.slice(0, to.length);
}

/** A view of the bytes, valid until the next write. */
export function writtenSoFar(to: Writer): Uint8Array {
  return to.bytes.subarray(0, to.length);
}

/** Writes a number in `size` bytes, at most 6. `value` must be a whole number that fits. */
export function writeNumber(to: Writer, value: number, size: number): void {
  reserve(to, size);
  const { bytes, length } = to;
  const highest = Math.floor(value / 2 ** 32);
  const lowest = value >>> 0;
  for (let at = 0; at < size; at += 1) {
    const place = size - 1 - at;
    bytes[length + at] = place < 4 ? lowest >>> (place * 8) : highest >>> ((place - 4) * 8);
  }
  to.length += size;
}

export function writeByte(to: Writer, byte: number): void {
  reserve(to, 1);
  to.bytes[to.length] = byte;
  to.length += 1;
}

/** Writes the text's length in 4 bytes, then one byte per character. */
export function writeText(to: Writer, text: string): void {
  writeNumber(to, text.length, 4);
  writeCharacters(to, text);
}

/** Writes one byte per character, without the length. */
export function writeCharacters(to: Writer, text: string): void {
  reserve(to, text.length);
  const { bytes, length } = to;
  if (host !== null && text.length > shortText) host.write(bytes, length, text);
  else for (let at = 0; at < text.length; at += 1) bytes[length + at] = text.charCodeAt(at);
  to.length += text.length;
}

export function writeBytes(to: Writer, bytes: Uint8Array): void {
  reserve(to, bytes.length);
  to.bytes.set(bytes, to.length);
  to.length += bytes.length;
}

export function reader(bytes: Uint8Array): Reader {
  return { bytes, at: 0, failed: false };
}

export function readNumber(from: Reader, size: number): number {
  if (!hasRemaining(from, size)) return 0;
  const { bytes, at: start } = from;
  from.at += size;
  let value = 0;
  for (let at = start; at < from.at; at += 1) value = value * 256 + (bytes[at] ?? 0);
  return value;
}

export function readText(from: Reader): string {
  const length = readNumber(from, 4);
  if (!hasRemaining(from, length)) return "";
  const start = from.at;
  from.at += length;
  return decodeLatin1(from.bytes, start, from.at);
}

/** Reads one character per byte. */
export function decodeLatin1(bytes: Uint8Array, start: number, end: number): string {
  let text = "";
  if (end - start <= shortText) {
    for (let at = start; at < end; at += 1) text += String.fromCharCode(bytes[at] ?? 0);
    return text;
  }
  if (host !== null) return host.read(bytes, start, end);
  // Joining single characters takes several times the time and memory for a long text.
  for (let at = start; at < end; at += charactersAtOnce) {
    const piece = bytes.subarray(at, Math.min(at + charactersAtOnce, end));
    text += Reflect.apply(String.fromCharCode, null, piece);
  }
  return text;
}

/** Whether everything could be read, and nothing is left over. */
export function isFullyRead(from: Reader): boolean {
  return !from.failed && from.at === from.bytes.length;
}

function hasRemaining(from: Reader, size: number): boolean {
  if (!from.failed && from.at + size <= from.bytes.length) return true;
  from.failed = true;
  return false;
}

/** Makes room for `size` more bytes. */
export function reserve(to: Writer, size: number): void {
  const needed = to.length + size;
  if (needed <= to.bytes.length) return;
  const grown = allocate(Math.max(needed, to.bytes.length * 2));
  grown.set(to.bytes.subarray(0, to.length));
  to.bytes = grown;
}

/** The bytes of a text with one character per byte, valid until the next call. */
export function encodeLatin1(text: string): Uint8Array {
  const to = scratchWriter();
  writeCharacters(to, text);
  return writtenSoFar(to);
}
