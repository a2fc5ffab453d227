/**
 * Generates the largest messages of etcd's API from their schemas. A new method is included as soon as its messages
 * have a schema.
 */
import type { Field, Message } from "../../../node/src/stateMachine/etcd/message.ts";
import { encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";

export type LargeMessage = {
  readonly shape: string;
  /** @param bytes the approximate size of strings or lists. Enclosing fields and repetitions add to that size. */
  readonly make: (bytes: number) => unknown;
};

/** A range of keys that only clients write. The caller has put many keys there. */
export const manyKeys = { from: "many/", to: "many0" } as const;

type FillOptions = {
  /** The value for string and bytes fields. A single zero byte as both key and range end selects all keys. */
  readonly text: string;
  /** The end of a range of keys. */
  readonly end: string;
  readonly number: number;
  /**
   * The maximum number of results. 0 requests all results, which a response size limit may reject before any work is
   * done.
   */
  readonly limit: number;
  readonly isSet: boolean;
  /** Returns the number of elements for a list, given the size of one element in bytes. */
  readonly elementCount: (bytes: number) => number;
  /** Picks an enum value, or one field of a `oneof`, by its index. */
  readonly pick: (choice: string) => number;
};

/** The maximum number of operations in a transaction. A longer list is rejected before any work is done. */
const operationsMax = 128;

/** Yields the most expensive messages first, as far as the schema shows their cost. */
export function* largestMessages(schema: Message<unknown>): Generator<LargeMessage> {
  const allKeysOptions: FillOptions = {
    text: "\0",
    end: "\0",
    number: 0,
    limit: 0,
    isSet: false,
    elementCount: () => operationsMax,
    pick: () => 0,
  };
  if (schema.fields.length === 0) {
    yield { shape: "empty", make: () => schema.empty };
    return;
  }
  yield { shape: "all keys", make: () => fill(schema, allKeysOptions) };
  const manyKeysOptions = { ...allKeysOptions, text: manyKeys.from, end: manyKeys.to };
  yield { shape: "many keys", make: () => fill(schema, manyKeysOptions) };
  for (const [choice, count] of findChoices(schema)) {
    for (let picked = 1; picked < count; picked += 1) {
      const pick = (name: string) => (name === choice ? picked : 0);
      yield {
        shape: `many keys, ${choice} ${picked}`,
        make: () => fill(schema, { ...manyKeysOptions, limit: 1, pick }),
      };
    }
  }
  yield {
    shape: "many keys, flags set",
    make: () => fill(schema, { ...manyKeysOptions, isSet: true }),
  };
  yield {
    shape: "many keys, numbers 1",
    make: () => fill(schema, { ...manyKeysOptions, number: 1, limit: 1 }),
  };
  const longTexts = (bytes: number) => ({
    ...allKeysOptions,
    text: "k".repeat(bytes),
    elementCount: () => 1,
  });
  yield { shape: "long texts", make: (bytes) => fill(schema, longTexts(bytes)) };
  if (hasList(schema)) {
    const elementCount = (bytes: number) => (elementBytes: number) =>
      Math.floor(bytes / (elementBytes + 4));
    const longLists = (bytes: number) => ({
      ...allKeysOptions,
      text: "",
      end: "",
      elementCount: elementCount(bytes),
    });
    yield { shape: "long lists", make: (bytes) => fill(schema, longLists(bytes)) };
  }
  if (findFieldPath(schema, schema) !== null)
    yield { shape: "deep", make: () => nested(schema, operationsMax - 2) };
}

/** A message nested in itself, `levels` times. */
function nested(schema: Message<unknown>, levels: number): unknown {
  const path = findFieldPath(schema, schema) ?? [];
  let value: unknown = schema.empty;
  for (let level = 0; level < levels; level += 1) {
    for (const [message, name, { repeated }] of path.toReversed()) {
      value = { ...message.empty, [name]: repeated ? [value] : value };
    }
  }
  return value;
}

type Step = readonly [message: Message<unknown>, name: string, field: Field];

/** The path of nested fields from one message type to another, or null if there is none. */
function findFieldPath(
  from: Message<unknown>,
  to: Message<unknown>,
  visited = new Set<Message<unknown>>(),
): readonly Step[] | null {
  visited.add(from);
  for (const field of from.fields) {
    if (typeof field.type !== "function") continue;
    const inner = field.type();
    const step: Step = [from, field.name, field];
    if (inner === to) return [step];
    const rest = visited.has(inner) ? null : findFieldPath(inner, to, visited);
    if (rest !== null) return [step, ...rest];
  }
  return null;
}

/** Whether the message's fields are mutually exclusive, as in a `oneof`. */
function isChoice({ fields }: Message<unknown>): boolean {
  return fields.length > 1 && fields.every((field) => field.optional);
}

const choiceName = ({ fields }: Message<unknown>): string =>
  fields.map(({ name }) => name).join("|");

const hasList = ({ fields }: Message<unknown>): boolean => fields.some((field) => field.repeated);

/** @returns the number of alternatives for each choice, by the choice's name */
function findChoices(
  schema: Message<unknown>,
  visited = new Set<Message<unknown>>(),
): Map<string, number> {
  const choices = new Map<string, number>();
  if (visited.has(schema)) return choices;
  visited.add(schema);
  if (isChoice(schema)) choices.set(choiceName(schema), schema.fields.length);
  for (const { name, type } of schema.fields) {
    if (Array.isArray(type)) choices.set(name, type.length);
    if (typeof type === "function") {
      for (const [inner, count] of findChoices(type(), visited)) choices.set(inner, count);
    }
  }
  return choices;
}

function fill(
  schema: Message<unknown>,
  options: FillOptions,
  ancestors: readonly Message<unknown>[] = [],
): unknown {
  const { fields, empty } = schema;
  const value: Record<string, unknown> = { ...empty };
  const enclosingMessages = [...ancestors, schema];
  const picked = isChoice(schema) ? options.pick(choiceName(schema)) : null;
  for (const [index, field] of fields.entries()) {
    const { name } = field;
    if (picked !== null && index !== picked) continue;
    const element = fieldValue(field, name, options, enclosingMessages);
    if (element === undefined) continue;
    if (!field.repeated) value[name] = element;
    else
      value[name] = Array.from(
        { length: options.elementCount(encodedSize(field, element)) },
        () => element,
      );
  }
  return value;
}

function fieldValue(
  { type }: Field,
  name: string,
  options: FillOptions,
  enclosingMessages: readonly Message<unknown>[],
): unknown {
  if (typeof type === "function") {
    const inner = type();
    // Skip recursive fields, which the message made by `nested` covers.
    if (enclosingMessages.includes(inner)) return undefined;
    return fill(inner, options, enclosingMessages);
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
