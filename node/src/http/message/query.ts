/**
 * Reads the query parameters of a URL. Each parameter must be known (its snake_case spelling is accepted too), appear
 * only once, and have a valid value.
 */
import { isUtf8 } from "node:buffer";
import { quoted } from "../../errors.ts";
import { snakeCase } from "../../framework/fieldNames.ts";
import { type Bytes, toBytes } from "../../store/bytes.ts";
import { invalid } from "./jsonBody.ts";
import type { RequestError } from "./problem.ts";

export type Query = ReadonlyMap<string, string>;

/**
 * @param search the URL's query without its question mark
 * @param isOtherName returns whether an unknown name is an alias of a known name
 * @throws RequestError request.invalid for an unknown or a repeated parameter
 */
export function readQuery(
  search: string,
  knownNames: readonly string[],
  isOtherName = (_sentName: string, _knownName: string) => false,
): Query {
  const query = new Map<string, string>();
  if (search === "") return query;
  if (!isUtf8(Buffer.from(decodeBytes(search), "latin1")))
    throw invalid("query", `the query: expected UTF-8, percent-encoded, got ${quoted(search)}`);
  for (const [sentName, value] of new URLSearchParams(search)) {
    const name = knownNames.includes(sentName)
      ? sentName
      : (knownNames.find(
          (knownName) => snakeCase(knownName) === sentName || isOtherName(sentName, knownName),
        ) ?? sentName);
    if (!knownNames.includes(name)) {
      const expected = knownNames.length === 0 ? "none" : knownNames.join(" or ");
      throw invalid(name, `unknown query parameter ${quoted(name)}: expected ${expected}`);
    }
    if (query.has(name)) throw invalid(name, `query parameter ${name}: expected it only once`);
    query.set(name, value);
  }
  return query;
}

/** @throws RequestError request.invalid */
export function readChoice<Value extends string>(
  query: Query,
  name: string,
  values: readonly [Value, ...Value[]],
): Value {
  const text = query.get(name);
  const value = text === undefined ? values[0] : values.find((choice) => choice === text);
  if (value !== undefined) return value;
  throw invalidParameter(query, name, values.join(" or "));
}

/** @throws RequestError request.invalid */
export function readInteger(
  query: Query,
  name: string,
  { min, max, defaultValue }: { min: number; max: number; defaultValue: number },
): number {
  const text = query.get(name);
  if (text === undefined) return defaultValue;
  const value = /^[0-9]{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw invalidParameter(query, name, `a whole number from ${min} to ${max}`);
}

/** An index of the log, from the path. @throws RequestError request.invalid */
export function parseLogIndex(name: string, text: string): number {
  const value = /^[0-9]{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= 1 && value <= Number.MAX_SAFE_INTEGER) return value;
  const expected = `a whole number from 1 to ${Number.MAX_SAFE_INTEGER}`;
  throw invalid(name, `${name}: expected ${expected}, got ${quoted(text)}`);
}

/** Lower-case hex, or `null` if the parameter is missing. @throws RequestError request.invalid */
export function readHex(query: Query, name: string, bytesMax: number): string | null {
  const text = query.get(name);
  if (text === undefined) return null;
  const isHex = /^(?:[0-9a-fA-F]{2})*$/.test(text);
  if (isHex && text.length <= 2 * bytesMax) return text.toLowerCase();
  throw invalidParameter(query, name, `hex of 0 to ${bytesMax} bytes, two digits each`);
}

/**
 * A value of any bytes: text is taken as UTF-8, and %ff is the byte 255.
 *
 * @throws RequestError request.invalid, also for an empty value
 */
export function readBytesParameter(search: string, name: string): Bytes {
  const query = readQuery(search.replace(/%[89a-f][\da-f]/gi, "?"), [name]);
  const [, text = ""] = new RegExp(`(?:^|&)${name}=([^&]*)`).exec(search) ?? [];
  if (!/^(?:%[0-9a-fA-F]{2}|[!-$&-~])+$/.test(text)) {
    throw invalidParameter(query, name, "one byte or more, percent-encoded");
  }
  return decodeBytes(text.replaceAll("+", " "));
}

function decodeBytes(text: string): Bytes {
  return toBytes(
    text.replace(/%([\da-f]{2})/gi, (_, digits) =>
      String.fromCharCode(Number.parseInt(digits, 16)),
    ),
  );
}

function invalidParameter(query: Query, name: string, expected: string): RequestError {
  const text = quoted(query.get(name));
  return invalid(name, `query parameter ${name}: expected ${expected}, got ${text}`);
}
