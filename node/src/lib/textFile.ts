/**
 * Reads users' text files, which must be UTF-8. No message quotes a file, because it may hold secrets.
 *
 * UTF-16 without a byte-order mark can be valid UTF-8. It then fails to parse, so each parser's message names UTF-8 too.
 */
import { closeSync, openSync, readSync } from "node:fs";

/** The message describes the problem with the text, and starts with the file's name if that is known. */
export class TextError extends Error {
  override readonly name = "TextError";
}

const lineEnd = /\r\n?|\n/;
const mebibyte = 1_048_576;
/** Far above any key, certificate or settings file. Without a limit, a wrong file could fill the memory. */
const inputBytesMax = 16 * mebibyte;
/** Enough for a line with the largest value that etcd stores, in base64. */
const lineLengthMax = 64 * mebibyte;
/** Each line takes far more memory than its text. */
const environmentBytesMax = mebibyte;
const jsonMarksMax = 1_000_000;
const chunkBytes = 65_536;

/**
 * Reads a file that a user names. It counts the bytes as they arrive, because a pipe or a device reports no size.
 *
 * @throws TextError with the file's name if the file is too large, or the system's error
 */
export function readBytes(file: string, bytesMax = inputBytesMax): Buffer {
  const descriptor = openSync(file, "r");
  try {
    const [chunks, buffer] = [[] as Buffer[], Buffer.alloc(chunkBytes)];
    for (let bytes = 0; bytes <= bytesMax;) {
      const length = readSync(descriptor, buffer);
      if (length === 0) return Buffer.concat(chunks);
      chunks.push(Buffer.from(buffer.subarray(0, length)));
      bytes += length;
    }
    throw new TextError(`${file}: ${describeExcess(bytesMax)}`);
  } finally {
    closeSync(descriptor);
  }
}

/** Like `readBytes`, for a stream such as the standard input. @throws TextError if it is too long */
export async function readStreamBytes(stream: AsyncIterable<Uint8Array | string>): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream) {
    chunks.push(Buffer.from(chunk));
    bytes += Buffer.byteLength(chunk);
    if (bytes > inputBytesMax) throw new TextError(describeExcess(inputBytesMax));
  }
  return Buffer.concat(chunks);
}

function describeExcess(bytesMax: number): string {
  return `it is too large; expected at most ${bytesMax / mebibyte} MiB`;
}

/**
 * @returns the text, as `decodeText` does
 * @throws TextError with the file's name, or the system's error
 */
export function readText(file: string, bytesMax = inputBytesMax): string {
  return parseFile(file, decodeText, bytesMax);
}

/** @returns null if there is no such file @throws as `readText` */
export function readTextIfExists(file: string, bytesMax = inputBytesMax): string | null {
  try {
    return readText(file, bytesMax);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

/** @throws TextError with the file's name, or the system's error */
export function parseFile<Value>(
  file: string,
  parse: (bytes: Uint8Array) => Value,
  bytesMax = inputBytesMax,
): Value {
  const bytes = readBytes(file, bytesMax);
  try {
    return parse(bytes);
  } catch (error) {
    throw error instanceof TextError ? new TextError(`${file}: ${error.message}`) : error;
  }
}

/** @returns the text without a byte-order mark, with `\n` for every line end @throws TextError */
export function decodeText(bytes: Uint8Array): string {
  return decode(createDecoder(), bytes).replace(/\r\n?/g, "\n");
}

function createDecoder() {
  return new TextDecoder("utf-8", { fatal: true });
}

function decode(decoder: ReturnType<typeof createDecoder>, bytes?: Uint8Array, stream = false) {
  try {
    return decoder.decode(bytes, { stream });
  } catch {
    throw new TextError("it is not UTF-8 text; save it as UTF-8");
  }
}

/** Reads a text that may be too long for one string. Empty lines are counted but left out. @throws TextError */
export async function* linesIn(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<{ readonly text: string; readonly number: number }> {
  let [partialLine, number] = ["", 0];
  for await (const piece of decodeChunks(chunks)) {
    partialLine += piece;
    if (partialLine.length > lineLengthMax)
      throw new TextError(`line ${number + 1}: ${describeExcess(lineLengthMax)}`);
    if (!lineEnd.test(piece)) continue;
    // A carriage return at the end may be the first half of a line end.
    const lines = partialLine.split(/\r\n|\r(?!$)|\n/);
    partialLine = lines.pop() ?? "";
    for (const line of lines) {
      number += 1;
      if (line.trim() !== "") yield { text: line, number };
    }
  }
}

/** The decoded text always ends with a newline. */
async function* decodeChunks(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<string> {
  const decoder = createDecoder();
  for await (const chunk of chunks) yield decode(decoder, chunk, true);
  yield `${decode(decoder)}\n`;
}

export function splitLines(text: string): readonly string[] {
  return text.split(lineEnd);
}

/** Parsed JSON with many small values takes thirty times the memory of its text. @throws TextError */
export function requireFewJsonValues(text: string): void {
  const marks = /[,[{]/g;
  for (let count = 0; marks.test(text); count += 1) {
    if (count === jsonMarksMax)
      throw new TextError(
        `it is too large; expected at most ${jsonMarksMax} commas and opening brackets`,
      );
  }
}

/** @throws TextError, without the message of `JSON.parse`, which quotes the text */
export function parseJsonText(text: string): unknown {
  requireFewJsonValues(text);
  try {
    return JSON.parse(text);
  } catch {
    throw new TextError(text.trim() === "" ? "it is empty" : "it is not JSON in UTF-8");
  }
}

/**
 * Parses a file that a guest measures byte for byte. The guest's parser accepts no byte-order mark.
 * @throws TextError
 */
export function parseExactJson(bytes: Uint8Array): unknown {
  const value = parseJsonText(decodeText(bytes));
  if (bytes[0] === 0xef) throw new TextError("expected UTF-8 without a byte-order mark");
  return value;
}

/**
 * Reads an environment file. `export`, whitespace around a name or value, and unnecessary quotes are dropped.
 *
 * @returns the file's text, with each variable as `NAME=value`; null if there is no such file
 * @throws as `readText`, and also for a line that is not a variable, a comment or empty
 */
export function readEnvironmentText(file: string): string | null {
  const text = readTextIfExists(file, environmentBytesMax);
  if (text === null) return null;
  const values = new Map<string, string>();
  const lines = splitLines(text).map((line, index) => {
    if (/^\s*(#|$)/.test(line)) return line;
    const [, name, value = ""] = /^\s*(?:export\s+)?(\w+)\s*=(.*)$/s.exec(line) ?? [];
    if (name === undefined)
      throw new TextError(`${file}: line ${index + 1}: expected NAME=value, in UTF-8`);
    // A trailing `#` is ambiguous: some hosts' programs read it as a comment, and others as part of the value.
    if (/^(?!\s*['"]).*\s#/.test(value)) {
      throw new TextError(`${file}: line ${index + 1}: expected a comment on a line of its own`);
    }
    if ((values.get(name) || value.trim()) !== value.trim())
      throw new TextError(
        `${file}: line ${index + 1}: ${name} has another value above; expected it once`,
      );
    values.set(name, value.trim());
    return `${name}=${value.trim().replace(/^(['"])([^\s'"#\\]*)\1$/, "$2")}`;
  });
  return lines.join("\n");
}
