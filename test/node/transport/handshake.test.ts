/** The handshake refuses bad peers without disturbing others. */
import { expect, onTestFinished, test, vi } from "vitest";
import { mandate } from "../../../node/src/consensus/state/ids.ts";
import { ClusterError } from "../../../node/src/errors.ts";
import type { Appraisal } from "../../../node/src/runtime/attestation.ts";
import { encodeFrame } from "../../../node/src/transport/codec.ts";
import { protocolVersion } from "../../../node/src/transport/header.ts";
import { createBootIdentity } from "../../../node/src/transport/identity.ts";
import {
  connectAs,
  connectTcp,
  encodeHello,
  startAliceWithBobListed,
  unreachableAddress,
} from "./fakePeers.ts";
import { alice, appraisal, bob, carol, eventually, makeProof, startPeer } from "./support.ts";

const confidence = encodeFrame({
  kind: "message",
  message: { kind: "confidence", mandate: mandate(1) },
});

test("a member's boot is accepted, and its messages are delivered", async () => {
  const { a, key } = await startAliceWithBobListed();
  const { socket, heard } = connectAs(a, key);
  socket.write(encodeHello(makeProof(bob, key)));
  await eventually(() => heard().length > 0);
  socket.write(confidence);

  await eventually(() => a.messages.length === 1);
  expect(a.messages[0]?.from).toEqual({ member: bob, bootKey: key.bootKey });
});

test("a hello (handshake) that is replayed under another key is refused", async () => {
  const { a, key } = await startAliceWithBobListed();
  const thief = connectAs(a, await createBootIdentity());
  thief.socket.write(encodeHello(makeProof(bob, key)));

  await thief.closed;
  expect(a.rejected("replay")).toBe(1);
  expect(a.verify).not.toHaveBeenCalled();
});

test("a hello (handshake) for another chain or another contract is refused", async () => {
  const { a, key } = await startAliceWithBobListed();
  const others = [{ chainId: 1 }, { contract: `0x${"00".repeat(20)}` }];
  for (const other of others) {
    const { socket, closed } = connectAs(a, key);
    socket.write(encodeHello(makeProof(bob, key), other));
    await closed;
  }
  expect(a.rejected("cluster")).toBe(2);
});

test("a node that is not on the roster is refused", async () => {
  const { a, key } = await startAliceWithBobListed();
  const { socket, closed, heard } = connectAs(a, key);
  socket.write(encodeHello(makeProof(carol, key)));

  await closed;
  expect(a.rejected("not-a-member")).toBe(1);
  expect(a.verify).not.toHaveBeenCalled();
  expect(heard()).toHaveLength(0);
});

test("a clone of this member is refused as a peer", async () => {
  const { a, key } = await startAliceWithBobListed();
  a.peers.setRoster([a.address, unreachableAddress(bob)]);
  const { socket, closed } = connectAs(a, key);
  socket.write(encodeHello(makeProof(alice, key)));

  await closed;
  expect(a.rejected("not-a-member")).toBe(1);
});

test("an invalid proof is refused, and verified again on the next connection", async () => {
  const { a, key } = await startAliceWithBobListed();
  a.verify.mockRejectedValueOnce(new Error("the measurement is not allowed"));
  const first = connectAs(a, key);
  first.socket.write(encodeHello(makeProof(bob, key)));
  await first.closed;
  expect(a.rejected("proof")).toBe(1);

  const second = connectAs(a, key);
  second.socket.write(encodeHello(makeProof(bob, key)));
  await eventually(() => second.heard().length > 0);
  expect(a.verify).toHaveBeenCalledTimes(2);
});

test("the log of a refused proof names the failed check, what was expected and what was found", async () => {
  const { a, key } = await startAliceWithBobListed();
  const found = { check: "compose hash", expected: "one that is allowed", actual: "c5" };
  const fault = { code: "quote.rejected", ...found };
  a.verify.mockRejectedValueOnce(new ClusterError(fault, "the quote's compose hash is c5"));
  const { socket, closed } = connectAs(a, key);
  socket.write(encodeHello(makeProof(bob, key)));
  await closed;
  const rejected = a.lines.find(({ sentence }) => sentence === "peer rejected");
  expect(rejected?.fields).toMatchObject({ address: "127.0.0.1", reason: "proof", fault });
});

