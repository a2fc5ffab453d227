/** Decodes contracts' events by their ABIs. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiParameters from "ox/AbiParameters";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { decodeParameters } from "../../lib/abiDecoding.ts";
import { readAbiItems } from "./abiItems.ts";
import { requireNoOverlap } from "./abiOverlap.ts";
import { type Declaration, type Parameter, parseDeclaration } from "./declaration.ts";
import type { ChainEvent } from "./tables.ts";

export type EncodedLog = { readonly topics: readonly string[]; readonly data: string };

/**
 * Returns event declarations such as "event Paid(address indexed to, uint256 amount)", keyed by their first topic.
 * Events that share a topic, like `Transfer` in ERC-20 and ERC-721, are joined with one declaration per line.
 *
 * @param items declarations as strings, or items of a JSON ABI
 * @throws Error if an item is malformed, or if the logs of two events cannot be distinguished
 */
export function eventsByTopic(items: readonly unknown[]): Readonly<Record<string, string>> {
  return groupByTopic(readAbiItems(items).declarations);
}

/** Like `eventsByTopic`, for items that are already read. */
export function groupByTopic(
  declarations: readonly Declaration[],
): Readonly<Record<string, string>> {
  const byTopic = Map.groupBy(declarations, ({ name, inputs }) =>
    Hash.keccak256(Hex.fromString(name + formatTupleType(inputs))),
  );
  return Object.fromEntries(
    [...byTopic].map(([topic, overloads]) => [topic, formatDeclarations(overloads)]),
  );
}

function formatTupleType(parameters: readonly Parameter[]): string {
  const formatType = ({ type, components }: Parameter) =>
    components === undefined ? type : formatTupleType(components) + type.slice("tuple".length);
  return `(${parameters.map(formatType).join(",")})`;
}

/**
 * A log's number of topics identifies its declaration. If two declarations differ only in parameter names, the last one
 * wins.
 */
function formatDeclarations(overloads: readonly Declaration[]): string {
  const byCount = new Map<number, Declaration>();
  for (const event of overloads) {
    const existing = byCount.get(countTopics(event));
    if (
      existing?.inputs.some(({ indexed }, position) => indexed !== event.inputs[position]?.indexed)
    ) {
      const conflictingEvents = `"${AbiEvent.format(existing)}" and "${AbiEvent.format(event)}"`;
      throw new Error(
        `logs of ${conflictingEvents} look alike: expected only the one that the contract has`,
      );
    }
    byCount.set(countTopics(event), event);
  }
  return [...byCount.values()].map((event) => AbiEvent.format(event)).join("\n");
}

function countTopics({ inputs }: Declaration): number {
  return 1 + inputs.filter(({ indexed }) => indexed).length;
}

/** @param events from `eventsByTopic` */
export function listDeclarations(events: Readonly<Record<string, string>>): readonly string[] {
  return Object.values(events).flatMap((lines) => lines.split("\n"));
}

/** Returns the declaration with this number of topics, or else the first declaration. */
function selectDeclaration(lines: string, topicCount: number): Declaration {
  const declarations = lines.split("\n").map(parseDeclaration);
  return (
    declarations.find((event) => countTopics(event) === topicCount) ??
    (declarations[0] as Declaration)
  );
}

type WideInteger = (value: bigint) => unknown;

/** @param events from `eventsByTopic`. @param toWide converts the integers that a number cannot hold */
export function createLogDecoder(
  events: Readonly<Record<string, string>>,
  toWide: WideInteger = String,
): (log: EncodedLog) => Pick<ChainEvent, "name" | "args" | "mismatch"> {
  // Cached, because parsing a declaration takes longer than decoding a log.
  const declarationCache = new Map<string, Declaration>();
  return (log) => {
    const { 0: topic = "", length } = log.topics;
    const key = `${topic} ${length}`;
    const event = declarationCache.get(key) ?? selectDeclaration(events[topic] ?? "", length);
    declarationCache.set(key, event);
    return { name: event.name, ...decodeArguments(event, log, toWide) };
  };
}

/**
 * Limits on the bytes or items that are kept of each string, byte string and array. They are tried in order until the
 * data fits.
 */
const truncationSteps = [4_096, 1_024, 256, 64];

/**
 * Truncates an event's data to `lengthMax`, by keeping only the start of its strings, byte strings and arrays. The
 * result is the same at all members.
 *
 * @param event the event's entry in the result of `eventsByTopic`
 * @returns "0x" if the data does not match the ABI
 */
