/**
 * Messages as JSON, like etcd's gateway: the schema's field names, bytes in base64, 64-bit numbers as text, and no
 * fields with default values. Names in camel case are accepted too.
 */

import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import {
  checkDepth,
  clampToInt,
  type Field,
  type Message,
  type Names,
} from "../../stateMachine/etcd/message.ts";
import { opsMax } from "../../stateMachine/etcd/txn.ts";
import { MalformedError } from "../../stateMachine/etcd/wire.ts";
import { type Bytes, toBytes } from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import { JsonError, parseSteps } from "../message/parse.ts";

export function toJson<Value>({ fields }: Message<Value>, value: Value): object {
  const json: Record<string, unknown> = {};
  for (const field of fields) {
    const { name } = field;
    const fieldValue = (value as Readonly<Record<string, unknown>>)[name];
    if (!isIncluded(field, fieldValue)) continue;
    json[name] = field.repeated
      ? (fieldValue as readonly unknown[]).map((item) => fieldToJson(field, item))
      : fieldToJson(field, fieldValue);
  }
  return json;
}

function isIncluded(field: Field, fieldValue: unknown): boolean {
  if (field.repeated) return (fieldValue as readonly unknown[]).length > 0;
  return fieldValue !== null && (field.optional || fieldValue !== field.initial);
}

/** The text of `toJson` in pieces. No piece has more than one innermost message. */
export function* jsonPieces(schema: Message<unknown>, value: unknown): Generator<string, void> {
  const { fields } = schema;
  if (fields.every(({ type }) => typeof type !== "function")) {
    yield JSON.stringify(toJson(schema, value));
    return;
  }
  let separator = "{";
  for (const field of fields) {
    const { name } = field;
    const fieldValue = (value as Readonly<Record<string, unknown>>)[name];
    if (!isIncluded(field, fieldValue)) continue;
    yield `${separator}${JSON.stringify(name)}:`;
    separator = ",";
    if (field.repeated) yield* listPieces(field, fieldValue as readonly unknown[]);
    else yield* fieldPieces(field, fieldValue);
  }
  yield separator === "{" ? "{}" : "}";
}

function* listPieces(field: Field, values: readonly unknown[]): Generator<string, void> {
  let separator = "[";
  for (const item of values) {
    yield separator;
    separator = ",";
    yield* fieldPieces(field, item);
  }
  yield "]";
}

function* fieldPieces(field: Field, value: unknown): Generator<string, void> {
  if (typeof field.type === "function") yield* jsonPieces(field.type(), value);
  else yield JSON.stringify(fieldToJson(field, value));
}

function fieldToJson({ type }: Field, value: unknown): unknown {
  if (typeof type === "function") return toJson(type(), value);
  if (type === "bytes") return Buffer.from(value as string, "latin1").toString("base64");
  return type === "int" || type === "int64" || type === "uint64" ? String(value) : value;
}

/**
 * @param json from `jsonSteps`, where large numbers are text. Unknown names are ignored
 * @throws MalformedError naming the field and what was expected; EtcdError tooManyOps
 */
export function fromJson<Value>(schema: Message<Value>, json: unknown): Value {
  return parseMessage(schema, json, { name: "the message", depth: 0 }) as Value;
}

type FieldLocation = { readonly name: string; readonly depth: number };

function parseMessage(
  { fields }: Message<unknown>,
  json: unknown,
  { name: where, depth }: FieldLocation,
) {
  checkDepth(depth);
  if (typeof json !== "object" || json === null || Array.isArray(json)) {
    throw new MalformedError(`${where}: expected an object`);
  }
  const object = json as Readonly<Record<string, unknown>>;
  const value: Record<string, unknown> = {};
  for (const field of fields) {
    const { name } = field;
    const fieldValue = Object.hasOwn(object, name) ? object[name] : object[camelCase(name)];
    if (fieldValue === undefined || fieldValue === null) value[name] = field.initial;
    else if (!field.repeated) value[name] = parseField(field, fieldValue, { name, depth });
    else if (Array.isArray(fieldValue)) {
      value[name] = fieldValue.map((item) => parseField(field, item, { name, depth }));
    } else throw new MalformedError(`${name}: expected an array`);
  }
  return value;
}

function camelCase(name: string): string {
  return name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

function parseField({ type }: Field, json: unknown, { name, depth }: FieldLocation): unknown {
  if (typeof type === "function") return parseMessage(type(), json, { name, depth: depth + 1 });
  switch (type) {
    case "bytes":
      return parseBytes(json, name);
    case "string":
      if (typeof json === "string") return json;
      throw new MalformedError(`${name}: expected a string`);
    case "bool":
      if (typeof json === "boolean") return json;
      throw new MalformedError(`${name}: expected true or false`);
    case "uint32":
    case "int":
    case "int64":
    case "uint64":
      return parseInteger(type, json, name);
    default:
      return parseEnum(type as Names, json, name);
  }
}

/** The padding may be left out. Line breaks are skipped, because the encoders of Ruby, Perl and others add them. */
function parseBytes(json: unknown, name: string): Bytes {
  if (typeof json === "string") {
    const text = json.includes("\n") ? json.replaceAll(/\r?\n/g, "") : json;
    const isComplete = text.endsWith("=") ? text.length % 4 === 0 : text.length % 4 !== 1;
    if (isComplete && /^[A-Za-z0-9+/_-]*={0,2}$/.test(text))
      return toBytes(Buffer.from(text, "base64").toString("latin1"));
  }
  throw new MalformedError(`${name}: expected base64`);
}

function parseInteger(
  type: "uint32" | "int" | "int64" | "uint64",
  json: unknown,
  name: string,
): unknown {
  const text = typeof json === "number" ? String(json) : json;
  if (typeof text === "string" && /^-?\d{1,20}$/.test(text)) {
    const value = BigInt(text);
    const wrapped = type === "uint64" ? BigInt.asUintN(64, value) : BigInt.asIntN(64, value);
    if (wrapped === value) return type === "int" || type === "uint32" ? clampToInt(value) : value;
  }
  throw new MalformedError(`${name}: expected a whole number of 64 bits`);
}

function parseEnum(names: Names, json: unknown, name: string): string {
  const enumName = typeof json === "number" ? names[json] : names.find((item) => item === json);
  if (enumName !== undefined) return enumName;
  throw new MalformedError(`${name}: expected one of ${names.join(", ")}`);
}

/** JSON.parse would round numbers beyond 2^53, so they stay text here. @throws MalformedError; EtcdError tooManyOps */
export function* jsonSteps(text: string, isTransaction = false): Steps<unknown> {
  try {
    return yield* parseSteps(text, parseExactNumber, isTransaction ? requireFewOps : undefined);
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
    const expected = error.isTooDeep ? "the JSON is" : "expected a JSON object:";
    throw new MalformedError(`${expected} ${error.message}`);
  }
}

/** A transaction shares its limit with those around it. Decoded operations take far more memory than their text. */
function requireFewOps(count: number): void {
  if (count > opsMax) throw new EtcdError("tooManyOps");
}

function parseExactNumber(digits: string): number | string {
  const number = Number(digits);
  return Number.isSafeInteger(number) ? number : digits;
}