test("a verification that hangs times out and closes the connection", async () => {
  const verify = () => new Promise<never>(() => {});
  const { a, key } = await startAliceWithBobListed({ verify, limits: { verifyMs: 50 } });
  const { socket, closed } = connectAs(a, key);
  socket.write(encodeHello(makeProof(bob, key)));

  await closed;
  expect(a.rejected("proof")).toBe(1);
});

test("a member that leaves the roster during its verification is refused", async () => {
  const { a, key } = await startAliceWithBobListed();
  a.verify.mockImplementation(async () => {
    a.peers.setRoster([]);
    return appraisal;
  });
  const { socket, closed, heard } = connectAs(a, key);
  socket.write(encodeHello(makeProof(bob, key)));

  await closed;
  expect(a.verify).toHaveBeenCalledTimes(1);
  expect(a.rejected("not-a-member")).toBe(1);
  expect(heard()).toHaveLength(0);
});

test("a member that leaves the roster while this boot creates its own proof is refused", async () => {
  const { promise, resolve } = Promise.withResolvers<void>();
  const own = await createBootIdentity();
  let proveCount = 0;
  const prove = () => {
    proveCount += 1;
    return promise.then(() => makeProof(alice, own));
  };
  const a = await startPeer(alice, { identity: own, prove });
  a.peers.setRoster([unreachableAddress(bob)]);
  await eventually(() => proveCount === 1);
  const key = await createBootIdentity();
  const { socket, closed, heard } = connectAs(a, key);
  socket.write(encodeHello(makeProof(bob, key)));
  await eventually(() => proveCount === 2);
  a.peers.setRoster([]);
  resolve();

  await closed;
  expect(heard()).toHaveLength(0);
});

test("a first frame that is garbage or not a hello (handshake) is refused", async () => {
  const { a, key } = await startAliceWithBobListed();
  const wrong = [Buffer.of(0, 0, 0, 3, 9, 9, 9), confidence];
  for (const bytes of wrong) {
    const { socket, closed } = connectAs(a, key);
    socket.write(bytes);
    await closed;
  }
  expect(a.rejected("garbage")).toBe(2);
  expect(a.messages).toEqual([]);
});

test("a hello (handshake) of another protocol version is refused with the reason protocol-version", async () => {
  const { a, key } = await startAliceWithBobListed();
  const { socket, closed } = connectAs(a, key);
  const hello = Buffer.from(encodeHello(makeProof(bob, key)));
  const at = hello.indexOf(`"version":${protocolVersion}`) + '"version":'.length;
  hello.write("9", at);
  socket.write(hello);
  await closed;
  expect(a.rejected("protocol-version")).toBe(1);
});

test("an oversized hello (handshake) is refused by its length alone", async () => {
  const { a, key } = await startAliceWithBobListed();
  const { socket, closed } = connectAs(a, key);
  socket.write(Buffer.of(0, 2, 0, 1));
  await closed;
  expect(a.rejected("oversized")).toBe(1);
});

test("an oversized frame from a verified member is refused, and the channel closed", async () => {
  const { a, key } = await startAliceWithBobListed();
  const { socket, closed, heard } = connectAs(a, key);
  socket.write(encodeHello(makeProof(bob, key)));
  await eventually(() => heard().length > 0);
  socket.write(Buffer.of(0, 0x80, 0, 1));
  await closed;
  expect(a.rejected("oversized")).toBe(1);
});

test("a forwarded command that is too large to replicate in one frame is refused", async () => {
  const { a, key } = await startAliceWithBobListed();
  const { socket, closed, heard } = connectAs(a, key);
  socket.write(encodeHello(makeProof(bob, key)));
  await eventually(() => heard().length > 0);
  const payload = new Uint8Array(2 * 1024 * 1024 - 200);
  socket.write(encodeFrame({ kind: "request", id: 1, request: { kind: "command", payload } }));
  await closed;
  expect(a.rejected("oversized")).toBe(1);
});

