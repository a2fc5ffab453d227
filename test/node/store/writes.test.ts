import * as fc from "fast-check";
import { expect, test } from "vitest";
import { openPartOf } from "../../../node/src/consensus/state/entry.ts";
import { makeSalt, sha256Bytes } from "../../../node/src/storage/digest.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { privatePrefix } from "../../../node/src/store/privateKeys.ts";
import {
  concealWrites,
  decodeOpenWrites,
  decodeWrites,
  encodeWrites,
  readSealedValues,
  valuesMatchHashes,
  type Write,
  withoutValues,
} from "../../../node/src/store/writes.ts";

const bytes = fc.uint8Array({ maxLength: 20 }).map((each) => toBytes(String.fromCharCode(...each)));
const space = fc.constantFrom("data" as const, "system" as const);
const write: fc.Arbitrary<Write> = fc.oneof(
  fc
    .record({
      kind: fc.constant("put" as const),
      space,
      key: bytes,
      value: bytes,
      lease: fc.constantFrom(toBytes(""), toBytes("12345678")),
      salt: fc.constant(0).map(makeSalt),
    })
    .filter((put) => put.space === "data" || put.key !== ""),
  fc.record({ kind: fc.constant("delete" as const), space, from: bytes, to: fc.option(bytes) }),
  fc.record({ kind: fc.constant("compact" as const), revision: fc.nat() }),
  fc.record({
    kind: fc.constantFrom("author" as const, "response" as const),
    value: bytes,
    salt: fc.constant(0).map(makeSalt),
  }),
);

test("encoded writes decode to the same writes", async () => {
  await fc.assert(
    fc.property(fc.array(write), (writes) => {
      expect(decodeWrites(encodeWrites(writes, sha256Bytes), sha256Bytes)).toMatchObject(writes);
    }),
  );
});

test("concealed writes decode to the original ones, in shared blocks and in buffers of their own", async () => {
  const hiddenPut = fc.tuple(bytes, fc.constantFrom(1, 300, 3_000), fc.boolean()).map(
    ([name, repeats, isPrivate]): Write => ({
      kind: "put",
      space: isPrivate ? "data" : "system",
      key: toBytes((isPrivate ? privatePrefix : "idempotency/key/") + name),
      value: toBytes(name.repeat(repeats)),
      lease: toBytes(""),
      salt: makeSalt(),
    }),
  );
  await fc.assert(
    fc.property(fc.array(fc.oneof(write, hiddenPut)), (writes) => {
      const concealed = concealWrites(writes, { sha256: sha256Bytes, makeSalt }, () => true);
      expect(decodeWrites(encodeWrites(concealed, sha256Bytes), sha256Bytes)).toMatchObject(writes);
    }),
  );
});

test("a response is encoded as a put, so that a receipt verifies it like any other write", () => {
  const [empty, sealed] = [toBytes(""), { value: toBytes("result"), salt: makeSalt() }];
  expect(encodeWrites([{ kind: "response", ...sealed }], sha256Bytes)).toEqual(
    encodeWrites(
      [{ kind: "put", space: "system", key: empty, lease: empty, ...sealed }],
      sha256Bytes,
    ),
  );
});

const secret: Write = {
  kind: "put",
  space: "data",
  key: toBytes("password"),
  lease: toBytes(""),
  value: toBytes("correct horse"),
  salt: makeSalt(),
};

test("the public part of an entry shows which keys were written, but nothing about their values", () => {
  const [payload, again] = [secret, { ...secret, salt: makeSalt() }].map((each) =>
    encodeWrites([each], sha256Bytes),
  );
  if (payload === undefined || again === undefined) expect.fail();
  const open = openPartOf(payload);
  expect(Buffer.from(open).toString("latin1")).toContain("password");
  expect(Buffer.from(open).toString("latin1")).not.toContain("horse");
  expect(decodeOpenWrites(open)).toMatchObject([{ kind: "put", key: "password" }]);
  expect(readSealedValues(open)).toEqual([]);
  // Hashes do not show that two values are equal.
  expect(openPartOf(again)).not.toEqual(open);
});

test("values can be redacted individually, and the remaining values can still be verified", () => {
  const writes = [secret, { ...secret, key: toBytes("name"), value: toBytes("ada") }];
  const payload = encodeWrites(writes, sha256Bytes);
  const redacted = withoutValues(payload, (each) => each.kind === "put" && each.key === "name");
  expect(readSealedValues(redacted).map((one) => one?.value ?? null)).toEqual([null, "ada"]);
  expect(openPartOf(redacted)).toEqual(openPartOf(payload));
  expect(valuesMatchHashes(redacted, sha256Bytes)).toBe(true);
  redacted[redacted.length - 1] = 0;
  expect(valuesMatchHashes(redacted, sha256Bytes)).toBe(false);
});

test("moving bytes between a value and its salt is detected", () => {
  const amount = { ...secret, value: toBytes("1000000") };
  const payload = encodeWrites([amount], sha256Bytes);
  const salted = amount.salt + amount.value;
  for (const cut of [0, 15, 17, 22]) {
    const moved = Buffer.from(payload);
    const sealed = openPartOf(payload).length;
    moved.writeUInt32BE(cut, sealed);
    moved.write(salted.slice(0, cut), sealed + 4, "latin1");
    moved.writeUInt32BE(salted.length - cut, sealed + 4 + cut);
    moved.write(salted.slice(cut), sealed + 8 + cut, "latin1");
    expect(valuesMatchHashes(moved, sha256Bytes)).toBe(false);
    expect(() => decodeWrites(moved, sha256Bytes)).toThrow("does not match the hash in its entry");
  }
  expect(valuesMatchHashes(payload, sha256Bytes)).toBe(true);
});

test("a changed value is detected by its hash", () => {
  const payload = encodeWrites([secret], sha256Bytes);
  const last = payload.length - 1;
  payload[last] = (payload[last] ?? 0) ^ 1;
  expect(() => decodeWrites(payload, sha256Bytes)).toThrow("does not match the hash in its entry");
});

test("bytes that are not encoded writes are refused, and never read beyond their end", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), (garbage) => {
      const payload = Uint8Array.of(2, ...garbage);
      expect(openPartOf(payload).length).toBeLessThanOrEqual(payload.length);
      try {
        decodeWrites(payload, sha256Bytes);
      } catch (error) {
        expect(String(error)).toMatch(/cannot be read|does not match the hash/);
      }
    }),
  );
});
