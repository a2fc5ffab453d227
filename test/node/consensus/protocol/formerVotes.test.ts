/** protocol.md, 8.9: a vote on the chain does not outlive the boot that cast it. */
import { expect, test } from "vitest";
import type { Effect } from "../../../../node/src/consensus/effect.ts";
import type { Boot, MemberId } from "../../../../node/src/consensus/state/ids.ts";
import { boot } from "../../../../node/src/consensus/state/replica.ts";
import { a, b, b2, c } from "../boots.ts";
import {
  connect,
  findEffects,
  findMessages,
  makeReport,
  makeSetup,
  observeView,
  propose,
  receive,
  stepAll,
} from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

/** Counts votes as Mandates.sol does: by member, until the vote is withdrawn or the mandate ends. */
function countVotes(voters: Set<MemberId>, by: Boot, effects: readonly Effect[]): void {
  for (const { noConfidence } of findEffects(effects, "cast-vote")) {
    if (noConfidence) voters.add(by.member);
    else voters.delete(by.member);
  }
}

/** Lets time pass for the `live` boots, signs their votes and submits them to the chain. */
function pass(
  cluster: Cluster,
  voters: Set<MemberId>,
  ms: number,
  live: readonly Boot[],
  ...[cutOff, heard]: readonly Boot[]
): void {
  for (let passedMs = 0; passedMs < ms; passedMs += 100) {
    cluster.forget();
    // A member votes on the chain only while it hears another.
    if (cutOff && heard) cluster.take(cutOff, receive(heard, makeReport(1)));
    cluster.pass(100);
    for (const one of live) {
      for (const { kind: _, ...signed } of findEffects(cluster.effects(one), "sign-vote")) {
        const vote = { kind: "no-confidence", ...signed, signature: "0x" } as const;
        cluster.take(one, { kind: "vote-signed", vote });
      }
      countVotes(voters, one, cluster.effects(one));
    }
  }
}

test("8.9 members that are partitioned one after the other do not depose a leader through on-chain votes", () => {
  const cluster = createServingCluster([a, b, c]);
  const voters = new Set<MemberId>();
  pass(cluster, voters, 1_000, [a, b, c]);
  cluster.cut(b);
  pass(cluster, voters, 6_000, [a, b, c], b, c);
  expect([...voters]).toEqual([b.member]);
  cluster.start(b2, cluster.crash(b));
  pass(cluster, voters, 10_000, [a, b2, c]);
  expect(cluster.replica(b2).status).toBe("normal");

  cluster.cut(c);
  pass(cluster, voters, 6_000, [a, b2, c], c, b2);
  expect([...voters]).toEqual([c.member]);
});

test("8.9 a restarted member withdraws its previous boot's vote when it hears from the leader, and repeats the withdrawal only once", () => {
  const cluster = createServingCluster([a, b, c]);
  const disk = cluster.crash(b);
  cluster.cut(b2);
  cluster.start(b2, disk);
  const withdrawn = () =>
    findEffects(cluster.effects(b2), "cast-vote").filter(({ noConfidence }) => !noConfidence);
  cluster.pass(1_000);
  expect(withdrawn()).toEqual([]);
  cluster.mend(b2);
  cluster.pass(20_000);
  expect(withdrawn()).toMatchObject([{ mandate: 1 }]);
  // That vote may still have been on its way into a block.
  cluster.pass(100_000);
  expect(withdrawn()).toMatchObject([{ mandate: 1 }, { mandate: 1 }]);
});

test("8.9 a new member pays for no withdrawal, even if it reads the contract before its registration is confirmed", () => {
  const cluster = createServingCluster([a, b, c]);
  const [append = expect.unreachable()] = findMessages(cluster.take(a, propose(1)), "append", b);
  const booted = boot(makeSetup(b), { promised: null, snapshot: null, entries: [] }, 0);
  const { replica, effects } = stepAll(booted, [
    observeView(cluster.replica(b).view ?? expect.unreachable()),
    { kind: "registered" },
    ...connect(a, c),
    receive(a, append),
    { kind: "tick", monotonicMs: 50, wallMs: 50 },
  ]);
  expect(replica.following).toMatchObject({ active: true });
  expect(findEffects(effects, "cast-vote")).toEqual([]);
});
