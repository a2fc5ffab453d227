/**
 * Reads users' text files, in the encodings and line endings that editors and shells use on any system. Invalid input
 * is refused with its position; nothing is guessed.
 */
import { X509Certificate } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";

/** The message describes the problem with the text, and starts with the file's name if that is known. */
export class TextError extends Error {
  override readonly name = "TextError";
}

const lineEnd = /\r\n?|\n/;
const expectedEncoding = "expected UTF-8, or UTF-16 with a byte-order mark";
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

/**
 * @returns the PEM blocks, as `extractPem` does
 * @throws TextError with the file's name, or the system's error
 */
export function readPem(file: string): string {
  return parseFile(file, extractPem);
}

function parseFile(
  file: string,
  parse: (bytes: Uint8Array) => string,
  bytesMax = inputBytesMax,
): string {
  const bytes = readBytes(file, bytesMax);
  try {
    return parse(bytes);
  } catch (error) {
    throw error instanceof TextError ? new TextError(`${file}: ${error.message}`) : error;
  }
}

/** @returns the text without a byte-order mark, with `\n` for every line end @throws TextError */
export function decodeText(bytes: Uint8Array): string {
  const encoding = detectEncoding(bytes);
  try {
    return normalizeText(new TextDecoder(encoding, { fatal: true }).decode(bytes));
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    const text = new TextDecoder(encoding).decode(bytes);
    const location = formatPosition(text, text.indexOf("\ufffd"));
    throw new TextError(`it has an unsupported encoding at ${location}; ${expectedEncoding}`);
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
      if (line.trim() !== "") yield { text: normalizeText(line), number };
    }
  }
}

/** The decoded text always ends with a newline. */
async function* decodeChunks(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let pendingBytes = Buffer.alloc(0);
  const decode = (stream: boolean): string => {
    decoder ??= new TextDecoder(detectEncoding(pendingBytes), { fatal: true });
    try {
      return decoder.decode(pendingBytes, { stream });
    } catch {
      throw new TextError(`it has an unsupported encoding; ${expectedEncoding}`);
    } finally {
      pendingBytes = Buffer.alloc(0);
    }
  };
  for await (const chunk of chunks) {
    pendingBytes = Buffer.concat([pendingBytes, chunk]);
    if (pendingBytes.length >= 2) yield decode(true);
  }
  yield `${decode(false)}\n`;
}

function detectEncoding([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

/** Zero bytes indicate UTF-16 without a byte-order mark, UTF-32 or a binary file. */
function normalizeText(text: string): string {
  if (text.includes("\0")) throw new TextError(`it has zero bytes; ${expectedEncoding}`);
  return text.replace(/\r\n?/g, "\n");
}

export function splitLines(text: string): readonly string[] {
  return text.split(lineEnd);
}

function formatPosition(text: string, offset: number): string {
  const lines = splitLines(text.slice(0, offset));
  return `line ${lines.length}, column ${(lines.at(-1) ?? "").length + 1}`;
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

/** @throws TextError with line and column. It quotes one character only, since the text may hold secrets. */
export function parseJsonText(text: string): unknown {
  requireFewJsonValues(text);
  try {
    return JSON.parse(text);
  } catch {
    if (text.trim() === "") throw new TextError("it is empty");
    const offset = findValidJsonLength(text);
    const codePoint = text.codePointAt(offset);
    const problem =
      codePoint === undefined ? "it ends early" : `unexpected ${characterName(codePoint)}`;
    throw new TextError(`it is not JSON: ${problem} at ${formatPosition(text, offset)}`);
  }
}

/** The length of the longest prefix that could continue as JSON. The parser reports no position for most errors. */
function findValidJsonLength(text: string): number {
  let [validLength, invalidLength] = [0, text.length + 1];
  while (invalidLength - validLength > 1) {
    const middle = (validLength + invalidLength) >>> 1;
    if (isJsonPrefix(text.slice(0, middle))) validLength = middle;
    else invalidLength = middle;
  }
  return validLength;
}

function isJsonPrefix(prefix: string): boolean {
  try {
    JSON.parse(prefix);
    return true;
  } catch (error) {
    const { message } = error as SyntaxError;
    const position = / at position (\d+)(?: \(.*\))?$/.exec(message)?.[1];
    return message.startsWith("Unexpected end") || Number(position) >= prefix.length;
  }
}

function characterName(code: number): string {
  if (code > 0x20 && code < 0x7f) return `\`${String.fromCharCode(code)}\``;
  return `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
}

/**
 * Finds certificates and keys among other text, even if they are on one line, indented, or have a literal `
 * ` for line breaks.
 *
 * @param bytes PEM, or one certificate as DER
 * @returns only the PEM blocks, in the form that every library accepts
 * @throws TextError
 */
export function extractPem(bytes: Uint8Array): string {
  // The text around the blocks may have any encoding.
  const text = new TextDecoder(detectEncoding(bytes)).decode(bytes);
  const [, ...blocks] = text.replace(/\\[rn]/g, " ").split(/-+BEGIN /);
  if (blocks.length > 0) return blocks.map(normalizePemBlock).join("");
  try {
    return new X509Certificate(bytes).toString();
  } catch {
    throw new TextError('it has no line "-----BEGIN …"; expected PEM');
  }
}

function normalizePemBlock(block: string, index: number): string {
  if (/^ENCRYPTED |Proc-Type: 4,ENCRYPTED/.test(block)) {
    throw new TextError(
      "its key is encrypted; expected no password: remove it with `openssl pkey`",
    );
  }
  const [, label, body] = /^([A-Z0-9 ]+)-+([A-Za-z0-9+/=\s]+)-+END \1-/.exec(block) ?? [];
  if (body === undefined) {
    throw new TextError(`its PEM block ${index + 1} is damaged; expected base64, then "-----END"`);
  }
  const lines = body.replace(/\s/g, "").match(/.{1,64}/g) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ""].join("\n");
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
    if (name === undefined) throw new TextError(`${file}: line ${index + 1}: expected NAME=value`);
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
