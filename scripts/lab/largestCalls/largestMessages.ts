/**
 * The largest messages of etcd's API, from the tables of their fields. A new method is included as soon as its messages
 * are described.
 */
import type { Field, Message } from "../../../node/src/stateMachine/etcd/message.ts";
import { encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";

export type LargeMessage = {
  readonly shape: string;
  /** @param bytes approximate size of texts or lists. Whatever is around them, or repeated, comes on top */
  readonly make: (bytes: number) => unknown;
};

/** A range of keys that only clients write. The caller has put many keys there. */
export const manyKeys = { from: "many/", to: "many0" } as const;

type FillOptions = {
  /** For texts and bytes. As a key and its end, one zero byte stands for all keys. */
  readonly text: string;
  /** The end of a range of keys. */
  readonly end: string;
  readonly number: number;
  /** Maximum number of results. 0: all, which a limit on responses may refuse before anything is done. */
  readonly limit: number;
  readonly isSet: boolean;
  /** Number of elements for a list, if each takes this many bytes. */
  readonly countOf: (bytes: number) => number;
  /** Picks a name of an enumeration, or one of several messages that exclude one another. */
  readonly pick: (choice: string) => number;
};

/** The maximum in a transaction: a longer list is refused before anything is done. */
const operationsMax = 128;

/** The most expensive messages come first, as far as tables can tell that. */
export function* largestMessages(schema: Message<unknown>): Generator<LargeMessage> {
  const all: FillOptions = {
    text: "\0",
    end: "\0",
    number: 0,
    limit: 0,
    isSet: false,
    countOf: () => operationsMax,
    pick: () => 0,
  };
  if (schema.fields.length === 0) {
    yield { shape: "empty", make: () => schema.empty };
    return;
  }
  yield { shape: "all keys", make: () => fill(schema, all) };
  const many = { ...all, text: manyKeys.from, end: manyKeys.to };
  yield { shape: "many keys", make: () => fill(schema, many) };
  for (const [choice, count] of findChoices(schema)) {
    for (let picked = 1; picked < count; picked += 1) {
      const pick = (name: string) => (name === choice ? picked : 0);
      yield {
        shape: `many keys, ${choice} ${picked}`,
        make: () => fill(schema, { ...many, limit: 1, pick }),
      };
    }
  }
  yield { shape: "many keys, flags set", make: () => fill(schema, { ...many, isSet: true }) };
  yield {
    shape: "many keys, numbers 1",
    make: () => fill(schema, { ...many, number: 1, limit: 1 }),
  };
  const longTexts = (bytes: number) => ({
    ...all,
    text: "k".repeat(bytes),
    countOf: () => 1,
  });
  yield { shape: "long texts", make: (bytes) => fill(schema, longTexts(bytes)) };
  if (hasList(schema)) {
    const countOf = (bytes: number) => (each: number) => Math.floor(bytes / (each + 4));
    const longLists = (bytes: number) => ({ ...all, text: "", end: "", countOf: countOf(bytes) });
    yield { shape: "long lists", make: (bytes) => fill(schema, longLists(bytes)) };
  }
  if (pathTo(schema, schema) !== null)
    yield { shape: "deep", make: () => nested(schema, operationsMax - 2) };
}

/** A message nested in itself, `levels` times. */
function nested(schema: Message<unknown>, levels: number): unknown {
  const path = pathTo(schema, schema) ?? [];
  let value: unknown = schema.empty;
  for (let level = 0; level < levels; level += 1) {
    for (const [message, name, { repeated }] of path.toReversed()) {
      value = { ...message.empty, [name]: repeated ? [value] : value };
    }
  }
  return value;
}

type Step = readonly [message: Message<unknown>, name: string, field: Field];

/** The fields that lead from one message to another. */
function pathTo(
  from: Message<unknown>,
  to: Message<unknown>,
  seen = new Set<Message<unknown>>(),
): readonly Step[] | null {
  seen.add(from);
  for (const field of from.fields) {
    if (typeof field.type !== "function") continue;
    const inner = field.type();
    const step: Step = [from, field.name, field];
    if (inner === to) return [step];
    const rest = seen.has(inner) ? null : pathTo(inner, to, seen);
    if (rest !== null) return [step, ...rest];
  }
  return null;
}

/** Whether each of the fields excludes the others. */
function isChoice({ fields }: Message<unknown>): boolean {
  return fields.length > 1 && fields.every((field) => field.optional);
}

const choiceName = ({ fields }: Message<unknown>): string =>
  fields.map(({ name }) => name).join("|");

const hasList = ({ fields }: Message<unknown>): boolean => fields.some((field) => field.repeated);

/** @returns the number of alternatives for each choice, by the choice's name */
function findChoices(
  schema: Message<unknown>,
  seen = new Set<Message<unknown>>(),
): Map<string, number> {
  const found = new Map<string, number>();
  if (seen.has(schema)) return found;
  seen.add(schema);
  if (isChoice(schema)) found.set(choiceName(schema), schema.fields.length);
  for (const { name, type } of schema.fields) {
    if (Array.isArray(type)) found.set(name, type.length);
    if (typeof type === "function") {
      for (const [inner, count] of findChoices(type(), seen)) found.set(inner, count);
    }
  }
  return found;
}

function fill(
  schema: Message<unknown>,
  options: FillOptions,
  above: readonly Message<unknown>[] = [],
): unknown {
  const { fields, empty } = schema;
  const value: Record<string, unknown> = { ...empty };
  const within = [...above, schema];
  const picked = isChoice(schema) ? options.pick(choiceName(schema)) : null;
  for (const [at, field] of fields.entries()) {
    const { name } = field;
    if (picked !== null && at !== picked) continue;
    const each = fieldValue(field, name, options, within);
    if (each === undefined) continue;
    if (!field.repeated) value[name] = each;
    else
      value[name] = Array.from({ length: options.countOf(encodedSize(field, each)) }, () => each);
  }
  return value;
}

function fieldValue(
  { type }: Field,
  name: string,
  options: FillOptions,
  within: readonly Message<unknown>[],
): unknown {
  if (typeof type === "function") {
    const inner = type();
    // A message is left out within itself: `nested` covers that.
    if (within.includes(inner)) return undefined;
    return fill(inner, options, within);
  }
  switch (type) {
    case "bytes":
    case "string":
      return toBytes(name === "range_end" ? options.end : options.text);
    case "bool":
      return options.isSet;
    case "uint32":
    case "int":
      return name === "limit" ? options.limit : options.number;
    case "int64":
    case "uint64":
      return BigInt(options.number);
    default:
      return (type as readonly string[])[options.pick(name)];
  }
}

function encodedSize({ type }: Field, value: unknown): number {
  if (typeof type === "function") return encode(type(), value).length;
  return typeof value === "string" ? value.length : 2;
}
