/**
 * The fields of one request, from a JSON body or a query string.
 *
 * A missing field has its default: empty text, `false`, no bytes, no items. Unknown fields are
 * ignored. A field of another type, or a null, is refused.
 */
import { hexToBytes } from "@noble/hashes/utils.js";
import { RefusedRequest } from "../refusal.ts";

export type Fields = {
  readonly text: (name: string) => string;
  readonly flag: (name: string) => boolean;
  /** Hex in either case. Leading `0x` prefixes are dropped, however many there are. */
  readonly bytes: (name: string) => Uint8Array;
  readonly texts: (name: string) => readonly string[];
  /** A whole number of seconds. The field may be missing or null. */
  readonly seconds: (name: string) => number | undefined;
};

/** @throws RefusedRequest unless `body` is empty or a JSON object in UTF-8 */
export function jsonFields(body: Uint8Array): Fields {
  const value = body.length === 0 ? {} : parseJson(body);
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new RefusedRequest(
      `invalid request body: expected a JSON object, got ${typeName(value)}`,
    );
  }
  const values = new Map<string, unknown>(Object.entries(value));
  return createFields((name) => values.get(name));
}

/** Arrays are written `name[]=a&name[]=b` or `name[0]=a&name[1]=b`. */
export function queryFields(query: URLSearchParams): Fields {
  const scalars = new Map<string, string>();
  const lists = new Map<string, string[]>();
  for (const [key, value] of query) {
    const listName = /^(.+)\[\d*\]$/.exec(key)?.[1];
    if (listName === undefined) scalars.set(key, value);
    else lists.set(listName, [...(lists.get(listName) ?? []), value]);
  }
  const stringFields = createFields((name) => scalars.get(name) ?? lists.get(name));
  return {
    ...stringFields,
    flag: (name) => createFields((fieldName) => parseBoolean(scalars.get(fieldName))).flag(name),
    seconds: (name) =>
      createFields((fieldName) => parseNumber(scalars.get(fieldName))).seconds(name),
  };
}

function createFields(read: (name: string) => unknown): Fields {
  const text = (name: string): string => {
    const value = read(name) === undefined ? "" : read(name);
    return typeof value === "string" ? value : refuse(name, "a string", value);
  };
  return {
    text,
    flag: (name) => {
      const value = read(name) === undefined ? false : read(name);
      return typeof value === "boolean" ? value : refuse(name, "a boolean", value);
    },
    bytes: (name) => parseBytes(name, text(name)),
    texts: (name) => {
      const value = read(name) === undefined ? [] : read(name);
      return isStringArray(value) ? value : refuse(name, "an array of strings", value);
    },
    seconds: (name) => {
      const value = read(name) ?? undefined;
      if (value === undefined) return undefined;
      return isCount(value) ? value : refuse(name, "a whole number of seconds", value);
    },
  };
}

function parseJson(body: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new RefusedRequest(`invalid request body: expected a JSON object: ${reason}`);
  }
}

function parseBytes(name: string, text: string): Uint8Array {
  const digits = text.replace(/^(?:0x)+/, "");
  if (digits.length % 2 !== 0 || !/^[0-9a-fA-F]*$/.test(digits)) {
    throw new RefusedRequest(`invalid value for ${name}: expected hex with two digits a byte`);
  }
  return hexToBytes(digits);
}

function parseBoolean(text: string | undefined): unknown {
  if (text === "true") return true;
  return text === "false" ? false : text;
}

function parseNumber(text: string | undefined): unknown {
  return text !== undefined && /^\d+$/.test(text) ? Number(text) : text;
}

function isStringArray(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function refuse(name: string, expected: string, value: unknown): never {
  throw new RefusedRequest(
    `invalid type for ${name}: expected ${expected}, got ${typeName(value)}`,
  );
}

function typeName(value: unknown): string {
  if (value === null) return "null";
  return Array.isArray(value) ? "array" : typeof value;
}
