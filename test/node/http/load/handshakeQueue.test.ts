import { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import {
  createHandshakeQueue,
  handshakesPerTurn,
} from "../../../../node/src/http/load/handshakeQueue.ts";

test("a few handshakes start in each turn, and none for a connection that has closed", async () => {
  const started: Socket[] = [];
  const sockets = Array.from({ length: 2 * handshakesPerTurn }, () => new Socket());
  sockets.forEach(createHandshakeQueue((socket) => started.push(socket)));
  sockets.at(-1)?.destroy();
  await nextTurn();
  expect(started).toHaveLength(handshakesPerTurn);
  await nextTurn();
  expect(started).toHaveLength(sockets.length - 1);
});
