/** Decodes contracts' events by their ABIs. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiParameters from "ox/AbiParameters";
import { requirePlain } from "./plain.ts";
import type { ChainEvent } from "./tables.ts";

type Hex = `0x${string}`;
export type Written = { readonly topics: readonly string[]; readonly data: string };

/**
 * Returns events by their first topic, each as "event Paid(address indexed to, uint256 amount)".
 *
 * @param items such texts, or the items of an ABI's JSON, of which only the events count
 * @throws Error if a text is no event
 */
export function eventsByTopic(items: readonly unknown[]): Readonly<Record<string, string>> {
  const events = items.filter((item) => typeof item === "string" || typeIn(item) === "event");
  return Object.fromEntries(
    events.map((item) => {
      // A JSON item may have a hash of its own. Only the hash of its text counts.
      const text = typeof item === "string" ? item : AbiEvent.format(item as AbiEvent.AbiEvent);
      const event = AbiEvent.from(text) as AbiEvent.AbiEvent;
      if (event.type !== "event") throw new Error(`"${text}" is no event`);
      return [AbiEvent.getSelector(event), AbiEvent.format(event)];
    }),
  );
}

/** @param events from `eventsByTopic` */
export function readerOf(
  events: Readonly<Record<string, string>>,
): (written: Written) => Pick<ChainEvent, "name" | "args"> {
  // Cached, because parsing such a text takes longer than decoding a log.
  const known = new Map<string, AbiEvent.AbiEvent>();
  return ({ topics: [topic = "", ...more], data }) => {
    const event = known.get(topic) ?? (AbiEvent.from(events[topic] ?? "") as AbiEvent.AbiEvent);
    known.set(topic, event);
    return { name: event.name, args: argumentsIn(event, [topic, ...more] as Hex[], data as Hex) };
  };
}

/** How many bytes or items remain of each text, byte string and list: each is tried in turn. */
const keptMost = [4_096, 1_024, 256, 64];

/**
 * Shortens an event's data to `lengthMax`, by keeping only the start of its texts, byte strings and lists. The result
 * is the same at all members.
 *
 * @param event such as "event Paid(address indexed to, uint256 amount)"
 * @returns "0x" if the data does not match the ABI
 */
export function shortened(event: string, data: string, lengthMax: number): string {
  try {
    const { inputs } = AbiEvent.from(event) as AbiEvent.AbiEvent;
    const types = inputs.filter(isInData).map(asBytes);
    requirePlain(types, data);
    const values = AbiParameters.decode(types, data as Hex) as readonly unknown[];
    for (const most of keptMost) {
      const starts = values.map((value) => startOf(value, most));
      const short = AbiParameters.encode(types, starts as never);
      if (short.length <= lengthMax) return short;
    }
    return "0x";
  } catch {
    return "0x";
  }
}

const isInData = (input: AbiParameters.Parameter): boolean =>
  !("indexed" in input && input.indexed === true);

/** Texts are encoded like byte strings, and may be cut within a character. */
function asBytes(parameter: AbiParameters.Parameter): AbiParameters.Parameter {
  const type = parameter.type.replace(/^string/, "bytes");
  if (!("components" in parameter)) return { ...parameter, type };
  return { ...parameter, type, components: parameter.components.map(asBytes) };
}

/** @param most bytes to keep of a hex text; 40 keep every value of fixed length whole */
export function startOf(value: unknown, most: number, itemsMost = most): unknown {
  const start = (item: unknown) => startOf(item, most, itemsMost);
  if (typeof value === "string") return value.slice(0, 2 + 2 * most).toWellFormed();
  if (Array.isArray(value)) return value.slice(0, itemsMost).map(start);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, start(item)]));
}

/** A contract may write anything, which must not hold up later events. */
function argumentsIn(
  event: AbiEvent.AbiEvent,
  topics: readonly Hex[],
  data: Hex,
): ChainEvent["args"] {
  try {
    requirePlain(event.inputs.filter(isInData), data);
    const decoded: unknown = AbiEvent.decode(event, {
      topics: [...topics] as [Hex, ...Hex[]],
      data,
    });
    return JSON.parse(JSON.stringify({ ...(decoded ?? {}) }, asText));
  } catch {
    return null;
  }
}

function asText(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}

function typeIn(item: unknown): unknown {
  return typeof item === "object" && item !== null && "type" in item ? item.type : undefined;
}
