import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Message } from "../../../node/src/consensus/message.ts";
import { type Boot, mandate } from "../../../node/src/consensus/state/ids.ts";
import { ClusterError } from "../../../node/src/errors.ts";
import { encodeFrame } from "../../../node/src/transport/codec.ts";
import { createBootIdentity } from "../../../node/src/transport/identity.ts";
import { freePort } from "../../support/processes.ts";
import { connectAs, encodeHello, startFakePeer, unreachableAddress } from "./fakePeers.ts";
import { messagesByKind } from "./samples.ts";
import {
  alice,
  appraisal,
  bob,
  carol,
  connectPeers,
  eventually,
  makeProof,
  startPeer,
} from "./support.ts";

const confidence = (of: number): Message => ({ kind: "confidence", mandate: mandate(of) });
const getMandate = (message: Message | undefined) =>
  message !== undefined && "mandate" in message ? message.mandate : null;
const readIndex = { kind: "read-index" } as const;

test("members on each other's roster exchange messages in order", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);

  for (let of = 1; of <= 100; of += 1) a.peers.send(b.boot, confidence(of));
  await eventually(() => b.messages.length === 100);

  expect(a.connected).toEqual([b.boot]);
  expect(b.connected).toEqual([a.boot]);
  expect(b.messages.map(({ message }) => getMandate(message))).toEqual(
    Array.from({ length: 100 }, (_, at) => at + 1),
  );
  expect(b.messages.every(({ from }) => from.bootKey === a.boot.bootKey)).toBe(true);
});

test("a boot that reports a release before 0.7.0 gets no channel in either direction, until it restarts", async () => {
  const [sample] = await fc.sample(messagesByKind.report, { numRuns: 1 });
  const report = (clusterVersionMax: number) => ({ ...sample, clusterVersionMax }) as Message;
  const [a, old] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, old);

  old.peers.send(a.boot, report(7));
  // Both sides dial again.
  await eventually(() => a.rejected("protocol-version") >= 6);
  expect([a.connected, a.disconnected]).toEqual([[old.boot], [old.boot]]);
  expect([old.connected, old.disconnected]).toEqual([[a.boot], [a.boot]]);
  expect(a.messages).toEqual([]);
  expect(a.peers.otherVersion()).toContain("upgrade all members to 0.7.0 first");

  await old.peers.close();
  const upgraded = await startPeer(bob, { port: old.peers.port });
  upgraded.peers.setRoster([a.address]);
  await eventually(() => a.connected.length === 2 && upgraded.connected.length === 1);
  upgraded.peers.send(a.boot, report(8));
  await eventually(() => a.messages.length === 1);
});

test("a restarted member is reached under its new key, and no longer under the old", async () => {
  const a = await startPeer(alice);
  const before = await startPeer(bob);
  await connectPeers(a, before);
  await before.peers.close();
  await eventually(() => a.disconnected.length === 1);

  const port = before.peers.port;
  const after = await startPeer(bob, { port });
  after.peers.setRoster([a.address]);
  await eventually(() => a.connected.length === 2);

  expect(a.disconnected).toEqual([before.boot]);
  expect(a.connected).toEqual([before.boot, after.boot]);
  a.peers.send(before.boot, confidence(1));
  a.peers.send(after.boot, confidence(2));
  await eventually(() => after.messages.length === 1);
  expect(after.messages[0]?.message).toEqual(confidence(2));
  expect(a.dropped("no-channel")).toBe(1);
});

test("a member that comes back is dialled immediately, without waiting for the back-off to end", async () => {
  const limits = { redialMsMin: 60_000, redialMsMax: 60_000 };
  const a = await startPeer(alice, { limits });
  const before = await startPeer(bob);
  await connectPeers(a, before);
  await before.peers.close();
  await eventually(() => a.disconnected.length === 1);

  const after = await startPeer(bob, { port: before.peers.port });
  after.peers.setRoster([a.address]);
  await eventually(() => a.connected.length === 2);
});

