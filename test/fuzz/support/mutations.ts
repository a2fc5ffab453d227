/** Damage to bytes and JSON values, as caused by storage, networks and attackers. */
import * as fc from "fast-check";

export type ByteMutation = {
  readonly kind: "flip" | "set" | "zero" | "cut" | "drop" | "repeat" | "insert";
  /** The relative position in the bytes, from 0 to 1. */
  readonly place: number;
  readonly length: number;
  readonly value: number;
};

export const byteMutations: fc.Arbitrary<ByteMutation> = fc.record({
  kind: fc.constantFrom("flip", "set", "zero", "cut", "drop", "repeat", "insert"),
  place: fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
  length: fc.oneof(fc.integer({ min: 1, max: 8 }), fc.integer({ min: 1, max: 4_096 })),
  value: fc.nat(255),
});

export function mutateBytes(
  bytes: Uint8Array,
  { kind, place, length, value }: ByteMutation,
): Uint8Array {
  const at = Math.floor(place * bytes.length);
  const [before, after] = [bytes.subarray(0, at), bytes.subarray(at)];
  const [hit, rest] = [after.subarray(0, length), after.subarray(length)];
  switch (kind) {
    case "flip":
      return concatBytes(
        before,
        after.subarray(0, 1).map((byte) => byte ^ (1 << (value % 8))),
        after.subarray(1),
      );
    case "set":
      return concatBytes(
        before,
        after.subarray(0, 1).map(() => value),
        after.subarray(1),
      );
    case "zero":
      return concatBytes(before, new Uint8Array(hit.length), rest);
    case "cut":
      return before;
    case "drop":
      return concatBytes(before, rest);
    case "repeat":
      return concatBytes(before, hit, hit, rest);
    case "insert":
      return concatBytes(before, new Uint8Array(length).fill(value), after);
    default:
      return kind satisfies never;
  }
}

const concatBytes = (...parts: readonly Uint8Array[]): Uint8Array =>
  new Uint8Array(Buffer.concat(parts));

/** Values to replace any part of a JSON value, which a reader may not expect. */
const unusualValues: fc.Arbitrary<unknown> = fc.oneof(
  fc.constantFrom<unknown>(
    ...[null, true, false, 0, -0, -1, 0.5, 255, 256, 2 ** 31, 2 ** 32, 2 ** 48, 2 ** 53, 1e308],
    ...["", "0", "0x", "0x0", "0xg", "-1", "null", "0X1", "\u0000", "\ud800", "__proto__"],
    ...[[], {}, [[]], { length: 1 }, { toString: null }],
  ),
  fc.string(),
  fc.string({ unit: "binary", maxLength: 100 }),
  fc.uint8Array({ maxLength: 40 }).map((bytes) => `0x${Buffer.from(bytes).toString("hex")}`),
  fc.integer({ min: 100, max: 5_000 }).map((length) => "f".repeat(length)),
  fc.jsonValue({ maxDepth: 3 }),
);

export type JsonMutation = {
  readonly way: readonly number[];
  readonly value: unknown;
  readonly kind: "replace" | "remove" | "add";
};

export const jsonMutations: fc.Arbitrary<JsonMutation> = fc.record({
  way: fc.array(fc.nat(20), { minLength: 1, maxLength: 6 }),
  value: unusualValues,
  kind: fc.constantFrom("replace", "replace", "replace", "remove", "add"),
});

/** A copy of `value` in which one part is replaced, removed or added. */
export function mutateJson(value: unknown, { way, value: put, kind }: JsonMutation): unknown {
  const [turn = 0, ...rest] = way;
  if (typeof value !== "object" || value === null || way.length === 0) return put;
  const entries = Object.entries(value);
  const [name, part] = entries[turn % Math.max(1, entries.length)] ?? [];
  if (name === undefined) return put;
  const isInner = rest.length > 0 && typeof part === "object" && part !== null;
  const others = entries.filter(([other]) => other !== name);
  const changed = mutateEntries(entries, others, { name, kind, isInner, put, part, rest });
  return Array.isArray(value) ? changed.map(([, one]) => one) : Object.fromEntries(changed);
}

type Entries = readonly (readonly [string, unknown])[];
type MutationStep = {
  readonly name: string;
  readonly kind: JsonMutation["kind"];
  readonly isInner: boolean;
  readonly put: unknown;
  readonly part: unknown;
  readonly rest: readonly number[];
};

function mutateEntries(entries: Entries, others: Entries, turn: MutationStep): Entries {
  const { name, kind, isInner, put, part, rest } = turn;
  if (isInner)
    return replaceEntry(entries, name, mutateJson(part, { way: rest, value: put, kind }));
  if (kind === "remove") return others;
  if (kind === "add") return [...entries, [`${name}+`, put]];
  return replaceEntry(entries, name, put);
}

function replaceEntry(entries: Entries, name: string, value: unknown): Entries {
  return entries.map(([other, old]) => [other, other === name ? value : old] as const);
}