export function truncateEventData(
  event: string,
  { topics, data }: EncodedLog,
  lengthMax: number,
): string {
  try {
    const { inputs } = selectDeclaration(event, topics.length);
    const types = inputs.filter(isInData).map(asBytes);
    requireNoOverlap(types, data);
    const values = decodeParameters(types, data as Hex.Hex) as readonly unknown[];
    for (const bytesMax of truncationSteps) {
      const truncatedValues = values.map((value) => truncateValue(value, bytesMax));
      const truncatedData = AbiParameters.encode(types, truncatedValues as never);
      if (truncatedData.length <= lengthMax) return truncatedData;
    }
    return "0x";
  } catch {
    return "0x";
  }
}

const isInData = ({ indexed }: Parameter): boolean => !indexed;

/**
 * Treats strings as byte strings, which have the same encoding, because truncation may split a character. Names are
 * dropped, so tuples decode to arrays.
 */
function asBytes({ type: declared, components }: Parameter): AbiParameters.Parameter {
  const type = declared.replace(/^string/, "bytes").replace(/^function/, "bytes24");
  return components === undefined ? { type } : { type, components: components.map(asBytes) };
}

/**
 * The library refuses a small integer whose word is far out of range. Every release stores such an event with its
 * arguments, and members that decided otherwise would end up with different states.
 */
function widenIntegers(parameter: AbiParameters.Parameter): AbiParameters.Parameter {
  const type = parameter.type.replace(/^(u?int)\d+/, (_, kind) => `${kind}256`);
  if (!("components" in parameter)) return { type };
  return { type, components: parameter.components.map(widenIntegers) };
}

/** @param bytesMax how many bytes of a hex string to keep. With 40, no fixed-size value is truncated */
export function truncateValue(value: unknown, bytesMax: number, itemsMax = bytesMax): unknown {
  const truncateItem = (item: unknown) => truncateValue(item, bytesMax, itemsMax);
  if (typeof value === "string") return value.slice(0, 2 + 2 * bytesMax).toWellFormed();
  if (Array.isArray(value)) return value.slice(0, itemsMax).map(truncateItem);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [name, truncateItem(item)]),
  );
}

/** Never throws, because a contract may emit arbitrary data, and that must not block later events. */
function decodeArguments(
  event: Declaration,
  { topics, data }: EncodedLog,
  toWide: WideInteger,
): Pick<ChainEvent, "args" | "mismatch"> {
  const expected = countTopics(event);
  if (topics.length !== expected) {
    const mismatch = `expected ${expected - 1} indexed arguments, got ${topics.length - 1}`;
    return { args: null, mismatch };
  }
  try {
    const types = event.inputs.filter(isInData).map(asBytes).map(widenIntegers);
    requireNoOverlap(types, data);
    const dataValues = types.length === 0 ? [] : [...decodeParameters(types, data as Hex.Hex)];
    const indexedTopics = topics.slice(1);
    const args = event.inputs.map((input, index) => [
      input.name || index,
      input.indexed
        ? topicValue(input, indexedTopics.shift() ?? "", toWide)
        : asJson(input, dataValues.shift(), toWide),
    ]);
    return { args: Object.fromEntries(args) };
  } catch {
    return { args: null, mismatch: "its data does not have the declared types" };
  }
}

/** For a string, a byte string, an array or a tuple, the topic contains only the hash of the value. */
export function isHashedInTopic({ type }: Pick<Parameter, "type">): boolean {
  return /^(string|bytes|tuple)$|\]$/.test(type);
}

function topicValue(input: Parameter, topic: string, toWide: WideInteger): unknown {
  if (isHashedInTopic(input)) return topic;
  return asJson(
    input,
    decodeParameters([widenIntegers(asBytes(input))], topic as Hex.Hex)[0],
    toWide,
  );
}

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Wider integers are stored as text. */
const numberBitsMax = 48;

/** @param value decoded with the types from `asBytes` and `widenIntegers` */
function asJson(parameter: Parameter, value: unknown, toWide: WideInteger): unknown {
  const { type, components } = parameter;
  if (type.endsWith("]")) {
    const item = { ...parameter, type: type.slice(0, type.lastIndexOf("[")) };
    return (value as readonly unknown[]).map((element) => asJson(item, element, toWide));
  }
  if (components !== undefined) {
    const parts = components.map((part, position) =>
      asJson(part, (value as readonly unknown[])[position], toWide),
    );
    if (components.some(({ name }) => name === "")) return parts;
    return Object.fromEntries(components.map(({ name }, position) => [name, parts[position]]));
  }
  if (type === "string") return utf8.decode(Hex.toBytes(value as Hex.Hex));
  if (typeof value !== "bigint") return value;
  const bits = Number(/\d+$/.exec(type)?.[0] ?? 256);
  return bits <= numberBitsMax ? Number(value) : toWide(value);
}