test("an unreachable member is dialled until it connects", async () => {
  const a = await startPeer(alice, { limits: { redialMsMax: 20 } });
  const port = await freePort();
  a.peers.setRoster([{ member: bob, peerEndpoint: `127.0.0.1:${port}` }]);
  await eventually(() => a.lines.some(({ sentence }) => sentence.startsWith("waiting for a")));

  const b = await startPeer(bob, { port });
  b.peers.setRoster([unreachableAddress(alice)]);
  await eventually(() => a.connected.length === 1);
});

test("two boots of one member are distinguished in both directions", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  const clone = await startPeer(bob);
  await connectPeers(a, b);
  clone.peers.setRoster([a.address]);
  await eventually(() => clone.connected.length === 1);

  clone.peers.send(a.boot, confidence(2));
  b.peers.send(a.boot, confidence(1));
  await eventually(() => a.messages.length === 2);
  const getMandateFrom = (boot: Boot) =>
    getMandate(a.messages.find(({ from }) => from.bootKey === boot.bootKey)?.message);
  expect([getMandateFrom(b.boot), getMandateFrom(clone.boot)]).toEqual([1, 2]);

  // Alice's channel goes to the boot that listens at the listed address.
  a.peers.send(clone.boot, confidence(3));
  a.peers.send(b.boot, confidence(4));
  await eventually(() => b.messages.length === 1);
  expect(b.messages[0]?.message).toEqual(confidence(4));
  expect(clone.messages).toEqual([]);
});

test("the connections of one member's clones evict one another, not those of other members", async () => {
  const a = await startPeer(alice, { limits: { bootsPerMemberMax: 2 } });
  const c = await startPeer(carol);
  a.peers.setRoster([unreachableAddress(bob), c.address]);
  c.peers.setRoster([a.address]);
  await eventually(() => c.connected.length === 1);
  const clones = [];
  for (let of = 1; of <= 3; of += 1) {
    const key = await createBootIdentity();
    const clone = connectAs(a, key);
    clone.socket.write(encodeHello(makeProof(bob, key)));
    await eventually(() => clone.heard().length > 0);
    clones.push(clone);
  }
  await clones[0]?.closed;
  c.peers.send(a.boot, confidence(1));
  await eventually(() => a.messages.length === 1);
  expect(clones[1]?.socket.closed).toBe(false);
  expect(clones[2]?.socket.closed).toBe(false);
});

test("a boot that dials again replaces its former channel", async () => {
  const a = await startPeer(alice);
  a.peers.setRoster([unreachableAddress(bob)]);
  const key = await createBootIdentity();
  const first = connectAs(a, key);
  first.socket.write(encodeHello(makeProof(bob, key)));
  await eventually(() => first.heard().length > 0);
  const second = connectAs(a, key);
  second.socket.write(encodeHello(makeProof(bob, key)));
  await first.closed;
  await eventually(() => second.heard().length > 0);
  second.socket.write(encodeFrame({ kind: "message", message: confidence(1) }));
  await eventually(() => a.messages.length === 1);
});

test("a member that leaves the roster loses its channels and cannot reconnect", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  a.peers.setRoster([]);
  await eventually(() => a.disconnected.length === 1 && b.disconnected.length === 1);

  a.peers.send(b.boot, confidence(1));
  expect(a.dropped("no-channel")).toBe(1);
  // Bob still lists alice and dials her. She neither accepts his connections nor dials him.
  await eventually(() => a.rejected("not-a-member") > 2);
  expect(a.unlisted.count).toBeGreaterThan(2);
  expect(a.messages).toEqual([]);
  expect(a.connected).toHaveLength(1);
});

test("a boot that is dropped loses its connections in both directions, and is verified again when it reconnects", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  a.verify.mockRejectedValue(new Error("the compose hash is not allowed"));
  a.peers.drop([b.boot.bootKey]);
  await eventually(() => a.disconnected.length === 1 && b.disconnected.length === 1);
  a.peers.send(b.boot, confidence(1));
  expect(a.dropped("no-channel")).toBe(1);
  await eventually(() => a.rejected("proof") > 1);
  expect(a.connected).toHaveLength(1);

  a.verify.mockResolvedValue(appraisal);
  await eventually(() => a.connected.length === 2);
});

