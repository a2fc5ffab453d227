/**
 * Encodes and decodes messages in proto3's format.
 *
 * @see https://protobuf.dev/programming-guides/encoding/
 */
import { type Bytes, toBytes } from "../../store/bytes.ts";
import {
  decodeLatin1,
  reserve,
  reusedWriter,
  type Writer,
  writeByte,
  writeCharacters,
  writer,
  writtenSoFar,
} from "../../store/codec.ts";
import type { Steps } from "../../store/steps.ts";
import { fromUtf8, toUtf8 } from "../../store/utf8.ts";
import { checkDepth, clampToInt, type Field, type Message, type Names } from "./message.ts";

export class MalformedError extends Error {
  override readonly name = "MalformedError";
}

const wireTypes = { varint: 0, fixed64: 1, delimited: 2, fixed32: 5 } as const;

const reuseWriter = reusedWriter();

/** @returns a view, valid until the next message is encoded */
export function encodeView<Value>(schema: Message<Value>, value: Value): Uint8Array {
  const to = reuseWriter();
  writeMessage(to, schema, value);
  return writtenSoFar(to);
}

export function encode<Value>(schema: Message<Value>, value: Value): Uint8Array {
  return encodeView(schema, value).slice();
}

/** The encoded message as text with one character per byte. */
export function encodeText<Value>(schema: Message<Value>, value: Value): Bytes {
  const bytes = encodeView(schema, value);
  return toBytes(decodeLatin1(bytes, 0, bytes.length));
}

/** The same as `encode`, in steps. */
export function* encodeSteps<Value>(schema: Message<Value>, value: Value): Steps<Uint8Array> {
  const to = writer();
  yield* writeSteps(to, schema, value);
  return writtenSoFar(to);
}

/** The same as `encode`, in parts that end after an element of a list. Each is encoded when it is taken. */
export function* encodeParts(
  schema: Message<unknown>,
  value: unknown,
): Generator<Uint8Array, void> {
  let to = writer();
  for (const field of schema.fields) {
    const fieldValue = (value as Readonly<Record<string, unknown>>)[field.name];
    if (!field.repeated) {
      writeUnlessDefault(to, field, fieldValue);
      continue;
    }
    for (const each of (fieldValue ?? []) as readonly unknown[]) {
      writeField(to, field, each);
      if (to.length < partBytes) continue;
      yield writtenSoFar(to);
      to = writer();
      reserve(to, partBytes + partBytes / 8);
    }
  }
  yield writtenSoFar(to);
}

const partBytes = 32_768;
/** Takes about 0.2 ms. */
const bytesAtOnce = 16_384;

function* writeSteps(to: Writer, schema: Message<unknown>, value: unknown): Steps<void> {
  for (const field of schema.fields) {
    const fieldValue = (value as Readonly<Record<string, unknown>>)[field.name];
    const { type } = field;
    const inner = typeof type === "function" ? type() : null;
    if ((inner === null && !field.repeated) || fieldValue === null) {
      writeUnlessDefault(to, field, fieldValue);
      continue;
    }
    const values = field.repeated ? (fieldValue as readonly unknown[]) : [fieldValue];
    const isSmall = inner?.fields.every((each) => typeof each.type !== "function");
    for (const each of values) {
      const begin = to.length;
      if (inner === null || isSmall) writeField(to, field, each);
      else {
        writeTag(to, field);
        const lengthAt = beginPart(to);
        yield* writeSteps(to, inner, each);
        endPart(to, lengthAt);
      }
      if (Math.floor(to.length / bytesAtOnce) > Math.floor(begin / bytesAtOnce)) yield;
    }
  }
}

function writeMessage(to: Writer, { fields }: Message<unknown>, value: unknown): void {
  for (const field of fields) {
    const fieldValue = (value as Readonly<Record<string, unknown>>)[field.name];
    if (field.repeated)
      for (const each of fieldValue as readonly unknown[]) writeField(to, field, each);
    else writeUnlessDefault(to, field, fieldValue);
  }
}

function writeUnlessDefault(to: Writer, field: Field, fieldValue: unknown): void {
  if (fieldValue !== null && (field.optional || fieldValue !== field.initial))
    writeField(to, field, fieldValue);
}

function writeTag(to: Writer, field: Field): void {
  writeVarint(to, field.number * 8 + (isVarint(field) ? wireTypes.varint : wireTypes.delimited));
}

function writeField(to: Writer, field: Field, value: unknown): void {
  const { type, kind } = field;
  writeTag(to, field);
  if (typeof type === "function") {
    const lengthAt = beginPart(to);
    writeMessage(to, type(), value);
    endPart(to, lengthAt);
    return;
  }
  switch (kind) {
    case "bytes":
    case "string": {
      const characters = kind === "string" ? toUtf8(value as string) : (value as string);
      writeVarint(to, characters.length);
      writeCharacters(to, characters);
      return;
    }
    case "bool":
      writeVarint(to, value === true ? 1 : 0);
      return;
    case "uint32":
    case "int":
      if ((value as number) >= 0) writeVarint(to, value as number);
      else writeBits(to, BigInt(value as number));
      return;
    case "int64":
    case "uint64":
      writeBits(to, value as bigint);
      return;
    default:
      writeVarint(to, (type as Names).indexOf(value as string));
  }
}

/** @returns the position for the part's length */
function beginPart(to: Writer): number {
  writeByte(to, 0);
  return to.length - 1;
}

/** Writes the length in front of a part. Where it takes more than one byte, the part is moved. */
function endPart(to: Writer, lengthAt: number): void {
  const length = to.length - lengthAt - 1;
  if (length < 128) {
    to.bytes[lengthAt] = length;
    return;
  }
  const moved = Math.floor((31 - Math.clz32(length)) / 7);
  reserve(to, moved);
  to.length += moved;
  const end = to.length;
  to.bytes.copyWithin(lengthAt + 1 + moved, lengthAt + 1, end - moved);
  to.length = lengthAt;
  writeVarint(to, length);
  to.length = end;
}

