import { expect, test } from "vitest";
import type { Message } from "../../../node/src/consensus/message.ts";
import { mandate, term } from "../../../node/src/consensus/state/ids.ts";
import { createMetrics } from "../../../node/src/telemetry/metrics.ts";
import { createBootIdentity } from "../../../node/src/transport/identity.ts";
import { createTraffic } from "../../../node/src/transport/traffic.ts";
import { patienceMs } from "../../support/patience.ts";
import { connectAs, encodeHello, unreachableAddress } from "./fakePeers.ts";
import {
  alice,
  bob,
  carol,
  connectPeers,
  digest,
  eventually,
  makeProof,
  startPeer,
} from "./support.ts";

const confidence: Message = { kind: "confidence", mandate: mandate(1) };
const oftenPinged = { limits: { silenceMs: 500 } };

test("one member's sent totals equal the other's received totals, for each kind", async () => {
  const [a, b] = [await startPeer(alice), await startPeer(bob)];
  await connectPeers(a, b);
  b.answers.current = async () => ({ kind: "read-index", index: 1, term: term(1) });
  for (let sent = 0; sent < 3; sent += 1) a.peers.send(b.boot, confidence);
  await a.peers.request(b.boot, { kind: "read-index" }, patienceMs);

  const [withBob, withAlice] = [a.peers.traffic(bob), b.peers.traffic(alice)];
  const [messageKind, requestKind, responseKind] = [
    "confidence",
    "request-read-index",
    "response-read-index",
  ];
  expect(withBob.sent).toMatchObject({
    [messageKind]: { messages: 3 },
    [requestKind]: { messages: 1 },
  });
  expect(withAlice.received[messageKind]).toEqual(withBob.sent[messageKind]);
  expect(withBob.received[responseKind]).toMatchObject({ messages: 1 });
  expect(withAlice.sent[responseKind]).toEqual(withBob.received[responseKind]);
});

test("a round trip is measured once, from the first ping to the first pong", () => {
  const metrics = createMetrics();
  const traffic = createTraffic({ ...metrics, self: alice, digest })(bob);
  traffic.setConnected(true);
  traffic.onPong();
  traffic.onPing();
  traffic.onPing();
  traffic.onPong();
  traffic.onPong();
  expect(traffic.report().roundTripMs).toBeGreaterThanOrEqual(0);
  traffic.onPing();
  traffic.setConnected(false);
  traffic.onPong();
  expect(traffic.report().roundTripMs).toBeNull();
  expect(metrics.render()).toMatch(/_round_trip_time_seconds_count\{To="[0-9a-f]+"\} 1\n/);
});

test("a member that disconnected is shown as not connected, with the time since it was last heard", async () => {
  const metrics = createMetrics();
  const { count, observe } = metrics;
  const a = await startPeer(alice, { ...oftenPinged, count, observe });
  const b = await startPeer(bob, oftenPinged);
  const active = () => /^etcd_network_active_peers\{.*\} (\d)$/m.exec(metrics.render())?.[1];
  a.peers.setRoster([unreachableAddress(bob)]);
  expect(a.peers.traffic(bob)).toMatchObject({ connected: false, lastHeardMs: null });
  expect(active()).toBe("0");
  await connectPeers(a, b);
  await eventually(() => a.peers.traffic(bob).roundTripMs !== null);
  expect(a.peers.traffic(bob).connected).toBe(true);
  expect(active()).toBe("1");

  await b.peers.close();
  await eventually(() => !a.peers.traffic(bob).connected);
  expect(a.peers.traffic(bob)).toMatchObject({
    roundTripMs: null,
    lastHeardMs: expect.any(Number),
  });
  expect(active()).toBe("0");
});

test("a refused member is shown with the reason, whichever side dialled", async () => {
  const a = await startPeer(alice);
  a.verify.mockRejectedValue(new Error("the compose hash is not allowed"));
  const b = await startPeer(bob);
  a.peers.setRoster([b.address, unreachableAddress(carol)]);
  b.peers.setRoster([unreachableAddress(alice)]);
  await eventually(() => Object.keys(a.peers.traffic(bob).refusals).includes("proof"));

  const identity = await createBootIdentity();
  const caller = connectAs(a, identity);
  caller.socket.write(encodeHello(makeProof(carol, identity)));
  await caller.closed;
  expect(a.peers.traffic(carol).refusals).toEqual({ proof: 1 });
  expect(a.peers.traffic(carol).lastHeardMs).toBeNull();
});

test("a member that sends an invalid frame is shown with the reason for the rejection", async () => {
  const a = await startPeer(alice);
  a.peers.setRoster([unreachableAddress(bob)]);
  const identity = await createBootIdentity();
  const guest = connectAs(a, identity);
  guest.socket.write(encodeHello(makeProof(bob, identity)));
  await eventually(() => guest.heard().length > 0);
  guest.socket.write(Buffer.from([0, 0, 0, 3, 0, 1, 33]));
  await guest.closed;
  expect(a.peers.traffic(bob).refusals).toEqual({ garbage: 1 });
});