test("dropping one boot keeps the other channels open", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  a.peers.drop([a.boot.bootKey]);
  a.peers.send(b.boot, confidence(1));
  await eventually(() => b.messages.length === 1);
  expect(a.disconnected).toEqual([]);
});

test("a member that left the roster is no longer dialled", async () => {
  const a = await startPeer(alice, { limits: { redialMsMin: 5, redialMsMax: 5 } });
  let dialled = 0;
  const left = await startFakePeer(bob, () => {
    dialled += 1;
  });
  a.peers.setRoster([left.address]);
  await eventually(() => a.connected.length === 1);
  a.peers.setRoster([]);
  const untilMs = performance.now() + 200;
  await eventually(() => performance.now() > untilMs);
  expect(dialled).toBe(1);
});

test("setting the same roster again changes nothing", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  a.peers.setRoster([b.address, a.address]);
  a.peers.send(b.boot, confidence(1));
  await eventually(() => b.messages.length === 1);
  expect(a.disconnected).toEqual([]);
});

test("a member's new address is dialled immediately, in place of the old address", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  const moved = await startPeer(bob);
  await connectPeers(a, b);
  moved.peers.setRoster([a.address]);
  a.peers.setRoster([moved.address]);
  await eventually(() => a.connected.length === 2);
  expect(a.disconnected).toEqual([b.boot]);
  expect(a.connected[1]).toEqual(moved.boot);
});

test("a different member that responds at a member's address is refused", async () => {
  const [a, c] = [await startPeer(alice), await startPeer(carol)];
  c.peers.setRoster([unreachableAddress(alice)]);
  a.peers.setRoster([
    { member: bob, peerEndpoint: c.address.peerEndpoint },
    unreachableAddress(carol),
  ]);
  await eventually(() => a.rejected("wrong-member") > 0);
  expect(a.connected).toEqual([]);
});

test("dialling an address that leads to another member does not close that member's connection", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  a.peers.setRoster([b.address, { member: carol, peerEndpoint: b.address.peerEndpoint }]);
  await eventually(() => a.rejected("wrong-member") > 2);
  expect(a.disconnected).toEqual([]);
  a.peers.send(b.boot, confidence(1));
  await eventually(() => b.messages.length === 1);
});

test("a server that shows another boot's proof is refused", async () => {
  const a = await startPeer(alice);
  const other = await createBootIdentity();
  const b = await startPeer(bob, { prove: () => Promise.resolve(makeProof(bob, other)) });
  b.peers.setRoster([unreachableAddress(alice)]);
  a.peers.setRoster([b.address]);
  await eventually(() => a.rejected("replay") > 0);
  expect(a.connected).toEqual([]);
});

test("an invalid address is logged, and does not affect other peers", async () => {
  const a = await startPeer(alice);
  const b = await startPeer(bob);
  b.peers.setRoster([a.address]);
  for (const peerEndpoint of ["", "bob", "bob:0", "bob:99999", "b\0b:1", "https://bob:1", ":1"]) {
    a.peers.setRoster([{ member: carol, peerEndpoint }, b.address]);
  }
  await eventually(() => a.connected.length === 1);
  expect(a.lines.filter(({ sentence }) => sentence.startsWith("dialling"))).toHaveLength(7);
});

test("a member that cannot create its proof keeps retrying", async () => {
  const a = await startPeer(alice);
  const identity = await createBootIdentity();
  let refusals = 3;
  const prove = () => {
    refusals -= 1;
    if (refusals >= 0) return Promise.reject(new Error("the guest agent is away"));
    return Promise.resolve(makeProof(bob, identity));
  };
  const b = await startPeer(bob, { identity, prove, limits: { redialMsMax: 20 } });
  a.peers.setRoster([unreachableAddress(bob)]);
  b.peers.setRoster([a.address]);
  await eventually(() => b.connected.length === 1);
});

