/** Members whose disks complete no writes. */
import { expect, test } from "vitest";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import { a, b, c } from "../boots.ts";
import { findEffects, findResignations, makeRoster, makeView, propose } from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";
import { runWithContract } from "./fakeContract.ts";

const all = [a, b, c];
const first = makeView(makeRoster(all), 1, a);

/** A leads, and has proposed an entry that these members cannot write. */
function withStalled(...stalled: readonly Boot[]): Cluster {
  const cluster = createServingCluster(all, { checkpointMs: 500 });
  for (const one of stalled) cluster.holdDisk(one);
  cluster.take(a, propose(1));
  return cluster;
}

test("8.17 a leader whose disk is stalled transfers leadership once, and the other members continue", () => {
  const cluster = withStalled(a);
  const view = runWithContract(cluster, first, 60_000, () => all);
  expect(view).toMatchObject({ leader: b.member, mandate: 2 });
  expect(cluster.replica(b).leadership?.stage).toBe("active");
});

test("8.17 a leader whose disk is slow, but completes its writes, remains leader", () => {
  const cluster = withStalled(a);
  for (let count = 0; count < 5; count += 1) {
    expect(runWithContract(cluster, first, 4_000, () => all)).toEqual(first);
    cluster.releaseDisk(a);
    cluster.holdDisk(a);
    cluster.take(a, propose(1));
  }
});

test("8.17 a leader whose disk is stalled remains leader if the other members are not a quorum without it", () => {
  const cluster = withStalled(a, c);
  expect(runWithContract(cluster, first, 60_000, () => all)).toEqual(first);
  cluster.releaseDisk(a);
  cluster.deliver();
  expect(cluster.replica(a).commitIndex).toBe(cluster.replica(a).log.last.index);
});

test("8.18 while all disks are stalled, no member votes or transfers leadership", () => {
  const cluster = withStalled(...all);
  // Votes from before the disks counted as stalled are withdrawn in this time.
  runWithContract(cluster, first, 60_000, () => all);
  cluster.forget();
  cluster.pass(120_000);
  const effects = all.flatMap((one) => cluster.effects(one));
  for (const kind of ["sign-vote", "cast-vote", "hand-over", "cold-start"] as const) {
    expect(findEffects(effects, kind)).toEqual([]);
  }
});

test("8.18 a member whose disk is stalled sends nothing, so it is not made leader even on request", () => {
  const cluster = withStalled(b);
  cluster.pass(10_000);
  const checkpoint = { ...cluster.replica(b).log.last, beginning: first.roster.hash };
  const { hash: logRoot, index, beginning } = checkpoint;
  const signed = { checkpoint: { beginning, index, logRoot, stateHash: logRoot }, signature: "0x" };
  expect(findEffects(cluster.take(b, { kind: "checkpoint-signed", signed }), "send")).not.toEqual(
    [],
  );
  cluster.deliver();
  const request = { kind: "step-down", successor: b.member } as const;
  expect(findResignations(cluster.take(a, request), a)).toEqual([]);

  cluster.releaseDisk(b);
  cluster.pass(500);
  expect(findResignations(cluster.take(a, request), a)).toHaveLength(1);
});
