/**
 * Parses clients' JSON in steps. With very many values, `JSON.parse` would hold up the node for a tenth of a second,
 * and for most of a second if it has to preserve large numbers.
 */
import type { Steps } from "../../store/steps.ts";

/** How deep lists and objects may be nested. A transaction with 128 nested transactions has about 400 levels. */
export const levelsMax = 1_000;
export const tooDeepMessage = `nested too deep, expected at most ${levelsMax} levels`;

/** Says what is wrong with the text, and where. */
export class JsonError extends Error {
  override readonly name = "JsonError";
  readonly isTooDeep: boolean;

  constructor(message: string, isTooDeep = false) {
    super(message);
    this.isTooDeep = isTooDeep;
  }
}

type Fields = Record<string, unknown>;
/**
 * A list or object that is still being parsed. A list's values are on the shared stack `listValues`, starting at index
 * `begin`, and are copied out when the list closes.
 */
type Container = { readonly fields: Fields | null; readonly begin: number; name: string };
type Cursor = { readonly json: string; position: number };

/** Values parsed per step, which takes about 0.1 ms. */
const valuesPerStep = 500;

/**
 * Returns what `JSON.parse` would, except for numbers.
 *
 * @param parseNumber gets the digits as they were sent
 * @param checkListed gets the number of values in the lists that are still open, and may throw to stop early
 * @throws JsonError
 */
export function* parseSteps(
  json: string,
  parseNumber: (digits: string) => unknown,
  checkListed?: (count: number) => void,
): Steps<unknown> {
  const cursor = { json, position: 0 };
  const listValues: unknown[] = [];
  const containers: Container[] = [];
  for (let valueCount = 1; ; valueCount += 1) {
    if (valueCount % valuesPerStep === 0) {
      checkListed?.(listValues.length);
      yield;
    }
    const opened = readOpening(cursor, listValues.length);
    if (opened !== null) {
      containers.push(opened);
      if (containers.length > levelsMax) throw new JsonError(tooDeepMessage, true);
      if (nextCode(cursor) !== closingCode(opened)) {
        opened.name = readName(opened, cursor);
        continue;
      }
    }
    let value =
      opened === null ? readScalar(cursor, parseNumber) : close(containers, listValues, cursor);
    while (containers.length > 0) {
      const container = containers[containers.length - 1] as Container;
      if (container.fields === null) listValues.push(value);
      else setField(container.fields, container.name, value);
      const code = nextCode(cursor);
      if (code === comma) {
        cursor.position += 1;
        container.name = readName(container, cursor);
        break;
      }
      if (code !== closingCode(container)) throw unexpected(cursor);
      value = close(containers, listValues, cursor);
    }
    if (containers.length > 0) continue;
    if (!Number.isNaN(nextCode(cursor))) throw unexpected(cursor);
    return value;
  }
}

/** Closes the innermost list or object. @returns its value */
function close(containers: Container[], listValues: unknown[], cursor: Cursor): unknown {
  cursor.position += 1;
  const { fields, begin } = containers.pop() as Container;
  return fields ?? (listValues.length === begin ? [] : listValues.splice(begin));
}

const charCode = (character: string): number => character.charCodeAt(0);
const [quote, backslash, comma, colon] = [
  charCode('"'),
  charCode("\\"),
  charCode(","),
  charCode(":"),
];
const [listBegin, listEnd, objectBegin, objectEnd] = [..."[]{}"].map(charCode) as [
  number,
  number,
  number,
  number,
];

const closingCode = ({ fields }: Container): number => (fields === null ? listEnd : objectEnd);

/** Skips white space. @returns the next character's code; NaN at the end */
function nextCode(cursor: Cursor): number {
  for (;;) {
    const code = cursor.json.charCodeAt(cursor.position);
    if (code !== 32 && (code < 9 || code > 13 || code === 11 || code === 12)) return code;
    if (Number.isNaN(code)) return code;
    cursor.position += 1;
  }
}

function readOpening(cursor: Cursor, begin: number): Container | null {
  const code = nextCode(cursor);
  if (code !== listBegin && code !== objectBegin) return null;
  cursor.position += 1;
  return { fields: code === objectBegin ? {} : null, begin, name: "" };
}

function setField(fields: Fields, name: string, value: unknown): void {
  if (name !== "__proto__") fields[name] = value;
  else {
    const field = { value, configurable: true, enumerable: true, writable: true };
    Object.defineProperty(fields, name, field);
  }
}

/** The name of the next value; "" in a list. */
function readName({ fields }: Container, cursor: Cursor): string {
  if (fields === null) return "";
  if (nextCode(cursor) !== quote) throw unexpected(cursor);
  const name = readText(cursor);
  if (nextCode(cursor) !== colon) throw unexpected(cursor);
  cursor.position += 1;
  return name;
}

const scalarPattern = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const literals: Readonly<Record<string, unknown>> = { true: true, false: false, null: null };

function readScalar(cursor: Cursor, parseNumber: (digits: string) => unknown): unknown {
  if (nextCode(cursor) === quote) return readText(cursor);
  scalarPattern.lastIndex = cursor.position;
  const [text] = scalarPattern.exec(cursor.json) ?? [];
  if (text === undefined) throw unexpected(cursor);
  cursor.position += text.length;
  return text in literals ? literals[text] : parseNumber(text);
}

function readText(cursor: Cursor): string {
  const { json, position: begin } = cursor;
  let isPlain = true;
  for (let index = begin + 1; index < json.length; index += 1) {
    const code = json.charCodeAt(index);
    if (code === quote) {
      cursor.position = index + 1;
      return isPlain ? json.slice(begin + 1, index) : readEscaped(cursor, begin);
    }
    if (code === backslash) index += 1;
    if (code === backslash || code < 32) isPlain = false;
  }
  cursor.position = json.length;
  throw unexpected(cursor);
}

function readEscaped(cursor: Cursor, begin: number): string {
  try {
    return JSON.parse(cursor.json.slice(begin, cursor.position));
  } catch {
    throw new JsonError(`the string at position ${begin} contains an invalid character`);
  }
}

function unexpected({ json, position }: Cursor): JsonError {
  if (position >= json.length) return new JsonError("unexpected end of JSON");
  return new JsonError(`unexpected ${JSON.stringify(json[position])} at position ${position}`);
}