test("a member whose proof is refused as stale reconnects with a new one", async () => {
  const a = await startPeer(alice);
  a.verify.mockImplementation(async ({ blockNumber }) => {
    if (blockNumber === "7") throw new ClusterError({ code: "quote.stale" }, "it is too old");
    return appraisal;
  });
  const identity = await createBootIdentity();
  const prove = async (wasRefused = false) => ({
    ...makeProof(bob, identity),
    blockNumber: wasRefused ? "8" : "7",
  });
  const b = await startPeer(bob, { identity, prove });
  a.peers.setRoster([unreachableAddress(bob)]);
  b.peers.setRoster([a.address]);
  await eventually(() => b.connected.length === 1);
  expect(a.rejected("proof")).toBe(1);
});

test("both sides report why they have no channel, until they have one", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  a.verify.mockRejectedValue(new ClusterError({ code: "quote.stale" }, "it is too old"));
  a.peers.setRoster([b.address, unreachableAddress(carol)]);
  b.peers.setRoster([a.address]);
  await expect
    .poll(() => a.peers.findChannelProblem(bob))
    .toEqual({ cause: "refused", reason: "this node refuses its proof: quote.stale" });
  await expect.poll(() => b.peers.findChannelProblem(alice)?.cause).toBe("refusedByPeer");
  await expect
    .poll(() => a.peers.findChannelProblem(carol))
    .toEqual({
      cause: "unreachable",
      reason: "no TLS connection could be opened: this node's log says why",
    });
  a.verify.mockResolvedValue(appraisal);
  await expect.poll(() => a.peers.findChannelProblem(bob)).toBeNull();
});

test("the reason for a missing channel does not quote the prover's error", async () => {
  const a = await startPeer(alice, { prove: () => Promise.reject(new Error("a private path")) });
  a.peers.setRoster([unreachableAddress(bob)]);
  await expect
    .poll(() => a.peers.findChannelProblem(bob))
    .toEqual({
      cause: "noProof",
      reason: "this node cannot make its proof: see `parts` in its /health?verbose",
    });
});

test("close ends all channels without waiting for a peer that does not read", async () => {
  const a = await startPeer(alice);
  const nonReading = await startFakePeer(bob, (socket) => socket.pause());
  const b = await startPeer(carol);
  b.peers.setRoster([a.address]);
  a.peers.setRoster([nonReading.address, b.address]);
  await eventually(() => a.connected.length === 2 && b.connected.length === 1);
  const pending = a.peers.request(nonReading.boot, readIndex, 60_000);
  a.peers.send(b.boot, confidence(9));

  await Promise.all([
    a.peers.close(),
    expect(pending).rejects.toMatchObject({
      fault: { code: "peer.lost" },
    }),
  ]);
  // What was sent before closing still leaves.
  expect(b.messages.map(({ message }) => message)).toEqual([confidence(9)]);
  await eventually(() => b.disconnected.length === 1);
  expect(a.disconnected).toEqual([]);
});

test("listening on an address in use fails with a clear error", async () => {
  const a = await startPeer(alice);
  await expect(startPeer(bob, { port: a.peers.port })).rejects.toThrow("cannot listen for peers");
});

test("a member is reported as being attested until its quote is verified", async () => {
  const verified = Promise.withResolvers<typeof appraisal>();
  const a = await startPeer(alice, { verify: () => verified.promise });
  const b = await startPeer(bob);
  a.peers.setRoster([b.address]);
  b.peers.setRoster([a.address]);
  await eventually(() => a.attesting.has(bob) && b.attesting.has(alice));
  verified.resolve(appraisal);
  await eventually(() => a.connected.length === 1 && b.connected.length === 1);
  expect([...a.attesting, ...b.attesting]).toEqual([]);
});
