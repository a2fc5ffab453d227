/**
 * Writes and reads a sequence of numbers and ASCII strings. Numbers are big-endian, and strings are prefixed with their
 * length.
 */
import { allocate } from "../consensus/state/allocate.ts";

/** Characters per call of `String.fromCharCode`, as a call can have only a limited number of arguments. */
const charactersAtOnce = 4096;
/** For strings up to this length, a loop is as fast as the native function. */
const shortTextLengthMax = 8;

export type Writer = { bytes: Uint8Array; length: number };
/** Once `failed` is set, a reader returns zeros and empty strings. Check it before you use any value that was read. */
export type Reader = { readonly bytes: Uint8Array; offset: number; failed: boolean };

/** Native functions for long strings. They give the same result as a loop, but many times faster. */
export type TextCodec = {
  readonly read: (bytes: Uint8Array, start: number, end: number) => string;
  readonly write: (bytes: Uint8Array, offset: number, text: string) => void;
};

let nativeCodec: TextCodec | null = null;

/** @param codec null to use loops, which is the default */
export function setNativeTextCodec(codec: TextCodec | null): void {
  nativeCodec = codec;
}

export function writer(): Writer {
  return { bytes: new Uint8Array(256), length: 0 };
}

/** @returns a function that always returns the same writer: its bytes are valid until the next call */
export function reusedWriter(): () => Writer {
  const output = { bytes: new Uint8Array(4096), length: 0 };
  return () => {
    if (output.bytes.length > reusedBytesMax) output.bytes = new Uint8Array(4096);
    output.length = 0;
    return output;
  };
}

/** A writer that grew beyond this size is replaced, so that it does not hold the memory forever. A client's largest value fits. */
const reusedBytesMax = 3_145_728;

/** A globally shared writer, for bytes that are hashed immediately. */
export const scratchWriter = reusedWriter();

export function copyWritten(output: Writer): Uint8Array {
  return output.bytes.slice(0, output.length);
}

/** A view of the bytes, valid until the next write. */
export function writtenSoFar(output: Writer): Uint8Array {
  return output.bytes.subarray(0, output.length);
}

/** Writes a number in `size` bytes, at most 6. `value` must be a whole number that fits. */
export function writeNumber(output: Writer, value: number, size: number): void {
  reserve(output, size);
  const { bytes, length } = output;
  const highest = Math.floor(value / 2 ** 32);
  const lowest = value >>> 0;
  for (let index = 0; index < size; index += 1) {
    const byteRank = size - 1 - index;
    bytes[length + index] =
      byteRank < 4 ? lowest >>> (byteRank * 8) : highest >>> ((byteRank - 4) * 8);
  }
  output.length += size;
}

export function writeByte(output: Writer, byte: number): void {
  reserve(output, 1);
  output.bytes[output.length] = byte;
  output.length += 1;
}

/** Writes the text's length in 4 bytes, then one byte per character. */
export function writeText(output: Writer, text: string): void {
  writeNumber(output, text.length, 4);
  writeCharacters(output, text);
}

/** Writes one byte per character, without the length. */
export function writeCharacters(output: Writer, text: string): void {
  reserve(output, text.length);
  const { bytes, length } = output;
  if (nativeCodec !== null && text.length > shortTextLengthMax)
    nativeCodec.write(bytes, length, text);
  else
    for (let index = 0; index < text.length; index += 1)
      bytes[length + index] = text.charCodeAt(index);
  output.length += text.length;
}

export function writeBytes(output: Writer, bytes: Uint8Array): void {
  reserve(output, bytes.length);
  output.bytes.set(bytes, output.length);
  output.length += bytes.length;
}

export function reader(bytes: Uint8Array): Reader {
  return { bytes, offset: 0, failed: false };
}

export function readNumber(input: Reader, size: number): number {
  if (!hasRemaining(input, size)) return 0;
  const { bytes, offset: start } = input;
  input.offset += size;
  let value = 0;
  for (let offset = start; offset < input.offset; offset += 1)
    value = value * 256 + (bytes[offset] ?? 0);
  return value;
}

export function readText(input: Reader): string {
  const length = readNumber(input, 4);
  if (!hasRemaining(input, length)) return "";
  const start = input.offset;
  input.offset += length;
  return decodeLatin1(input.bytes, start, input.offset);
}

/** Reads one character per byte. */
export function decodeLatin1(bytes: Uint8Array, start: number, end: number): string {
  let text = "";
  if (end - start <= shortTextLengthMax) {
    for (let offset = start; offset < end; offset += 1)
      text += String.fromCharCode(bytes[offset] ?? 0);
    return text;
  }
  if (nativeCodec !== null) return nativeCodec.read(bytes, start, end);
  // Joining single characters takes several times the time and memory for a long text.
  for (let offset = start; offset < end; offset += charactersAtOnce) {
    const piece = bytes.subarray(offset, Math.min(offset + charactersAtOnce, end));
    text += Reflect.apply(String.fromCharCode, null, piece);
  }
  return text;
}

/** Whether everything could be read, and nothing is left over. */
export function isFullyRead(input: Reader): boolean {
  return !input.failed && input.offset === input.bytes.length;
}

function hasRemaining(input: Reader, size: number): boolean {
  if (!input.failed && input.offset + size <= input.bytes.length) return true;
  input.failed = true;
  return false;
}

/** Makes room for `size` more bytes. */
export function reserve(output: Writer, size: number): void {
  const needed = output.length + size;
  if (needed <= output.bytes.length) return;
  const grown = allocate(Math.max(needed, output.bytes.length * 2));
  grown.set(output.bytes.subarray(0, output.length));
  output.bytes = grown;
}

/** The bytes of a text with one character per byte, valid until the next call. */
export function encodeLatin1(text: string): Uint8Array {
  const output = scratchWriter();
  writeCharacters(output, text);
  return writtenSoFar(output);
}
