import { expect, test } from "vitest";
import { encodeFrame, frameBytes, sealFrame } from "../../../node/src/storage/frame.ts";
import { mayBeTorn } from "../../../node/src/storage/tornWrite.ts";
import { firstEntries } from "./sample.ts";

const marker = 0x5a3c_96e1;
const at = 32;
const runs = [{ after: 0, entries: firstEntries(2) }];
const frame = Buffer.alloc(frameBytes(runs));
encodeFrame(frame, runs);
sealFrame(frame, marker);
const offsets = [...frame.keys()].map((offset) => at + offset);

const segmentWith = (zeroCount: number) =>
  Buffer.concat([Buffer.alloc(at, 1), frame, Buffer.alloc(zeroCount)]);

test.for([0, 500])(
  "no flipped bit is mistaken for a torn write, with %i zeros after it",
  (zeroCount) => {
    const missed = offsets.flatMap((offset) =>
      [0, 1, 2, 3, 4, 5, 6, 7].flatMap((bit) => {
        const bytes = segmentWith(zeroCount);
        bytes.writeUInt8(bytes.readUInt8(offset) ^ (1 << bit), offset);
        return mayBeTorn(bytes, at, marker) ? [{ offset, bit }] : [];
      }),
    );
    expect(missed).toEqual([]);
  },
);

test("a write that stops at any byte is recognised as torn", () => {
  const isTorn = (offset: number) =>
    mayBeTorn(segmentWith(500).fill(0, offset), at, marker) &&
    mayBeTorn(segmentWith(0).subarray(0, offset), at, marker);
  expect(offsets.filter((offset) => !isTorn(offset))).toEqual([]);
});

test("a write of which only the end reached the disk is recognised as torn", () => {
  expect(mayBeTorn(segmentWith(500).fill(0, at, at + 64), at, marker)).toBe(true);
});

test("a write that lacks only its last byte, which has a single bit set, is recognised as torn", () => {
  const bytes = segmentWith(0);
  bytes.writeUInt8(1, bytes.length - 1);
  sealFrame(bytes.subarray(at), marker);
  expect(mayBeTorn(bytes.fill(0, bytes.length - 1), at, marker)).toBe(true);
});
