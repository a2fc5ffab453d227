import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { createFrameReader, splitFrame, writeFrame } from "../../../node/src/transport/frame.ts";

const attachments = fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 4 });
const frames = fc.array(fc.tuple(fc.json(), attachments), { maxLength: 6 });

function unpack(body: Uint8Array): unknown {
  const parts = splitFrame(body);
  if ("kind" in parts) return parts;
  const found: Uint8Array[] = [];
  for (let next = parts.attachments.next(); next !== null; next = parts.attachments.next()) {
    found.push(next);
  }
  return [parts.header, found, parts.attachments.isExhausted()];
}

test("frames are read whole and in order, however the stream is split", async () => {
  await fc.assert(
    fc.property(
      frames,
      fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 }),
      (sent, cuts) => {
        const stream = Buffer.concat(sent.map(([header, parts]) => writeFrame(header, parts)));
        const received: unknown[] = [];
        const reader = createFrameReader(10_000, (body) => {
          received.push(unpack(body));
          return null;
        });
        for (let at = 0, turn = 0; at < stream.length; turn += 1) {
          const taken = cuts[turn % cuts.length] ?? 1;
          expect(reader.push(stream.subarray(at, at + taken))).toBeNull();
          at += taken;
        }
        expect(received).toEqual(sent.map(([header, parts]) => [JSON.parse(header), parts, true]));
      },
    ),
  );
});

test("a frame that came in one piece is not copied", () => {
  const frame = writeFrame("{}", [Uint8Array.of(1)]);
  const reader = createFrameReader(100, (body) => {
    expect(body.buffer).toBe(frame.buffer);
    return null;
  });
  expect(reader.push(frame)).toBeNull();
  expect.assertions(2);
});

test("a frame length beyond the limit is rejected before the frame's bytes arrive", () => {
  const reader = createFrameReader(100, () => null);
  expect(reader.push(Buffer.of(0, 0, 0))).toBeNull();
  expect(reader.push(Buffer.of(101))).toMatchObject({ reason: "oversized" });
});

test("a raised frame size limit applies to the frames that follow", () => {
  const reader = createFrameReader(1, () => {
    reader.setBytesMax(100);
    return null;
  });
  expect(reader.push(Buffer.of(0, 0, 0, 1, 0))).toBeNull();
  expect(reader.push(Buffer.of(0, 0, 0, 100))).toBeNull();
});

test("nothing is read past a frame that was rejected", () => {
  let seen = 0;
  const reader = createFrameReader(100, () => {
    seen += 1;
    return { kind: "rejection", reason: "garbage", detail: "as arranged" };
  });
  const frame = writeFrame("{}", []);
  expect(reader.push(Buffer.concat([frame, frame]))).toMatchObject({ reason: "garbage" });
  expect(seen).toBe(1);
});

test("each byte of a fragmented frame is copied once", () => {
  const frame = writeFrame("{}", [Buffer.alloc(1024 * 1024, 7)]);
  let bytes = 0;
  const reader = createFrameReader(8 * 1024 * 1024, (body) => {
    bytes = body.length;
    return null;
  });
  const copies = vi.spyOn(Object.getPrototypeOf(Uint8Array.prototype), "set");
  onTestFinished(() => copies.mockRestore());
  for (let at = 0; at < frame.length; at += 1024) reader.push(frame.subarray(at, at + 1024));
  const copied = copies.mock.calls.reduce((sum, [piece]) => sum + (piece as Buffer).length, 0);
  expect(bytes).toBe(frame.length - 4);
  expect(copied).toBe(bytes);
});

test("writing an oversized header throws", () => {
  expect(() => writeFrame("x".repeat(65_536), [])).toThrow("65536 bytes, at most 65535");
});

test("a malformed frame body is rejected as garbage", () => {
  const malformed = [[], [0], [0, 5, 1], [0, 1, 0x7b]];
  for (const body of malformed) {
    expect(splitFrame(Uint8Array.from(body))).toMatchObject({ reason: "garbage" });
  }
});

test("an attachment that claims more bytes than the frame has is not returned", () => {
  const parts = splitFrame(Uint8Array.from([0, 2, 0x7b, 0x7d, 0, 0, 0, 9, 1]));
  if ("kind" in parts) throw new Error(parts.detail);
  expect(parts.attachments.next()).toBeNull();
  expect(parts.attachments.isExhausted()).toBe(false);
});
