import { expect, test } from "vitest";
import { sendMessage } from "../../../../node/src/http/etcd/grpcReply.ts";
import { sendBacklog } from "../../../../node/src/http/etcd/sendBacklog.ts";
import { newStream } from "../../../../node/src/http/http2/stream.ts";
import { wireFrom } from "./wireFrom.ts";

/** Stream 1 of a connection with these windows. `pushed` has the buffers that were written, in hex. */
function openStream(windows: { readonly window: number; readonly streamWindow: number }) {
  const pushed: string[] = [];
  const push = (...frames: readonly Uint8Array[]) =>
    void pushed.push(...frames.map((frame) => Buffer.from(frame).toString("hex")));
  const stream = newStream(1, { ...wireFrom("client"), ...windows, push });
  function send(hex: string): boolean {
    const isSent = sendMessage({ stream, count: () => undefined }, Buffer.from(hex, "hex"));
    sendBacklog.release(stream);
    return isSent;
  }
  return { stream, pushed, send };
}

const frameHead = (length: number) => `${length.toString(16).padStart(6, "0")}000000000001`;

test("a short message is written as one buffer", () => {
  const { pushed, send } = openStream({ window: 100, streamWindow: 100 });
  expect(send("aabb")).toBe(true);
  expect(pushed).toEqual([`${frameHead(7)}0000000002aabb`]);
});

test.each([
  ["connection", { window: 10, streamWindow: 100 }],
  ["stream", { window: 100, streamWindow: 10 }],
])("messages stop at the %s's window, and continue in order", (_name, windows) => {
  const { stream, pushed, send } = openStream(windows);
  expect([send("aabb"), send("ccdd")]).toEqual([true, false]);
  expect(pushed.splice(0).join("")).toBe(`${frameHead(7)}0000000002aabb${frameHead(3)}000000`);
  stream.wire.window += 100;
  stream.grantedBytes += 100;
  expect(send("ee")).toBe(true);
  expect(pushed.join("")).toBe(`${frameHead(4)}0002ccdd${frameHead(6)}0000000001ee`);
});
