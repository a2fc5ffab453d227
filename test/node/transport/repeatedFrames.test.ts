import { expect, test, vi } from "vitest";
import { decodeFrame, encodeFrame, type Frame } from "../../../node/src/transport/codec.ts";
import { reuseRepeatedFrames } from "../../../node/src/transport/repeatedFrames.ts";
import { makeReport, sha256 } from "../consensus/support.ts";

test("a repeated frame is decoded once, and another of the same length is not mistaken for it", () => {
  const decodeAnew = vi.fn((body: Uint8Array) => decodeFrame(body, sha256));
  const decode = reuseRepeatedFrames(decodeAnew);
  const report = (mandate: number): Frame => ({ kind: "message", message: makeReport(mandate) });
  const ping: Frame = { kind: "ping" };
  for (const frame of [report(1), ping, report(1), ping, report(2), { kind: "pong" } as const]) {
    const body = encodeFrame(frame).subarray(4);
    expect(decode(body)).toEqual(frame);
    body.fill(0);
  }
  expect(decodeAnew).toHaveBeenCalledTimes(4);
});
