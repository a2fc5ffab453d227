/** How members read events, and what they report of one that is too long for them. */
import * as fc from "fast-check";
import * as AbiParameters from "ox/AbiParameters";
import { expect, test } from "vitest";
import { decodeParameters } from "../../../../node/src/lib/abiDecoding.ts";
import {
  createLogDecoder,
  eventsByTopic,
  truncateEventData,
} from "../../../../node/src/services/events/abi.ts";
import { requireNoOverlap } from "../../../../node/src/services/events/abiOverlap.ts";

const lengthMax = 500_000;
const proposed =
  "event Proposed(uint256 indexed id, address by, bytes[] calls, (string name, bytes32 hash)[] parts, string text)";
const types = AbiParameters.from([
  "struct Part { string name; bytes32 hash; }",
  "address by, bytes[] calls, Part[] parts, string text",
]);
const by = `0x${"a1".repeat(20)}` as const;
const hash = `0x${"4f".repeat(32)}` as const;

function shorten(calls: readonly `0x${string}`[], name: string, text: string) {
  const data = AbiParameters.encode(types, [by, calls, [{ name, hash }], text]);
  expect(data.length).toBeGreaterThan(lengthMax);
  const short = truncateEventData(proposed, { topics: [], data }, lengthMax);
  expect(short.length).toBeLessThanOrEqual(lengthMax);
  return decodeParameters(types, short as `0x${string}`);
}

test("a long string argument of an event is truncated, and the other arguments are kept", () => {
  expect(shorten(["0x12"], "one", "x".repeat(260_000))).toEqual([
    ...[by, ["0x12"], [{ name: "one", hash }], "x".repeat(4_096)],
  ]);
});

test("long lists and items are truncated as far as needed", () => {
  const call = `0x${"12".repeat(300)}` as const;
  const short = `0x${"12".repeat(256)}`;
  const calls = Array.from({ length: 2_000 }, () => call);
  expect(shorten(calls, "n".repeat(5_000), "")).toEqual([
    ...[by, Array.from({ length: 256 }, () => short), [{ name: "n".repeat(256), hash }], ""],
  ]);
});

test("truncating data that does not match the event returns empty data", () => {
  expect(
    truncateEventData(proposed, { topics: [], data: `0x${"ff".repeat(300_000)}` }, lengthMax),
  ).toBe("0x");
});

test("event data with overlapping offsets is treated as not matching the ABI", () => {
  const event = "event Said(bytes[] parts)";
  const [topic = ""] = Object.keys(eventsByTopic([event]));
  const word = (value: number) => value.toString(16).padStart(64, "0");
  const decodeWithOffsets = (offsets: readonly number[], parts: string) => {
    const data = [32, offsets.length, ...offsets].map(word).join("");
    return createLogDecoder(eventsByTopic([event]))({ topics: [topic], data: `0x${data}${parts}` });
  };
  const part = word(32) + "ab".repeat(32);
  expect(decodeWithOffsets([64, 128], part + part).args).toEqual({
    parts: Array(2).fill(`0x${part.slice(64)}`),
  });
  expect(decodeWithOffsets([64, 64], part).args).toBeNull();
  expect(decodeWithOffsets([64, 2 ** 255], part + part).args).toBeNull();
});

test("addresses and small integers out of range are decoded as 0.6.0 stored them", () => {
  const events = eventsByTopic(["event Set(int16 indexed a, address b, (uint8 c)[1] d, uint56 e)"]);
  const word = (value: bigint) => value.toString(16).padStart(64, "0");
  const topics = [...Object.keys(events), `0x${word(2n ** 255n)}`];
  const data = `0x${[BigInt(by), 2n ** 200n, 7n].map(word).join("")}`;
  expect(createLogDecoder(events)({ topics, data }).args).toEqual({
    a: -(2 ** 255),
    b: by,
    d: [{ c: 2 ** 200 }],
    e: "7",
  });
});

const abiValues: fc.Arbitrary<{ type: string; value: unknown }> = fc.letrec((tie) => ({
  one: fc.oneof(
    { maxDepth: 3 },
    fc.record({
      type: fc.constant("uint256"),
      value: fc.bigInt({ min: 0n, max: 2n ** 256n - 1n }),
    }),
    fc.record({ type: fc.constant("string"), value: fc.string({ unit: "grapheme" }) }),
    fc.tuple(tie("one"), fc.nat({ max: 3 }), fc.boolean()).map(([of, length, isFixed]) => {
      const { type, value } = of as { type: string; value: unknown };
      const size = isFixed ? length + 1 : length;
      return { type: `${type}[${isFixed ? size : ""}]`, value: Array(size).fill(value) };
    }),
    fc.array(tie("one"), { minLength: 1, maxLength: 3 }).map((parts) => {
      const all = parts as { type: string; value: unknown }[];
      const type = `(${all.map(({ type }) => type).join(", ")})`;
      return { type, value: all.map(({ value }) => value) };
    }),
  ),
})).one as never;

test("any data encoded as Solidity does passes the overlap check", async () => {
  await fc.assert(
    fc.property(fc.array(abiValues, { minLength: 1, maxLength: 3 }), (parts) => {
      const types = AbiParameters.from(parts.map(({ type }, at) => `${type} a${at}`).join(", "));
      const data = AbiParameters.encode(types, parts.map(({ value }) => value) as never);
      expect(() => requireNoOverlap(types, data)).not.toThrow();
    }),
  );
});
