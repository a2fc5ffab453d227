/** A leader whose main thread is busy stays in contact by repeating its last heartbeats. */

import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Message } from "../../../node/src/consensus/message.ts";
import { makeEntry } from "../../../node/src/consensus/state/entry.ts";
import { hash, mandate, noHash, term } from "../../../node/src/consensus/state/ids.ts";
import { patienceMs } from "../../support/patience.ts";
import {
  alice,
  bob,
  connectPeers,
  digest,
  eventually,
  startPeer,
  type TestPeer,
} from "./support.ts";

const limits = {
  lateMs: 100,
  repeatMs: 10,
  repeatMsMax: patienceMs,
  repeatMsPerMinute: 100 * patienceMs,
};

function makeAppend(length: number): Message {
  const previous = { index: 7, term: term(1), hash: hash("0a".repeat(32)) };
  const marks = Array.from({ length }, (_, at) => ({ index: 8 + at, term: term(1), timeMs: 0 }));
  let last = previous.hash;
  const entries = marks.map((draft) => {
    const entry = makeEntry(draft, { kind: "mark" }, last, digest);
    last = entry.hash;
    return entry;
  });
  const claimed = { term: term(1), mandate: mandate(1), rosterHash: noHash };
  const rest = { beginning: noHash, previous, entries, commitIndex: 7, round: 1, active: true };
  return { kind: "append", ...claimed, ...rest };
}
const countEntries = ({ message }: { readonly message: Message }) =>
  message.kind === "append" ? message.entries.length : null;

/** The number of repeated heartbeats that the second thread has reported; undefined until it has reported. */
function getRepeatedCount({ lines }: TestPeer): number | undefined {
  const report = "this leader was busy: its heartbeats were repeated meanwhile";
  const line = lines.find(({ sentence }) => sentence === report);
  return (line?.fields as { readonly heartbeats: number } | undefined)?.heartbeats;
}

test("heartbeats are repeated by another thread while the main thread is briefly blocked", async () => {
  const [leader, follower] = [await startPeer(alice, { limits }), await startPeer(bob)];
  await connectPeers(leader, follower);
  leader.peers.send(follower.boot, makeAppend(3));
  leader.peers.markAlive(true);
  await eventually(() => follower.messages.length >= 5);
  expect(follower.messages.map(countEntries).slice(0, 3)).toEqual([3, 0, 0]);
  expect(follower.messages.every(({ from }) => from.bootKey === leader.boot.bootKey)).toBe(true);

  leader.peers.markAlive(false);
  await eventually(() => getRepeatedCount(leader) !== undefined);
  await delay(10 * limits.repeatMs);
  expect(follower.messages.length - 1).toBeLessThanOrEqual(getRepeatedCount(leader) ?? 0);
});

test("heartbeats are no longer repeated once the main thread hangs", async () => {
  const hanging = { ...limits, repeatMsMax: 300 };
  const [leader, follower] = [await startPeer(alice, { limits: hanging }), await startPeer(bob)];
  await connectPeers(leader, follower);
  // The second thread may need the first hangs to start and connect. It reports each hang when the next turn comes.
  while (getRepeatedCount(leader) === undefined) {
    leader.peers.send(follower.boot, makeAppend(1));
    leader.peers.markAlive(true);
    await delay(3 * hanging.repeatMsMax);
  }
  expect(getRepeatedCount(leader)).toBeLessThanOrEqual(hanging.repeatMsMax / limits.repeatMs);
  await eventually(() => follower.messages.map(countEntries).includes(0));
});

test("heartbeats are repeated only until the time budget per minute is used up", async () => {
  const budgeted = { ...limits, repeatMsPerMinute: 300, freeStallMs: patienceMs };
  const [leader, follower] = [await startPeer(alice, { limits: budgeted }), await startPeer(bob)];
  await connectPeers(leader, follower);
  while (getRepeatedCount(leader) === undefined) {
    leader.peers.send(follower.boot, makeAppend(1));
    leader.peers.markAlive(true);
    await delay(3 * budgeted.repeatMsPerMinute);
  }
  expect(getRepeatedCount(leader)).toBeLessThanOrEqual(
    budgeted.repeatMsPerMinute / limits.repeatMs,
  );
});

test("the repeated heartbeat follows the leader's newest append", async () => {
  const [leader, follower] = [await startPeer(alice, { limits }), await startPeer(bob)];
  await connectPeers(leader, follower);
  for (const active of [true, false]) {
    const heartbeat = { ...makeAppend(0), active };
    leader.peers.send(follower.boot, heartbeat);
    leader.peers.markAlive(true);
    const listCopies = () =>
      follower.messages.filter(
        ({ message }) => message.kind === "append" && message.active === active,
      );
    await expect.poll(() => listCopies().length).toBeGreaterThan(1);
  }
});

test("a former leader repeats no heartbeats", async () => {
  const [former, follower] = [await startPeer(alice, { limits }), await startPeer(bob)];
  await connectPeers(former, follower);
  former.peers.send(follower.boot, makeAppend(0));
  former.peers.markAlive(true);
  former.peers.markAlive(false);
  await delay(3 * limits.lateMs);
  expect(follower.messages.map(countEntries)).toEqual([0]);
});
