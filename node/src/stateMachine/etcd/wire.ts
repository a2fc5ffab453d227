/**
 * Encodes and decodes messages in proto3's format.
 *
 * @see https://protobuf.dev/programming-guides/encoding/
 */
import { type Bytes, toBytes } from "../../store/bytes.ts";
import {
  decodeLatin1,
  encodeLatin1,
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
import {
  checkDepth,
  clampToInt,
  createEmpty,
  type Field,
  type Message,
  type Names,
} from "./message.ts";

export class MalformedError extends Error {
  override readonly name = "MalformedError";
}

const wireTypes = { varint: 0, fixed64: 1, delimited: 2, fixed32: 5 } as const;

const reuseWriter = reusedWriter();

/** @returns a view, valid until the next message is encoded with the same writer */
export function encodeView<Value>(
  schema: Message<Value>,
  value: Value,
  output = reuseWriter(),
): Uint8Array {
  writeMessage(output, schema, value);
  return writtenSoFar(output);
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
  const output = writer();
  yield* writeSteps(output, schema, value);
  return writtenSoFar(output);
}

/** The same as `encode`, but yields chunks that end after an element of a list. Each chunk is encoded on demand. */
export function* encodeParts(
  schema: Message<unknown>,
  value: unknown,
): Generator<Uint8Array, void> {
  let output = writer();
  for (const field of schema.fields) {
    const fieldValue = (value as Readonly<Record<string, unknown>>)[field.name];
    if (!field.repeated) {
      writeUnlessDefault(output, field, fieldValue);
      continue;
    }
    for (const element of (fieldValue ?? []) as readonly unknown[]) {
      writeField(output, field, element);
      if (output.length < partBytes) continue;
      yield writtenSoFar(output);
      output = writer();
      reserve(output, partBytes + partBytes / 8);
    }
  }
  yield writtenSoFar(output);
}

const partBytes = 32_768;
/** Bytes encoded per step, which takes about 0.2 ms. */
const bytesAtOnce = 16_384;

function* writeSteps(output: Writer, schema: Message<unknown>, value: unknown): Steps<void> {
  for (const field of schema.fields) {
    const fieldValue = (value as Readonly<Record<string, unknown>>)[field.name];
    const { type } = field;
    const inner = typeof type === "function" ? type() : null;
    if ((inner === null && !field.repeated) || fieldValue === null) {
      writeUnlessDefault(output, field, fieldValue);
      continue;
    }
    const values = field.repeated ? (fieldValue as readonly unknown[]) : [fieldValue];
    const isSmall = inner?.fields.every((element) => typeof element.type !== "function");
    for (const element of values) {
      const startLength = output.length;
      if (inner === null || isSmall) writeField(output, field, element);
      else {
        writeTag(output, field);
        const lengthOffset = beginNestedMessage(output);
        yield* writeSteps(output, inner, element);
        endNestedMessage(output, lengthOffset);
      }
      if (Math.floor(output.length / bytesAtOnce) > Math.floor(startLength / bytesAtOnce)) yield;
    }
  }
}

function writeMessage(output: Writer, { fields }: Message<unknown>, value: unknown): void {
  for (const field of fields) {
    const fieldValue = (value as Readonly<Record<string, unknown>>)[field.name];
    if (field.repeated)
      for (const element of fieldValue as readonly unknown[]) writeField(output, field, element);
    else writeUnlessDefault(output, field, fieldValue);
  }
}

function writeUnlessDefault(output: Writer, field: Field, fieldValue: unknown): void {
  if (fieldValue !== null && (field.optional || fieldValue !== field.initial))
    writeField(output, field, fieldValue);
}

function writeTag(output: Writer, field: Field): void {
  writeVarint(
    output,
    field.number * 8 + (isVarint(field) ? wireTypes.varint : wireTypes.delimited),
  );
}

function writeField(output: Writer, field: Field, value: unknown): void {
  const { type, kind } = field;
  writeTag(output, field);
  if (typeof type === "function") {
    const lengthOffset = beginNestedMessage(output);
    writeMessage(output, type(), value);
    endNestedMessage(output, lengthOffset);
    return;
  }
  switch (kind) {
    case "bytes":
    case "string": {
      const characters = kind === "string" ? toUtf8(value as string) : (value as string);
      writeVarint(output, characters.length);
      writeCharacters(output, characters);
      return;
    }
    case "bool":
      writeVarint(output, value === true ? 1 : 0);
      return;
    case "uint32":
    case "int":
      if ((value as number) >= 0) writeVarint(output, value as number);
      else writeBits(output, BigInt(value as number));
      return;
    case "int64":
    case "uint64":
      writeBits(output, value as bigint);
      return;
    default:
      writeVarint(output, (type as Names).indexOf(value as string));
  }
}

/**
 * Begins a nested message.
 * @returns the position reserved for its length
 */
function beginNestedMessage(output: Writer): number {
  writeByte(output, 0);
  return output.length - 1;
}

/**
 * Writes the length in front of a nested message. If the length needs more than one byte, the message is moved to make
 * room.
 */
function endNestedMessage(output: Writer, lengthOffset: number): void {
  const length = output.length - lengthOffset - 1;
  if (length < 128) {
    output.bytes[lengthOffset] = length;
    return;
  }
  const extraBytes = Math.floor((31 - Math.clz32(length)) / 7);
  reserve(output, extraBytes);
  output.length += extraBytes;
  const end = output.length;
  output.bytes.copyWithin(lengthOffset + 1 + extraBytes, lengthOffset + 1, end - extraBytes);
  output.length = lengthOffset;
  writeVarint(output, length);
  output.length = end;
}

/** @param value from 0 to 2^53 */
function writeVarint(output: Writer, value: number): void {
  let rest = value;
  while (rest >= 128) {
    writeByte(output, (rest % 128) + 128);
    rest = Math.floor(rest / 128);
  }
  writeByte(output, rest);
}

/** Works on two halves of 32 bits, seven bits at a time: arithmetic with 64-bit numbers takes ten times as long. */
function writeBits(output: Writer, value: bigint): void {
  let low = Number(BigInt.asUintN(32, value));
  let high = Number(BigInt.asUintN(32, value >> 32n));
  while (high > 0 || low >= 128) {
    writeByte(output, (low & 127) + 128);
    low = ((low >>> 7) | (high << 25)) >>> 0;
    high >>>= 7;
  }
  writeByte(output, low);
}

/** Skips unknown fields. @throws MalformedError; EtcdError tooManyOps */
export function decode<Value>(schema: Message<Value>, bytes: Uint8Array): Value {
  return readMessage(
    { bytes, text: null, offset: 0, end: bytes.length, depth: 0 },
    schema,
  ) as Value;
}

/** Like `decode`, for text with one character per byte. A field that is nearly the whole of a long text shares its memory. */
export function decodeText<Value>(schema: Message<Value>, text: string): Value {
  const bytes = encodeLatin1(text);
  return readMessage({ bytes, text, offset: 0, end: bytes.length, depth: 0 }, schema) as Value;
}

/** A slice keeps its whole string in memory, so it is used only where that wastes little. */
const slicedBytesMin = 8_192;
const slicedShareMin = 0.98;

function readCharacters({ bytes, text, offset, end }: Span): string {
  const length = end - offset;
  const isSliced =
    text !== null && length >= slicedBytesMin && length >= slicedShareMin * text.length;
  return isSliced ? text.slice(offset, end) : decodeLatin1(bytes, offset, end);
}

type Span = {
  readonly bytes: Uint8Array;
  /** The same bytes as text, if the caller has it. */
  readonly text: string | null;
  offset: number;
  readonly end: number;
  readonly depth: number;
};

function readMessage(input: Span, schema: Message<unknown>): unknown {
  const { byNumber } = schema;
  const value = createEmpty(schema);
  while (input.offset < input.end) {
    const tag = readVarint(input);
    const wireType = tag % 8;
    const field = byNumber[Math.floor(tag / 8)];
    if (field === undefined) {
      skip(input, wireType);
      continue;
    }
    const { name } = field;
    if (!field.repeated) {
      value[name] = readField(input, field, wireType);
      continue;
    }
    if (value[name] === field.initial) value[name] = [];
    const values = value[name] as unknown[];
    // Push one by one: as arguments of one call, very many values would overflow the stack.
    for (const element of readRepeated(input, field, wireType)) values.push(element);
  }
  return value;
}

function readRepeated(input: Span, field: Field, wireType: number): unknown[] {
  const isPacked = wireType === wireTypes.delimited && isVarint(field);
  if (!isPacked) return [readField(input, field, wireType)];
  const span = readSpan(input);
  const values: unknown[] = [];
  while (span.offset < span.end) values.push(readField(span, field, wireTypes.varint));
  return values;
}

function isVarint({ kind }: Field): boolean {
  return kind !== "message" && kind !== "bytes" && kind !== "string";
}

function readField(input: Span, field: Field, wireType: number): unknown {
  const { type, kind, number } = field;
  if (wireType !== (isVarint(field) ? wireTypes.varint : wireTypes.delimited)) {
    throw new MalformedError(`field ${number} has wire type ${wireType}`);
  }
  if (typeof type === "function") {
    const inner = readSpan(input);
    checkDepth(inner.depth);
    return readMessage(inner, type());
  }
  if (kind === "bytes" || kind === "string") {
    const characters = readCharacters(readSpan(input));
    if (kind === "bytes") return toBytes(characters);
    const text = fromUtf8(characters);
    if (text === null) throw new MalformedError(`field ${number} is not valid UTF-8`);
    return text;
  }
  return readScalar(input, field);
}

function readScalar(input: Span, { type, kind, number }: Field): unknown {
  const start = input.offset;
  const value = readVarint(input);
  if (kind === "bool") return value !== 0;
  if ((kind === "int" || kind === "uint32") && value <= Number.MAX_SAFE_INTEGER) return value;
  if (kind === "int" || kind === "int64" || kind === "uint64") {
    input.offset = start;
    const bits = readBits(input);
    if (kind === "uint64") return bits;
    const signed = BigInt.asIntN(64, bits);
    return kind === "int64" ? signed : clampToInt(signed);
  }
  const name = (type as Names)[value];
  if (name === undefined) throw new MalformedError(`field ${number} has no value ${value}`);
  return name;
}

function readSpan(input: Span): Span {
  const length = readVarint(input);
  if (input.offset + length > input.end) throw new MalformedError("a field ends after its message");
  const offset = input.offset;
  input.offset += length;
  return {
    bytes: input.bytes,
    text: input.text,
    offset,
    end: input.offset,
    depth: input.depth + 1,
  };
}

/** Numbers beyond 2^53 are rounded. */
function readVarint(input: Span): number {
  let value = 0;
  for (let scale = 1; scale < 2 ** 70; scale *= 128) {
    const byte = readByte(input);
    value += (byte % 128) * scale;
    if (byte < 128) return value;
  }
  throw new MalformedError("a number has more than 64 bits");
}

function readBits(input: Span): bigint {
  let value = 0n;
  for (let shift = 0n; shift < 70n; shift += 7n) {
    const byte = readByte(input);
    value |= BigInt(byte % 128) << shift;
    if (byte < 128) break;
  }
  return BigInt.asUintN(64, value);
}

function readByte(input: Span): number {
  if (input.offset >= input.end)
    throw new MalformedError("a message ends in the middle of a field");
  const byte = input.bytes[input.offset] ?? 0;
  input.offset += 1;
  return byte;
}

function skip(input: Span, wireType: number): void {
  if (wireType === wireTypes.varint) readVarint(input);
  else if (wireType === wireTypes.delimited) readSpan(input);
  else if (wireType === wireTypes.fixed64 || wireType === wireTypes.fixed32) {
    input.offset += wireType === wireTypes.fixed64 ? 8 : 4;
    if (input.offset > input.end) throw new MalformedError("a field ends after its message");
  } else throw new MalformedError(`there is no wire type ${wireType}`);
}
