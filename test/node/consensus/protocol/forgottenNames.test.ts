/** protocol.md, 3.4, 7.4 and 7.5: boots whose names the log has forgotten. */
import { expect, test } from "vitest";
import { mandate, noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import {
  closedMembership,
  membershipAfter,
  namedMax,
  noMembership,
} from "../../../../node/src/consensus/state/membership.ts";
import { encodeFrame } from "../../../../node/src/transport/codec.ts";
import { defaultLimits } from "../../../../node/src/transport/limits.ts";
import { a, b, c } from "../boots.ts";
import { makeAck, makeBoot, makeEntries, makeRoster, receive, termStart } from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

const restarts = Array.from({ length: namedMax + 100 }, (_, at) => makeBoot(1, at + 2));
const request = { kind: "rejoin-request", term: term(1) } as const;

/** The same value as in node/src/config/protocol.ts. */
const chunkBytesMax = 1_048_576;

test("3.4 a snapshot can be sent however often members have restarted", () => {
  const rejoins = restarts.map((one) => [1, { kind: "rejoin", ...one }] as const);
  const membership = membershipAfter(
    noMembership,
    makeEntries([[1, termStart([a, b, c])], ...rejoins]),
  );
  expect(membership.named.size).toBe(namedMax);
  // The valid boots of the members are remembered, however long ago they were named.
  for (const one of [a, c, restarts.at(-1)]) expect(membership.named).toContain(one?.bootKey);
  const frame = encodeFrame({
    kind: "message",
    message: {
      kind: "snapshot-chunk",
      term: term(1),
      mandate: mandate(1),
      rosterHash: makeRoster([a, b, c]).hash,
      at: { index: 1, term: term(1), hash: noHash },
      membership: closedMembership(membership),
      tree: { size: 1, roots: [noHash] },
      offset: 0,
      totalBytes: chunkBytesMax,
      bytes: new Uint8Array(chunkBytesMax),
    },
  });
  expect(frame.length).toBeLessThanOrEqual(defaultLimits.frameBytesMax);
});

/** The log has forgotten `b`, which was unreachable meanwhile. */
function createClusterWithForgottenBoot(): Cluster {
  const cluster = createServingCluster([a, b, c], { retainedEntries: 0 });
  cluster.cut(b);
  for (const one of restarts) {
    const ack = makeAck(1, cluster.replica(a).log.last, { status: "recovering" });
    cluster.take(a, { kind: "connected", boot: one }, receive(one, ack), receive(one, request));
    cluster.take(a, { kind: "disconnected", boot: one });
    cluster.deliver();
  }
  return cluster;
}

test("7.4 a boot whose key the log no longer remembers can rejoin normally, but not through an old request", () => {
  const cluster = createClusterWithForgottenBoot();
  const { membership, log, commitIndex } = cluster.replica(a);
  expect(membership.named).not.toContain(b.bootKey);
  cluster.take(a, receive(b, request));
  expect(cluster.replica(a).log.last).toEqual(log.last);

  cluster.take(a, { kind: "state-captured", index: commitIndex, state: new Uint8Array(1) });
  cluster.mend(b);
  cluster.pass(100);
  expect(cluster.replica(b).status).toBe("recovering");
  cluster.pass(1_000);
  expect(cluster.replica(b).status).toBe("normal");
  expect(cluster.replica(a).membership.valid.get(b.member)).toBe(b.bootKey);
});

test("7.5 a registered boot whose key the log no longer remembers does not count towards committing its own rejoin", () => {
  const cluster = createClusterWithForgottenBoot();
  // The old process is the only other one that can be reached. It does not know what its successors promised.
  cluster.cut(c);
  cluster.mend(b);
  const { commitIndex, view } = cluster.replica(a);
  cluster.take(a, { kind: "state-captured", index: commitIndex, state: new Uint8Array(1) });
  for (let times = 0; times < 10 && view !== null; times += 1) {
    cluster.pass(100);
    cluster.show(view);
  }
  expect(cluster.replica(a).membership.valid.get(b.member)).toBe(b.bootKey);
  expect(cluster.replica(b).status).toBe("recovering");
  expect(cluster.replica(a).commitIndex).toBe(commitIndex);
});
