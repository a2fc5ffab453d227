/** Large frames, full buffers and silence. */

import { setTimeout as delay } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import { expect, test, vi } from "vitest";
import { emptyFrontier } from "../../../node/src/consensus/checkpoints/merkle.ts";
import type { Message } from "../../../node/src/consensus/message.ts";
import { makeEntry } from "../../../node/src/consensus/state/entry.ts";
import { mandate, noHash, term } from "../../../node/src/consensus/state/ids.ts";
import { origin } from "../../../node/src/consensus/state/log.ts";
import { encodeFrame } from "../../../node/src/transport/codec.ts";
import { patienceMs } from "../../support/patience.ts";
import { holdTimeouts } from "../../support/timeouts.ts";
import { startFakePeer } from "./fakePeers.ts";
import { alice, bob, connectPeers, digest, eventually, startPeer } from "./support.ts";

const confidence = (of: number): Message => ({ kind: "confidence", mandate: mandate(of) });

test("a frame of nearly two megabytes arrives whole", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  const payload = Buffer.alloc(2_000_000, 5);
  const draft = { index: 1, term: term(1), timeMs: 1 };
  const entry = makeEntry(draft, { kind: "command", payload }, noHash, digest);
  a.peers.send(b.boot, {
    kind: "append",
    term: term(1),
    mandate: mandate(1),
    rosterHash: noHash,
    beginning: noHash,
    previous: origin,
    entries: [entry],
    commitIndex: 0,
    round: 0,
    active: true,
  });
  await eventually(() => b.messages.length === 1);
  const [received] = b.messages;
  expect(received?.message.kind === "append" && received.message.entries[0]?.hash).toBe(entry.hash);
});

test("a message too large for a frame is dropped, and the channel stays open", async () => {
  const [a, b] = [
    await startPeer(alice, { limits: { frameBytesMax: 3_000 } }),
    await startPeer(bob),
  ];
  await connectPeers(a, b);
  const payload = Buffer.alloc(6_000);
  await expect(a.peers.request(b.boot, { kind: "command", payload }, 1_000)).rejects.toMatchObject({
    fault: { code: "peer.unreachable" },
  });
  a.peers.send(b.boot, confidence(1));
  await eventually(() => b.messages.length === 1);
});

test("a peer that stops reading is disconnected after its buffer fills", async () => {
  const a = await startPeer(alice, { limits: { bufferBytesMax: 100_000, silenceMs: 200 } });
  const nonReading = await startFakePeer(bob, (socket) => socket.pause());
  a.peers.setRoster([nonReading.address]);
  await eventually(() => a.connected.length === 1);

  const bytes = Buffer.alloc(50_000);
  const membership = {
    valid: new Map(),
    named: new Set<never>(),
    rosters: [],
    namedAt: new Map(),
    beginning: noHash,
    newestBeginning: noHash,
  };
  const offsets = { offset: 0, totalBytes: bytes.length };
  for (let sent = 0; sent < 10; sent += 1) {
    a.peers.send(nonReading.boot, {
      kind: "snapshot-chunk",
      term: term(1),
      mandate: mandate(1),
      rosterHash: noHash,
      at: origin,
      membership,
      tree: emptyFrontier,
      bytes,
      ...offsets,
    });
  }
  expect(a.dropped("buffer-full")).toBe(9);
  await eventually(() => a.disconnected.length === 1);
});

test("an event is emitted when a peer stops responding, and when it responds again", async () => {
  const a = await startPeer(alice, { limits: { silenceMs: 2_000 } });
  const { promise, resolve } = Promise.withResolvers<TLSSocket>();
  const silent = await startFakePeer(bob, resolve);
  a.peers.setRoster([silent.address]);
  const socket = await promise;
  await eventually(() => a.answering.length === 1);
  expect(a.answering).toEqual([false]);
  socket.write(encodeFrame({ kind: "pong" }));
  await eventually(() => a.answering.length === 2);
  expect(a.answering).toEqual([false, true]);
});

test("an idle peer connection stays open beyond the silence and handshake timeouts", async () => {
  holdTimeouts();
  // Silence is counted in sweeps, which a slow machine delays together with the pings.
  const limits = { silenceMs: 50, helloMs: patienceMs };
  const [a, b] = [await startPeer(alice, { limits }), await startPeer(bob, { limits })];
  await connectPeers(a, b);
  vi.advanceTimersByTime(10 * limits.helloMs);
  await delay(12 * limits.silenceMs);
  expect([...a.disconnected, ...b.disconnected]).toEqual([]);
});
