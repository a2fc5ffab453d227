import { expect, test } from "vitest";
import { createOpenCalls } from "../../../../node/src/http/http2/openCalls.ts";
import { close, newStream } from "../../../../node/src/http/http2/stream.ts";
import { wireFrom } from "./wireFrom.ts";

test("a call over the limit resets the oldest call of the address with the most", () => {
  const underWay = createOpenCalls(4);
  const begin = (address: string) => {
    const stream = newStream(1, wireFrom(address));
    stream.onClose = underWay.delete;
    underWay.add(stream);
    return stream;
  };
  const modest = begin("a");
  const [first, second, third] = [begin("b"), begin("b"), begin("b")];
  close(second);
  const fourth = begin("b");
  expect([modest, first, third, fourth].some(({ isClosed }) => isClosed)).toBe(false);
  const other = begin("c");
  expect(first.isClosed).toBe(true);
  expect([modest, third, fourth, other].some(({ isClosed }) => isClosed)).toBe(false);
});