/** @param value from 0 to 2^53 */
function writeVarint(to: Writer, value: number): void {
  let rest = value;
  while (rest >= 128) {
    writeByte(to, (rest % 128) + 128);
    rest = Math.floor(rest / 128);
  }
  writeByte(to, rest);
}

/** Works on two halves of 32 bits, seven bits at a time: arithmetic with 64-bit numbers takes ten times as long. */
function writeBits(to: Writer, value: bigint): void {
  let low = Number(BigInt.asUintN(32, value));
  let high = Number(BigInt.asUintN(32, value >> 32n));
  while (high > 0 || low >= 128) {
    writeByte(to, (low & 127) + 128);
    low = ((low >>> 7) | (high << 25)) >>> 0;
    high >>>= 7;
  }
  writeByte(to, low);
}

/** Skips unknown fields. @throws MalformedError; EtcdError tooManyOps */
export function decode<Value>(schema: Message<Value>, bytes: Uint8Array): Value {
  return readMessage({ bytes, at: 0, end: bytes.length, depth: 0 }, schema) as Value;
}

type Span = {
  readonly bytes: Uint8Array;
  at: number;
  readonly end: number;
  readonly depth: number;
};

function readMessage(from: Span, { byNumber, empty }: Message<unknown>): unknown {
  const value: Record<string, unknown> = { ...empty };
  while (from.at < from.end) {
    const tag = readVarint(from);
    const wireType = tag % 8;
    const field = byNumber[Math.floor(tag / 8)];
    if (field === undefined) {
      skip(from, wireType);
      continue;
    }
    const { name } = field;
    if (!field.repeated) {
      value[name] = readField(from, field, wireType);
      continue;
    }
    if (value[name] === field.initial) value[name] = [];
    const values = value[name] as unknown[];
    // Push one by one: as arguments of one call, very many values would overflow the stack.
    for (const each of readRepeated(from, field, wireType)) values.push(each);
  }
  return value;
}

function readRepeated(from: Span, field: Field, wireType: number): unknown[] {
  const isPacked = wireType === wireTypes.delimited && isVarint(field);
  if (!isPacked) return [readField(from, field, wireType)];
  const span = readSpan(from);
  const values: unknown[] = [];
  while (span.at < span.end) values.push(readField(span, field, wireTypes.varint));
  return values;
}

function isVarint({ kind }: Field): boolean {
  return kind !== "message" && kind !== "bytes" && kind !== "string";
}

function readField(from: Span, field: Field, wireType: number): unknown {
  const { type, kind, number } = field;
  if (wireType !== (isVarint(field) ? wireTypes.varint : wireTypes.delimited)) {
    throw new MalformedError(`field ${number} has wire type ${wireType}`);
  }
  if (typeof type === "function") {
    const inner = readSpan(from);
    checkDepth(inner.depth);
    return readMessage(inner, type());
  }
  if (kind === "bytes" || kind === "string") {
    const { bytes, at, end } = readSpan(from);
    const characters = decodeLatin1(bytes, at, end);
    if (kind === "bytes") return toBytes(characters);
    const text = fromUtf8(characters);
    if (text === null) throw new MalformedError(`field ${number} is not valid UTF-8`);
    return text;
  }
  return readScalar(from, field);
}

function readScalar(from: Span, { type, kind, number }: Field): unknown {
  const start = from.at;
  const value = readVarint(from);
  if (kind === "bool") return value !== 0;
  if ((kind === "int" || kind === "uint32") && value <= Number.MAX_SAFE_INTEGER) return value;
  from.at = start;
  const bits = readBits(from);
  if (kind === "uint64") return bits;
  const signed = BigInt.asIntN(64, bits);
  if (kind === "int64") return signed;
  if (kind === "int") return clampToInt(signed);
  const name = (type as Names)[value];
  if (name === undefined) throw new MalformedError(`field ${number} has no value ${value}`);
  return name;
}

function readSpan(from: Span): Span {
  const length = readVarint(from);
  if (from.at + length > from.end) throw new MalformedError("a field ends after its message");
  const at = from.at;
  from.at += length;
  return { bytes: from.bytes, at, end: from.at, depth: from.depth + 1 };
}

/** Numbers beyond 2^53 are rounded. */
function readVarint(from: Span): number {
  let value = 0;
  for (let scale = 1; scale < 2 ** 70; scale *= 128) {
    const byte = readByte(from);
    value += (byte % 128) * scale;
    if (byte < 128) return value;
  }
  throw new MalformedError("a number has more than 64 bits");
}

function readBits(from: Span): bigint {
  let value = 0n;
  for (let shift = 0n; shift < 70n; shift += 7n) {
    const byte = readByte(from);
    value |= BigInt(byte % 128) << shift;
    if (byte < 128) break;
  }
  return BigInt.asUintN(64, value);
}

function readByte(from: Span): number {
  if (from.at >= from.end) throw new MalformedError("a message ends in the middle of a field");
  const byte = from.bytes[from.at] ?? 0;
  from.at += 1;
  return byte;
}

function skip(from: Span, wireType: number): void {
  if (wireType === wireTypes.varint) readVarint(from);
  else if (wireType === wireTypes.delimited) readSpan(from);
  else if (wireType === wireTypes.fixed64 || wireType === wireTypes.fixed32) {
    from.at += wireType === wireTypes.fixed64 ? 8 : 4;
    if (from.at > from.end) throw new MalformedError("a field ends after its message");
  } else throw new MalformedError(`there is no wire type ${wireType}`);
}
