import { expect, test } from "vitest";
import { term } from "../../../node/src/consensus/state/ids.ts";
import { ClusterError } from "../../../node/src/errors.ts";
import type { CallFault } from "../../../node/src/runtime/ports.ts";
import { patienceMs } from "../../support/patience.ts";
import { alice, bob, connectPeers, eventually, startPeer } from "./support.ts";

const readIndex = { kind: "read-index" } as const;

test("requests get their own responses, in whatever order these arrive", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  const held: (() => void)[] = [];
  b.answers.current = (from, request) => {
    expect(from).toEqual(a.boot);
    return new Promise((resolve) => {
      const result = request.kind === "command" ? request.payload : Buffer.alloc(0);
      held.push(() => resolve({ kind: "committed", index: 1, term: term(1), result }));
    });
  };
  const pending = [1, 2, 3].map((byte) =>
    a.peers.request(b.boot, { kind: "command", payload: Uint8Array.of(byte) }, patienceMs),
  );
  await eventually(() => held.length === 3);
  for (const release of held.reverse()) release();

  const results = await Promise.all(pending);
  expect(results.map((response) => response.kind === "committed" && [...response.result])).toEqual([
    [1],
    [2],
    [3],
  ]);
});

test("the responding member's error is returned unchanged", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  const fault: CallFault = { code: "command.refused", reason: "Zahl zu groß" };
  b.answers.current = () => Promise.reject(new ClusterError(fault, "refused"));
  expect(await a.peers.request(b.boot, readIndex, patienceMs)).toEqual({ kind: "failed", fault });
});

test("an unexpected failure of the request handler gives an error with an indefinite outcome", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  b.answers.current = () => Promise.reject(new Error("out of luck"));
  expect(await a.peers.request(b.boot, readIndex, patienceMs)).toEqual({
    kind: "failed",
    fault: { code: "leader.lost" },
  });
});

test("a request without a connection fails as unreachable, which is a definite outcome", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  const unreachable = { fault: { code: "peer.unreachable", member: bob } };
  await expect(a.peers.request(b.boot, readIndex, 1_000)).rejects.toMatchObject(unreachable);
  await connectPeers(a, b);
  const former = { member: bob, bootKey: a.boot.bootKey };
  await expect(a.peers.request(former, readIndex, 1_000)).rejects.toMatchObject(unreachable);
});

test("a request without a response times out, and a late response is ignored", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  const { promise, resolve } = Promise.withResolvers<void>();
  const response = { kind: "read-index", index: 4, term: term(2) } as const;
  b.answers.current = () => promise.then(() => response);
  await expect(a.peers.request(b.boot, readIndex, 20)).rejects.toMatchObject({
    fault: { code: "peer.timeout", waitedMs: 20 },
  });
  resolve();
  b.answers.current = () => Promise.resolve({ ...response, index: 5 });
  expect(await a.peers.request(b.boot, readIndex, patienceMs)).toMatchObject({ index: 5 });
  expect(a.disconnected).toEqual([]);
});

test("a request in flight when the connection closes fails as lost, which is an indefinite outcome", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  b.answers.current = () => {
    void b.peers.close();
    return new Promise(() => {});
  };
  await expect(a.peers.request(b.boot, readIndex, patienceMs)).rejects.toMatchObject({
    fault: { code: "peer.lost", member: bob },
  });
});

test("requests in flight are limited at both the sender and the receiver", async () => {
  const limits = { requestsMax: 2 };
  const [a, b] = [await startPeer(alice), await startPeer(bob, { limits })];
  await connectPeers(a, b);
  const { promise, resolve } = Promise.withResolvers<void>();
  const response = { kind: "read-index", index: 4, term: term(2) } as const;
  const later = () => promise.then(() => response);
  a.answers.current = later;
  b.answers.current = later;

  const [, , third] = [1, 2, 3].map(() => a.peers.request(b.boot, readIndex, patienceMs));
  expect(await third).toMatchObject({ fault: { code: "overloaded" } });
  const own = [1, 2].map(() => b.peers.request(a.boot, readIndex, patienceMs));
  await expect(b.peers.request(a.boot, readIndex, patienceMs)).rejects.toMatchObject({
    fault: { code: "peer.unreachable" },
  });
  resolve();
  expect(await Promise.all(own)).toEqual([response, response]);
});
