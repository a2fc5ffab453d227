import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeSegmentHeader, readSegmentHeader } from "../../../node/src/storage/format.ts";
import {
  checkFrame,
  encodeFrame,
  findNextFrame,
  frameBytes,
  frameHeaderBytes,
  readRuns,
  sealFrame,
  splitIntoFrames,
} from "../../../node/src/storage/frame.ts";
import { entriesAfter, firstEntries } from "./sample.ts";

const marker = 0xdeadbeef;

function makeFrame(runs: Parameters<typeof encodeFrame>[1]): Buffer {
  const frame = Buffer.alloc(frameBytes(runs));
  encodeFrame(frame, runs);
  sealFrame(frame, marker);
  return frame;
}

test("a frame has the bytes that the format describes", () => {
  const frame = makeFrame([
    { after: 2, entries: [] },
    { after: 0, entries: firstEntries(1) },
  ]);
  expect(frame.toString("hex").match(/.{1,64}/g)).toMatchInlineSnapshot(`
    [
      "deadbeef0000005f09624abc0000000000020000000000000000000000000001",
      "00000027c7421efe0f5541771d8d47efdd5f58fcb33af5368a0ea8da8dbb3874",
      "0b23cf3702000000000001000000000003018bcfe568006131202e2e2e2e2e2e",
      "2e2e2e2e2e2e2e2e2e2e2e",
    ]
  `);
});

test("a segment's header has the bytes that the format describes", () => {
  const header = { sequence: 7, previousEnd: 1234, marker, isMasked: false };
  const bytes = encodeSegmentHeader(header);
  expect(bytes.toString("latin1", 0, 8)).toBe("dsc-segm");
  expect(bytes.toString("hex", 8)).toMatchInlineSnapshot(
    `"00000004f640c25b00000007000004d2deadbeef2ac8b9cf"`,
  );
  expect(readSegmentHeader(bytes, "here")).toEqual(header);
});

test("every flipped bit in a segment's header is detected", () => {
  const bytes = encodeSegmentHeader({ sequence: 7, previousEnd: 1234, marker, isMasked: true });
  for (let bit = 0; bit < bytes.length * 8; bit += 1) {
    expect(readSegmentHeader(flipped(bytes, bit), "here")).toBeNull();
  }
});

test("every flipped bit in a frame is detected", () => {
  const frame = makeFrame([{ after: 0, entries: firstEntries(2) }]);
  expect(checkFrame(frame, 0, marker)).toEqual({ kind: "frame", end: frame.length });
  for (let bit = 0; bit < frame.length * 8; bit += 1) {
    expect(checkFrame(flipped(frame, bit), 0, marker).kind).toBe("fault");
  }
});

test("a frame that is truncated anywhere is invalid", () => {
  const frame = makeFrame([{ after: 0, entries: firstEntries(2) }]);
  for (let length = 1; length < frame.length; length += 1) {
    expect(checkFrame(frame.subarray(0, length), 0, marker).kind).toBe("fault");
  }
});

test("a frame of another segment inside a payload is not mistaken for a frame", () => {
  const foreign = makeFrame([{ after: 0, entries: firstEntries(2) }]);
  const around = Buffer.concat([Buffer.alloc(9, 1), foreign, Buffer.alloc(9, 1)]);
  expect(findNextFrame(around, 0, marker)).not.toBeNull();
  expect(findNextFrame(around, 0, marker + 1)).toBeNull();
});

test("bytes that are not valid sequences of entries are refused, never misread", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      const frame = Buffer.concat([Buffer.alloc(frameHeaderBytes), bytes]);
      const runs = readRuns(frame);
      if (runs === null) return;
      const held = runs.flatMap(({ entries }) => entries).map((entry) => entry.bytes.length + 36);
      expect(held.reduce((sum, length) => sum + length, runs.length * 10)).toBe(bytes.length);
    }),
  );
});

test("splitting entries into frames preserves their sequences, and stays within the size limit", async () => {
  const run = fc.record({
    after: fc.nat(9),
    count: fc.nat(12),
    bytes: fc.constantFrom(5, 50, 300),
  });
  await fc.assert(
    fc.property(fc.array(run, { minLength: 1, maxLength: 6 }), fc.nat(900), (plan, bytesMax) => {
      const runs = plan.map(({ after, count, bytes }) => {
        const before = firstEntries(after).at(-1);
        const entries =
          before === undefined ? firstEntries(count) : entriesAfter(before, count, "a", bytes);
        return { after, entries };
      });
      const groups = splitIntoFrames(runs, bytesMax);
      for (const group of groups) {
        const full = group.filter(({ entries }) => entries.length > 0);
        const held = full.reduce((sum, { entries }) => sum + entries.length, 0);
        if (held > 1) expect(frameBytes(full)).toBeLessThanOrEqual(bytesMax);
      }
      expect(replayed(groups.flat())).toEqual(replayed(runs));
    }),
  );
});

function replayed(runs: Parameters<typeof encodeFrame>[1]): string[] {
  const log: string[] = [];
  for (const { after, entries } of runs)
    log.splice(after, log.length, ...entries.map((e) => e.hash));
  return log;
}

function flipped(bytes: Buffer, bit: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[bit >> 3] = (copy[bit >> 3] ?? 0) ^ (1 << (bit & 7));
  return copy;
}
