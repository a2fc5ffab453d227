/**
 * Protocol buffer messages (proto3) of etcd's API: tables of fields, and the types derived from them.
 *
 * Values use the store's types. Bytes and text are `Bytes`, revisions and counts are numbers, and other 64-bit values
 * are bigints. A field that was not sent has its default: "", 0, false, null, or an empty list.
 */
import type { Bytes } from "../../store/bytes.ts";
import { EtcdError } from "./errors.ts";

export type Scalar = "bytes" | "string" | "bool" | "uint32" | "int" | "int64" | "uint64";
/** The names of an enumeration's values, from 0 up. */
export type Names = readonly string[];

export type Field = {
  readonly number: number;
  readonly type: Scalar | Names | (() => Message<unknown>);
  /** Derived from `type`. It is always a string, so V8 can compare it by its address. */
  readonly kind: Scalar | "enumeration" | "message";
  readonly repeated: boolean;
  /** True for a field of a `oneof`, whose value is null unless it was sent. */
  readonly optional: boolean;
  /** The value of a field that was not sent. All messages share it. */
  readonly initial: unknown;
};

export type NamedField = Field & { readonly name: string };

/** A message type: its fields in the order of their numbers. */
export type Message<Value> = {
  readonly fields: readonly NamedField[];
  readonly byNumber: readonly (NamedField | undefined)[];
  /** A message in which no field was sent. */
  readonly empty: Readonly<Record<string, unknown>>;
  /** Never set: it only carries the type. */
  readonly value?: Value;
};

type Typed<Value> = Field & { readonly value?: Value };
type Fields = Readonly<Record<string, Typed<unknown>>>;
export type ValueOf<Definition> = Definition extends { readonly value?: infer Value }
  ? Exclude<Value, undefined>
  : never;
type Values<Definition extends Fields> = {
  readonly [Name in keyof Definition]: ValueOf<Definition[Name]>;
};

export function message<Definition extends Fields>(
  fields: Definition,
): Message<Values<Definition>> {
  const sorted = Object.entries(fields).sort(([, a], [, b]) => a.number - b.number);
  const empty = Object.fromEntries(sorted.map(([name, { initial }]) => [name, initial]));
  const named = sorted.map(([name, definition]) => ({ ...definition, name }));
  const byNumber: NamedField[] = [];
  for (const definition of named) byNumber[definition.number] = definition;
  return { fields: named, byNumber, empty };
}

type ScalarValues = {
  bytes: Bytes;
  string: string;
  bool: boolean;
  uint32: number;
  int: number;
  int64: bigint;
  uint64: bigint;
};

function field<Value>(
  number: number,
  type: Field["type"],
  { repeated = false, optional = false }: Partial<Pick<Field, "repeated" | "optional">> = {},
): Typed<Value> {
  const initial = repeated ? emptyList : optional ? null : defaultValue(type);
  return { number, type, kind: fieldKind(type), repeated, optional, initial };
}

function fieldKind(type: Field["type"]): Field["kind"] {
  if (typeof type === "string") return type;
  return typeof type === "function" ? "message" : "enumeration";
}

const emptyList = Object.freeze([]);

function defaultValue(type: Field["type"]): unknown {
  if (typeof type === "function") return null;
  if (typeof type !== "string") return type[0];
  return { bytes: "", string: "", bool: false, uint32: 0, int: 0, int64: 0n, uint64: 0n }[type];
}

export const bytes = (number: number) => field<Bytes>(number, "bytes");
export const text = (number: number) => field<string>(number, "string");
export const bool = (number: number) => field<boolean>(number, "bool");
export const uint32 = (number: number) => field<number>(number, "uint32");
/** An int64 or uint64 whose value is limited to ±2^53. */
export const int = (number: number) => field<number>(number, "int");
export const int64 = (number: number) => field<bigint>(number, "int64");
export const uint64 = (number: number) => field<bigint>(number, "uint64");
export const oneOf = <const Definition extends Names>(number: number, names: Definition) =>
  field<Definition[number]>(number, names);
export const nested = <Value>(number: number, schema: () => Message<Value>) =>
  field<Value | null>(number, schema, { optional: true });
export const repeatedNested = <Value>(number: number, schema: () => Message<Value>) =>
  field<readonly Value[]>(number, schema, { repeated: true });
export const list = <Definition extends Scalar>(number: number, scalar: Definition) =>
  field<readonly ScalarValues[Definition][]>(number, scalar, { repeated: true });
export const choices = <const Definition extends Names>(number: number, names: Definition) =>
  field<readonly Definition[number][]>(number, names, { repeated: true });
/** A field of a `oneof`. At most one field of a `oneof` is sent. */
export const choice = <Definition extends Scalar>(number: number, scalar: Definition) =>
  field<ScalarValues[Definition] | null>(number, scalar, { optional: true });

/** Clamps a 64-bit value to an `int`. For limits, revisions and times, all values above 2^53 have the same effect. */
export function clampToInt(bits: bigint): number {
  const { MIN_SAFE_INTEGER: min, MAX_SAFE_INTEGER: max } = Number;
  return Math.min(Math.max(Number(bits), min), max);
}

/**
 * Maximum depth of nested messages. Only transactions can be nested: etcd accepts 128 levels of two messages each, and
 * the innermost transaction needs a few more levels for its content.
 */
const depthMax = 2 * 128 + 8;

/** @throws EtcdError tooManyOps */
export function checkDepth(depth: number): void {
  if (depth > depthMax) throw new EtcdError("tooManyOps");
}

/** A message with the given fields, and defaults for all other fields. */
export function create<Value>(schema: Message<Value>, fields: Partial<Value>): Value {
  const { empty } = schema;
  const value = createEmpty(schema);
  for (const name in fields) {
    if (fields[name] !== undefined && name in empty) value[name] = fields[name];
  }
  return value as Value;
}

export function createEmpty({ empty }: Message<unknown>): Record<string, unknown> {
  // A spread takes twice as long here, because it meets many types of message.
  return Object.assign({}, empty);
}
