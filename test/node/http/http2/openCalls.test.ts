import { expect, test } from "vitest";
import { createOpenCalls } from "../../../../node/src/http/http2/openCalls.ts";
import { close, newStream } from "../../../../node/src/http/http2/stream.ts";
import { wireFrom } from "./wireFrom.ts";

test("a call over the limit resets the oldest call of the address with the most open calls", () => {
  const openCalls = createOpenCalls(4);
  const startCall = (address: string) => {
    const stream = newStream(1, wireFrom(address));
    stream.onClose = openCalls.delete;
    openCalls.add(stream);
    return stream;
  };
  const modest = startCall("a");
  const [first, second, third] = [startCall("b"), startCall("b"), startCall("b")];
  close(second);
  const fourth = startCall("b");
  expect([modest, first, third, fourth].some(({ isClosed }) => isClosed)).toBe(false);
  const other = startCall("c");
  expect(first.isClosed).toBe(true);
  expect([modest, third, fourth, other].some(({ isClosed }) => isClosed)).toBe(false);
});
