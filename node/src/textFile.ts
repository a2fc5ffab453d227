/**
 * Reads the text files that people bring, as editors and shells of any system save them. What cannot be read is
 * refused with its place; nothing is guessed.
 */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";

/** The message is a clause about the text, after the file's name if that is known. */
export class TextError extends Error {
  override readonly name = "TextError";
}

const lineEnd = /\r\n?|\n/;
const expectedEncoding = "expected UTF-8, or UTF-16 with a byte-order mark";

/** @returns as `textOf` @throws TextError with the file's name, or the system's error */
export function readText(file: string): string {
  return naming(file, () => textOf(readFileSync(file)));
}

/** @returns null if there is no such file @throws as `readText` */
export function readTextIfThere(file: string): string | null {
  try {
    return readText(file);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

/** @returns as `pemIn` @throws TextError with the file's name, or the system's error */
export function readPem(file: string): string {
  return naming(file, () => pemIn(readFileSync(file)));
}

function naming(file: string, read: () => string): string {
  try {
    return read();
  } catch (error) {
    throw error instanceof TextError ? new TextError(`${file}: ${error.message}`) : error;
  }
}

/** @returns the text without a byte-order mark, with `\n` for every line end @throws TextError */
export function textOf(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    return plain(new TextDecoder(encoding, { fatal: true }).decode(bytes));
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    const text = new TextDecoder(encoding).decode(bytes);
    const place = placeIn(text, text.indexOf("\ufffd"));
    throw new TextError(`it has another encoding at ${place}; ${expectedEncoding}`);
  }
}

/** Reads a text that may be too long for one string. Empty lines are counted but left out. @throws TextError */
export async function* linesIn(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<{ readonly text: string; readonly number: number }> {
  let [rest, number] = ["", 0];
  for await (const piece of decoded(chunks)) {
    rest += piece;
    if (!lineEnd.test(piece)) continue;
    // A carriage return at the end may be the first half of a line end.
    const lines = rest.split(/\r\n|\r(?!$)|\n/);
    rest = lines.pop() ?? "";
    for (const line of lines) {
      number += 1;
      if (line.trim() !== "") yield { text: plain(line), number };
    }
  }
}

/** Ends with a line end. */
async function* decoded(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let waiting = Buffer.alloc(0);
  const decode = (stream: boolean): string => {
    decoder ??= new TextDecoder(encodingOf(waiting), { fatal: true });
    try {
      return decoder.decode(waiting, { stream });
    } catch {
      throw new TextError(`it has another encoding; ${expectedEncoding}`);
    } finally {
      waiting = Buffer.alloc(0);
    }
  };
  for await (const chunk of chunks) {
    waiting = Buffer.concat([waiting, chunk]);
    if (waiting.length >= 2) yield decode(true);
  }
  yield `${decode(false)}\n`;
}

function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return "utf-16le";
  return first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
}

/** Zero bytes are the sign of UTF-16 without its mark, of UTF-32 and of binary files. */
function plain(text: string): string {
  if (text.includes("\0")) throw new TextError(`it has zero bytes; ${expectedEncoding}`);
  return linesOf(text).join("\n");
}

export function linesOf(text: string): readonly string[] {
  return text.split(lineEnd);
}

function placeIn(text: string, offset: number): string {
  const lines = linesOf(text.slice(0, offset));
  return `line ${lines.length}, column ${(lines.at(-1) ?? "").length + 1}`;
}

/** @throws TextError with line and column. It quotes one character only, since the text may hold secrets. */
export function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    if (text.trim() === "") throw new TextError("it is empty");
    const offset = jsonLengthOf(text);
    const found = text.codePointAt(offset);
    const what = found === undefined ? "it ends early" : `unexpected ${characterName(found)}`;
    throw new TextError(`it is not JSON: ${what} at ${placeIn(text, offset)}`);
  }
}

/** The length of the longest start that could go on as JSON. The parser tells no position for most faults. */
function jsonLengthOf(text: string): number {
  let [good, bad] = [0, text.length + 1];
  while (bad - good > 1) {
    const middle = (good + bad) >>> 1;
    if (beginsJson(text.slice(0, middle))) good = middle;
    else bad = middle;
  }
  return good;
}

function beginsJson(start: string): boolean {
  try {
    JSON.parse(start);
    return true;
  } catch (error) {
    const { message } = error as SyntaxError;
    const position = / at position (\d+)(?: \(.*\))?$/.exec(message)?.[1];
    return message.startsWith("Unexpected end") || Number(position) >= start.length;
  }
}

function characterName(code: number): string {
  if (code > 0x20 && code < 0x7f) return `\`${String.fromCharCode(code)}\``;
  return `U+${code.toString(16).toUpperCase().padStart(4, "0")}`;
}

/**
 * Finds certificates and keys among other text, also on one line, indented, or with `\n` written out.
 *
 * @param bytes PEM, or one certificate as DER
 * @returns the blocks alone, in the form that every library takes
 * @throws TextError
 */
export function pemIn(bytes: Uint8Array): string {
  // The text around the blocks may have any encoding.
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  const [, ...blocks] = text.replace(/\\[rn]/g, " ").split(/-+BEGIN /);
  if (blocks.length > 0) return blocks.map(blockOf).join("");
  try {
    return new X509Certificate(bytes).toString();
  } catch {
    throw new TextError('it has no line "-----BEGIN …"; expected PEM');
  }
}

function blockOf(block: string, index: number): string {
  if (/^ENCRYPTED |Proc-Type: 4,ENCRYPTED/.test(block)) {
    throw new TextError("its key has a password; expected none: `openssl pkey` takes it off");
  }
  const [, label, body] = /^([A-Z0-9 ]+)-+([A-Za-z0-9+/=\s]+)-+END \1-/.exec(block) ?? [];
  if (body === undefined) {
    throw new TextError(`its PEM block ${index + 1} is damaged; expected base64, then "-----END"`);
  }
  const lines = body.replace(/\s/g, "").match(/.{1,64}/g) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ""].join("\n");
}

/**
 * Reads an environment file. `export`, blanks around a name or value, and quotes that protect nothing are dropped.
 *
 * @returns its text, each variable as `NAME=value`; null if there is no such file
 * @throws as `readText`, also for a line that is no variable, no comment and not empty
 */
export function readEnvironmentText(file: string): string | null {
  const text = readTextIfThere(file);
  if (text === null) return null;
  const lines = linesOf(text).map((line, index) => {
    if (/^\s*(#|$)/.test(line)) return line;
    const [, name, value = ""] = /^\s*(?:export\s+)?(\w+)\s*=(.*)$/s.exec(line) ?? [];
    if (name === undefined) throw new TextError(`${file}: line ${index + 1}: expected NAME=value`);
    // Some hosts' programs take it for a comment, and others for a part of the value.
    if (/^\s*[^\s'"].*\s#/.test(value)) {
      throw new TextError(`${file}: line ${index + 1}: expected a comment on a line of its own`);
    }
    return `${name}=${value.trim().replace(/^(['"])([^\s'"#\\]*)\1$/, "$2")}`;
  });
  return lines.join("\n");
}
