/**
 * protocol.md, 12.5, 12.10 and 12.11: a member that signs two roots for the same log and index is convicted. Here the
 * nodes are honest. On empty disks their endpoint showed them a separate cluster, where they must not sign anything that
 * convicts them.
 */
import { expect, test } from "vitest";
import type { Checkpoint } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import { type Boot, hash, mandate } from "../../../../node/src/consensus/state/ids.ts";
import { a, b, b2, c, c2 } from "../boots.ts";
import { emptyDisk, findEffects, makeRoster, makeView, propose } from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

/** Lets time pass, and does the runner's part: it hashes the state at every mark. */
function collectSignedCheckpoints(
  cluster: Cluster,
  one: Boot,
  liveBoots: readonly Boot[],
): readonly Checkpoint[] {
  cluster.forget();
  for (let passedMs = 0; passedMs < 12_000; passedMs += 100) {
    cluster.pass(100);
    for (const each of liveBoots) {
      const { log, commitIndex } = cluster.replica(each);
      const mark = log.sharedEntries.findLast(
        ({ body, index }) => body.kind === "mark" && index <= commitIndex,
      );
      if (mark === undefined) continue;
      const stateHash = hash("5a".repeat(32));
      cluster.take(each, { kind: "state-hashed", index: mark.index, stateHash });
    }
  }
  return findEffects(cluster.effects(one), "sign-checkpoint").map(({ checkpoint }) => checkpoint);
}

/**
 * What C signs in a cluster of three; and what it signs after its endpoint, on an empty disk, has shown it a genesis of
 * its own boots, and then the true one behind that.
 */
function signedInBoth(own: readonly [Boot, ...Boot[]], contractVersion: number) {
  const realView = makeView(makeRoster([a, b, c]), 1, a);
  const cluster = createServingCluster([a, b, c], { contractVersion });
  cluster.take(a, propose(42));
  const signed = collectSignedCheckpoints(cluster, c, [a, b, c]);
  expect(signed.length).toBeGreaterThan(0);

  cluster.cut(a);
  for (const one of [b, c]) cluster.crash(one);
  for (const one of own) cluster.start(one, emptyDisk);
  for (const one of own) cluster.take(one, { kind: "registered" });
  const [leader] = own;
  const view = makeView(makeRoster(own), 1, leader);
  cluster.show(view, ...own);
  cluster.pass(200);
  const beginnings = [...view.beginnings, ...realView.beginnings];
  cluster.show({ ...view, mandate: mandate(2), beginnings }, ...own);
  cluster.pass(200);
  return { truth: realView, signed, madeUp: collectSignedCheckpoints(cluster, c2, own) };
}

/** The signed checkpoints that conflict, by the contract's rule. */
const findEquivocations = ({ signed, madeUp }: ReturnType<typeof signedInBoth>) =>
  madeUp.flatMap((one) =>
    signed.filter(
      (other) =>
        other.beginning === one.beginning &&
        other.index === one.index &&
        other.logRoot !== one.logRoot,
    ),
  );

test.each([
  { own: [c2], who: "by one member" },
  { own: [b2, c2], who: "by two members" },
] as const)(
  "12.5 signatures over a forged log $who are not evidence of equivocation by any member",
  ({ own }) => {
    const both = signedInBoth(own, 2);
    expect(both.madeUp.length).toBeGreaterThan(0);
    expect(both.madeUp.some(({ beginning }) => both.truth.beginnings.includes(beginning))).toBe(
      false,
    );
    expect(findEquivocations(both)).toEqual([]);
  },
);

test("12.11 with a contract of version 1, a member that is alone signs no checkpoint of a forged log", () => {
  expect(signedInBoth([c2], 1).madeUp).toEqual([]);
});
