import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { decodeHeaders, literal, newTable } from "../../../../node/src/http/http2/hpack.ts";

const hex = (text: string) => Buffer.from(text.replaceAll(" ", ""), "hex");

test("the requests of RFC 7541 §C.4 are decoded with a shared dynamic table", () => {
  const table = newTable();
  expect(decodeHeaders(table, hex("8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff"))).toEqual([
    [":method", "GET"],
    [":scheme", "http"],
    [":path", "/"],
    [":authority", "www.example.com"],
  ]);
  expect(decodeHeaders(table, hex("8286 84be 5886 a8eb 1064 9cbf"))?.slice(3)).toEqual([
    [":authority", "www.example.com"],
    ["cache-control", "no-cache"],
  ]);
  const third = "8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf";
  expect(decodeHeaders(table, hex(third))?.slice(2)).toEqual([
    [":path", "/index.html"],
    [":authority", "www.example.com"],
    ["custom-key", "custom-value"],
  ]);
  expect(table.size).toBe(164);
});

test("the dynamic table evicts its oldest entries, and an oversized entry empties the table", () => {
  const table = newTable();
  const kept = (value: string) =>
    Buffer.concat([Buffer.from([0x40]), literal("k", value).subarray(1)]);
  for (let turn = 0; turn < 100; turn += 1) decodeHeaders(table, kept("v".repeat(100)));
  expect(table.size).toBeLessThanOrEqual(4_096);
  expect(table.entries).toHaveLength(Math.floor(4_096 / 133));
  decodeHeaders(table, kept("v".repeat(5_000)));
  expect(table).toMatchObject({ entries: [], size: 0 });
});

test("oversized headers still update the dynamic table", () => {
  const table = newTable();
  const kept = Buffer.concat([Buffer.from([0x40]), literal("k", "v").subarray(1)]);
  expect(decodeHeaders(table, Buffer.concat([literal("a", "a".repeat(17_000)), kept]))).toBeNull();
  expect(decodeHeaders(table, hex("be"))).toEqual([["k", "v"]]);
});

test("a header of any length survives a round trip", () => {
  for (const length of [0, 1, 126, 127, 128, 254, 255, 256, 8_000]) {
    const header = ["grpc-message", "m".repeat(length)] as const;
    expect(decodeHeaders(newTable(), literal(...header))).toEqual([header]);
  }
});

test.each([
  ["an index beyond the table", "be", "no entry 62"],
  ["the index 0", "80", "no entry 0"],
  ["a truncated string", "0005 61", "end too early"],
  ["an overlong integer", "ffff ffff ffff ff", "more than 28 bits"],
  ["a table that is too large", "3fe2 1f", "a table of 4097 bytes"],
  ["a table size update after a header", "82 20", "after the first header"],
  ["invalid Huffman padding", "0081 00", "invalid Huffman code"],
  ["the end symbol inside a string", "0084 ffff ffff", "invalid Huffman code"],
])("a header block is refused: %s", (_what, block, reason) => {
  expect(() => decodeHeaders(newTable(), hex(block))).toThrow(reason);
});

test("a Huffman-decoded string takes no more memory than it has characters", () => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const used = () => {
    // Buffers that one collection finds are freed by another thread. The next one waits for that.
    collect();
    collect();
    const { heapUsed, external } = process.memoryUsage();
    return heapUsed + external;
  };
  // 16,000 times "0", with 5 bits each.
  const block = Buffer.concat([hex("0001 78 ff 914d"), Buffer.alloc(10_000)]);
  const decode = () => decodeHeaders(newTable(), block);
  expect(decode()).toEqual([["x", "0".repeat(16_000)]]);
  const before = used();
  const kept = Array.from({ length: 200 }, decode);
  expect((used() - before) / kept.length).toBeLessThan(2 * 16_000);
});

test("a few bytes cannot expand into oversized headers", () => {
  const table = newTable();
  const large = literal("k", "v".repeat(4_000)).subarray(1);
  decodeHeaders(table, Buffer.concat([Buffer.from([0x40]), large]));
  expect(decodeHeaders(table, Buffer.alloc(4, 0xbe))).toHaveLength(4);
  expect(decodeHeaders(table, Buffer.alloc(5, 0xbe))).toBeNull();
});