test("garbage from a verified member is refused, and later frames are not delivered", async () => {
  const { a, key } = await startAliceWithBobListed();
  const { socket, closed, heard } = connectAs(a, key);
  socket.write(encodeHello(makeProof(bob, key)));
  await eventually(() => heard().length > 0);
  socket.write(Buffer.concat([confidence, Buffer.of(0, 0, 0, 2, 0, 0), confidence]));
  await closed;
  expect(a.rejected("garbage")).toBe(1);
  expect(a.messages).toHaveLength(1);
});

test("messages sent before the handshake is complete are not delivered", async () => {
  const { promise, resolve } = Promise.withResolvers<Appraisal>();
  const { a, key } = await startAliceWithBobListed({ verify: () => promise });
  const { socket, closed } = connectAs(a, key);
  socket.write(Buffer.concat([encodeHello(makeProof(bob, key)), confidence]));
  await closed;
  resolve(appraisal);
  expect(a.rejected("garbage")).toBe(1);
  expect(a.messages).toEqual([]);
});

test("connections that never start TLS or never send a hello are closed", async () => {
  const { a, key } = await startAliceWithBobListed({ limits: { helloMs: 50 } });
  const silent = connectTcp(a);
  const mute = connectAs(a, key);
  const slow = connectAs(a, key);
  slow.socket.write(encodeHello(makeProof(bob, key)).subarray(0, 20));

  await Promise.all([silent.closed, mute.closed, slow.closed]);
  await eventually(() => a.rejected("timeout") === 3);
});

test("a verified member's connection is closed if it sends half a frame and then goes silent", async () => {
  const { a, key } = await startAliceWithBobListed({ limits: { silenceMs: 50 } });
  const { socket, closed, heard } = connectAs(a, key);
  socket.write(encodeHello(makeProof(bob, key)));
  await eventually(() => heard().length > 0);
  socket.write(confidence.subarray(0, 10));
  await closed;
  expect(a.messages).toEqual([]);
});

test("a flood of unverified connections does not block members", async () => {
  const a = await startPeer(alice, { limits: { unverifiedConnectionsMax: 8 } });
  const flood = Array.from({ length: 200 }, (_, at) => {
    const stranger = connectTcp(a);
    if (at % 2 === 0) stranger.socket.write("garbage of some length, again and again");
    return stranger;
  });
  const b = await startPeer(bob);
  a.peers.setRoster([b.address]);
  b.peers.setRoster([a.address]);
  await eventually(() => a.connected.length === 1 && b.connected.length === 1);

  // The silent connections made room for later ones, except for the last few.
  await eventually(() => a.rejected("crowded") + a.rejected("garbage") >= 192);

  // Nor does a flood displace a connected member.
  const second = Array.from({ length: 20 }, () => connectTcp(a));
  await Promise.all(second.slice(0, 12).map(({ closed }) => closed));
  b.peers.send(a.boot, { kind: "confidence", mandate: mandate(1) });
  await eventually(() => a.messages.length === 1);
  expect([...a.disconnected, ...b.disconnected]).toEqual([]);
  for (const { socket } of [...flood, ...second]) socket.destroy();
});

test("a flood of rejections is counted in the metrics, and does not flood the log", async () => {
  const { a, key } = await startAliceWithBobListed();
  // The log gets another line as time passes, so the clock stands still.
  const clock = vi.spyOn(performance, "now").mockReturnValue(performance.now());
  onTestFinished(() => clock.mockRestore());
  for (let round = 1; round <= 20; round += 1) {
    const { socket, closed } = connectAs(a, key);
    socket.write(encodeHello(makeProof(carol, key)));
    await closed;
  }
  expect(a.rejected("not-a-member")).toBe(20);
  expect(a.lines.filter(({ level }) => level === "warn").length).toBeLessThanOrEqual(2);
});
