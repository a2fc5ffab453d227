/** Decodes contracts' events by their ABIs. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiParameters from "ox/AbiParameters";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { requireNoOverlap } from "./abiOverlap.ts";
import { type Declaration, type Parameter, parseDeclaration } from "./declaration.ts";
import type { ChainEvent } from "./tables.ts";

export type EncodedLog = { readonly topics: readonly string[]; readonly data: string };

/**
 * Returns events by their first topic, each as "event Paid(address indexed to, uint256 amount)". Events that share a
 * topic, as `Transfer` of ERC-20 and ERC-721 do, have a line each.
 *
 * @param items such texts, or the items of an ABI's JSON, of which only the events with a topic of their own count
 * @throws Error if a text is not an event, or if the logs of two events cannot be told apart
 */
export function eventsByTopic(items: readonly unknown[]): Readonly<Record<string, string>> {
  const declarations = items
    .filter((item) => typeof item === "string" || isNamedByTopic(item))
    // A JSON item may have a hash of its own. Only the hash of its text counts.
    .map((item) => (typeof item === "string" ? item : AbiEvent.format(item as AbiEvent.AbiEvent)))
    .map(parseDeclaration);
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

/** A log's number of topics tells which declaration it has. If two differ only in names, the last one counts. */
function formatDeclarations(overloads: readonly Declaration[]): string {
  const byCount = new Map<number, Declaration>();
  for (const event of overloads) {
    const other = byCount.get(countTopics(event));
    if (other?.inputs.some(({ indexed }, at) => indexed !== event.inputs[at]?.indexed)) {
      const both = `"${AbiEvent.format(other)}" and "${AbiEvent.format(event)}"`;
      throw new Error(`logs of ${both} look alike: expected only the one that the contract has`);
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

/** Returns the declaration that fits so many topics, or else the first one. */
function selectDeclaration(lines: string, topicCount: number): Declaration {
  const all = lines.split("\n").map(parseDeclaration);
  return all.find((event) => countTopics(event) === topicCount) ?? (all[0] as Declaration);
}

/** @param events from `eventsByTopic` */
export function createLogDecoder(
  events: Readonly<Record<string, string>>,
): (log: EncodedLog) => Pick<ChainEvent, "name" | "args" | "mismatch"> {
  // Cached, because parsing such a text takes longer than decoding a log.
  const known = new Map<string, Declaration>();
  return (log) => {
    const { 0: topic = "", length } = log.topics;
    const key = `${topic} ${length}`;
    const event = known.get(key) ?? selectDeclaration(events[topic] ?? "", length);
    known.set(key, event);
    return { name: event.name, ...decodeArguments(event, log) };
  };
}

/** How many bytes or items remain of each text, byte string and list: each is tried in turn. */
const truncationSteps = [4_096, 1_024, 256, 64];

/**
 * Shortens an event's data to `lengthMax`, by keeping only the start of its texts, byte strings and lists. The result
 * is the same at all members.
 *
 * @param event its value in `eventsByTopic`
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
    const values = AbiParameters.decode(types, data as Hex.Hex) as readonly unknown[];
    for (const bytesMax of truncationSteps) {
      const starts = values.map((value) => truncateValue(value, bytesMax));
      const short = AbiParameters.encode(types, starts as never);
      if (short.length <= lengthMax) return short;
    }
    return "0x";
  } catch {
    return "0x";
  }
}

const isInData = ({ indexed }: Parameter): boolean => !indexed;

/** Texts are encoded like byte strings, and may be cut within a character. Without names, tuples decode to lists. */
function asBytes({ type: declared, components }: Parameter): AbiParameters.Parameter {
  const type = declared.replace(/^string/, "bytes").replace(/^function/, "bytes24");
  return components === undefined ? { type } : { type, components: components.map(asBytes) };
}

/** @param bytesMax bytes to keep of a hex text; 40 keep every value of fixed length whole */
export function truncateValue(value: unknown, bytesMax: number, itemsMax = bytesMax): unknown {
  const start = (item: unknown) => truncateValue(item, bytesMax, itemsMax);
  if (typeof value === "string") return value.slice(0, 2 + 2 * bytesMax).toWellFormed();
  if (Array.isArray(value)) return value.slice(0, itemsMax).map(start);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, start(item)]));
}

/** A contract may write anything, which must not hold up later events. */
function decodeArguments(
  event: Declaration,
  { topics, data }: EncodedLog,
): Pick<ChainEvent, "args" | "mismatch"> {
  const expected = countTopics(event);
  if (topics.length !== expected) {
    const mismatch = `expected ${expected - 1} indexed arguments, got ${topics.length - 1}`;
    return { args: null, mismatch };
  }
  try {
    const types = event.inputs.filter(isInData).map(asBytes);
    requireNoOverlap(types, data);
    const inData = types.length === 0 ? [] : [...AbiParameters.decode(types, data as Hex.Hex)];
    const inTopics = topics.slice(1);
    const args = event.inputs.map((input, index) => [
      input.name || index,
      input.indexed ? topicValue(input, inTopics.shift() ?? "") : asJson(input, inData.shift()),
    ]);
    return { args: Object.fromEntries(args) };
  } catch {
    return { args: null, mismatch: "its data does not have the declared types" };
  }
}

/** A topic holds only the hash of a text, a byte string, a list or a tuple. */
function topicValue(input: Parameter, topic: string): unknown {
  if (/^(string|bytes|tuple)$|\]$/.test(input.type)) return topic;
  return asJson(input, AbiParameters.decode([asBytes(input)], topic as Hex.Hex)[0]);
}

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** @param value decoded by `asBytes`, because the library drops zero bytes at the start of a text */
function asJson(parameter: Parameter, value: unknown): unknown {
  const { type, components } = parameter;
  if (type.endsWith("]")) {
    const item = { ...parameter, type: type.slice(0, type.lastIndexOf("[")) };
    return (value as readonly unknown[]).map((each) => asJson(item, each));
  }
  if (components !== undefined) {
    const parts = components.map((part, at) => asJson(part, (value as readonly unknown[])[at]));
    if (components.some(({ name }) => name === "")) return parts;
    return Object.fromEntries(components.map(({ name }, at) => [name, parts[at]]));
  }
  if (type === "string") return utf8.decode(Hex.toBytes(value as Hex.Hex));
  return typeof value === "bigint" ? String(value) : value;
}

function isNamedByTopic(item: unknown): boolean {
  const { type, anonymous } = Object(item) as Partial<AbiEvent.AbiEvent>;
  return type === "event" && anonymous !== true;
}
