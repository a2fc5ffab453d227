/**
 * Converts between a row and the JSON that the store holds, and checks both against the field's schema.
 *
 * Stored rows are never converted in place. A row in an older format is converted when it is read, by the schema's
 * defaults or the table's `upgrade`. So a new format needs no migration, and old and new nodes can serve side by side.
 */
import type { z } from "zod";
import { type Bytes, toBytes } from "../store/bytes.ts";
import { fromUtf8, toUtf8 } from "../store/utf8.ts";
import { requireJson } from "./json.ts";
import type { Field } from "./tables.ts";

/** @throws Error naming the key, if neither the schema nor `upgrade` can read its content */
export function readRow({ schema, options }: Field, key: Bytes, stored: Bytes): unknown {
  const text = fromUtf8(stored);
  const row = text === null ? undefined : tryParseJson(text);
  const parsed = schema.safeParse(row);
  if (parsed.success) return freeze(parsed.data);
  const upgraded =
    options.upgrade === undefined ? parsed : schema.safeParse(copyData(options.upgrade(row)));
  if (upgraded.success) return freeze(upgraded.data);
  throw new Error(
    `the key ${key} does not hold what its schema says: ${describeIssues(upgraded.error)}`,
  );
}

function freeze(data: unknown): unknown {
  if (typeof data !== "object" || data === null || ArrayBuffer.isView(data)) return data;
  for (const part of Object.values(data)) freeze(part);
  return Object.freeze(data);
}

/** Copies arrays, plain objects and dates at any depth. Unlike `structuredClone`, it leaves all else as it is. */
export function copyData(data: unknown): unknown {
  if (Array.isArray(data)) return data.map(copyData);
  if (data instanceof Date) return new Date(data);
  if (data == null || Object.getPrototypeOf(data) !== Object.prototype) return data;
  return Object.fromEntries(Object.entries(data).map(([name, part]) => [name, copyData(part)]));
}

export function writeRow({ schema }: Field, key: Bytes, row: unknown): Bytes {
  if (row === undefined)
    throw new Error(`the key ${key} cannot hold undefined: expected JSON, or a call of delete`);
  requireJson(row, `the key ${key}: the row`);
  const text = JSON.stringify(row);
  const parsed = schema.safeParse(JSON.parse(text));
  if (parsed.success) return toBytes(toUtf8(text));
  throw new Error(`the key ${key} cannot hold this: ${describeIssues(parsed.error)}`);
}

function describeIssues({ issues }: z.ZodError): string {
  return issues.map(({ path, message }) => `${path.join(".") || "it"}: ${message}`).join("; ");
}

export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
