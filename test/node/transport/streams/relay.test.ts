import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  createLocalEnd,
  createPieceReader,
  readLine,
} from "../../../../node/src/transport/streams/ends.ts";
import { createPacer, relay } from "../../../../node/src/transport/streams/relay.ts";
import { connectClient, readAll, serve } from "./support.ts";

test("stream chunks are read identically however the bytes are split, and nothing is read after the end marker", async () => {
  const pieces = fc.array(fc.uint8Array({ maxLength: 20 }), { maxLength: 8 });
  await fc.assert(
    fc.property(pieces, fc.integer({ min: 1, max: 30 }), (sent, chunkBytes) => {
      const framed = sent.flatMap((piece) => [0, 0, 0, piece.length, ...piece]);
      const bytes = Buffer.from([...framed, 255, 255, 255, 255, 0, 0, 0, 1, 7]);
      const read: (number | "end")[] = [];
      const push = createPieceReader(
        (piece) => read.push(...piece),
        () => read.push("end"),
      );
      for (let at = 0; at < bytes.length; at += chunkBytes)
        push(bytes.subarray(at, at + chunkBytes));
      expect(read).toEqual([...sent.flatMap((piece) => [...piece]), "end"]);
    }),
    { seed: 1 },
  );
});

test("a line is read without consuming the bytes after it, and an overlong line is refused", async () => {
  const socket = connectClient(await serve((other) => other.end("db one\nrest")));
  expect(await readLine(socket, 10_000)).toBe("db one");
  expect(await readAll(socket)).toBe("rest");
  const long = connectClient(await serve((other) => other.write(`${"x".repeat(1_000)}\n`)));
  expect(await readLine(long, 10_000)).toBeNull();
});

test("paused streams are resumed in order, a few in each event loop turn", async () => {
  const pacer = createPacer();
  expect([pacer.spend(1_000), pacer.spend(2 ** 20), pacer.spend(1)]).toEqual([true, false, false]);
  const resumed: number[] = [];
  for (let nth = 0; nth < 10; nth += 1) pacer.runLater(() => resumed.push(nth));
  await nextTurn();
  expect(resumed).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
  expect(pacer.spend(1_000)).toBe(true);
  await nextTurn();
  expect(resumed).toHaveLength(10);
});

test("a relay pauses once its byte budget for the event loop turn is used up, until it is resumed", async () => {
  const bytes = 500_000;
  const source = connectClient(await serve((socket) => socket.resume().end(Buffer.alloc(bytes))));
  const sink = connectClient(await serve((socket) => socket.resume().end()));
  const copiedInTurns = [0];
  await relay(createLocalEnd(source), createLocalEnd(sink), {
    pacer: {
      spend: () => false,
      runLater: (resume) =>
        setImmediate(() => {
          copiedInTurns.push(0);
          resume();
        }),
    },
    onBytes: (_, copied) => copiedInTurns.push((copiedInTurns.pop() ?? 0) + copied),
  });
  expect(copiedInTurns.reduce((sum, copied) => sum + copied)).toBe(bytes);
  expect(Math.max(...copiedInTurns)).toBeLessThanOrEqual(128 * 1024);
});
