/** A cluster began with A alone, and has three members now. A's host has kept the process from that time. */
import { expect, test } from "vitest";
import { greatestLog } from "../../../../node/src/consensus/state/greatestLog.ts";
import { hash, mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import {
  closedMembership,
  membershipAfter,
  noMembership,
  supersededMax,
} from "../../../../node/src/consensus/state/membership.ts";
import { a, a2, a3, b, b2, c, c2 } from "../boots.ts";
import {
  command,
  makeEntries,
  makeRoster,
  makeView,
  propose,
  termStart,
  withColdStart,
} from "../support.ts";
import { createCluster } from "./cluster.ts";
import { runUntilServing, runWithContract } from "./fakeContract.ts";

/** A2, B and C have committed a write. A1 still runs, cut off, in a higher term than theirs. */
function withKeptProcess() {
  const cluster = createCluster([a, b, c]);
  cluster.cut(b, c);
  const genesis = makeView(makeRoster([a]), 1, a);
  cluster.show(genesis);
  cluster.pass(200);
  // The host copies the disk, keeps A1 apart, and starts A2. To others it looks like a restart.
  const copied = cluster.crash(a);
  cluster.start(a, copied);
  cluster.take(a, { kind: "registered" });
  cluster.cut(a);
  const restarted = withColdStart(genesis, [a2], 2);
  cluster.show(restarted, b, c);
  cluster.start(a2, copied);
  cluster.pass(500);

  cluster.mend(b, c);
  const realView = { ...restarted, mandate: mandate(3), roster: makeRoster([a2, b, c]) };
  cluster.show(realView, a2, b, c);
  cluster.pass(500);
  cluster.take(a2, propose(42));
  cluster.pass(500);
  const { last } = cluster.replica(a2).log;
  for (const one of [a2, b, c]) expect(cluster.replica(one).commitIndex).toBe(last.index);

  // A1 is shown further mandates of itself alone. Each takes it a term further.
  for (let number = 2; number < 9; number += 1) {
    cluster.show({ ...genesis, mandate: mandate(number) }, a);
    cluster.pass(200);
  }
  expect(cluster.replica(a).log.last.term).toBeGreaterThan(last.term);
  return { cluster, truth: realView, written: last.hash };
}

test.for([a, b])(
  "10.12 a log from before a committed cold start is not adopted by the next cold start",
  (named) => {
    const { cluster, truth: realView, written } = withKeptProcess();
    // The power fails. B and C come back with their disks, A with that of A1.
    const [staleDisk, ofB, ofC] = [a, b, c, a2].map((one) => cluster.crash(one));
    const view = { ...realView, leader: named.member };
    cluster.show(view);
    cluster.start(a3, staleDisk);
    cluster.start(b2, ofB);
    cluster.start(c2, ofC);

    expect(runUntilServing(cluster, view, [a3, b2, c2])).toBeDefined();
    cluster.pass(1_000);
    for (const one of [a3, b2, c2]) {
      expect(cluster.replica(one).log.sharedEntries.map((entry) => entry.hash)).toContain(written);
    }
  },
);

test("10.12 the log of a process that kept running through a cold start is not adopted at an ordinary leader change", () => {
  const { cluster, truth: realView, written } = withKeptProcess();
  cluster.crash(a2);
  cluster.mend(a);
  const view = { ...realView, mandate: mandate(10) };
  cluster.show(view);
  const live = [a, b, c];
  const isServing = () => [b, c].some((one) => cluster.replica(one).leadership?.stage === "active");
  runWithContract(cluster, view, 60_000, () => live, isServing);

  expect(isServing()).toBe(true);
  expect(cluster.replica(b).log.sharedEntries.map((entry) => entry.hash)).toContain(written);
});

const beginningAt = (number: number) => hash(String(number).padStart(64, "0"));
const [first, second, third] = [beginningAt(1), beginningAt(2), beginningAt(3)];
const coldStart = (number: number) =>
  [number, termStart([a], { cold: true, beginning: beginningAt(number) })] as const;

test("10.12 a beginning is superseded only once the log shows that the cold start was committed", () => {
  const after = (...bodies: Parameters<typeof makeEntries>[0]) =>
    membershipAfter(noMembership, makeEntries([coldStart(1), ...bodies]));

  expect(after(coldStart(2)).superseded).toBeUndefined();
  expect(after(coldStart(2), [2, command(1)]).superseded).toEqual([first]);
  expect(after(coldStart(2), [2, command(1)], coldStart(3)).superseded).toEqual([first]);
  expect(closedMembership(after(coldStart(2), coldStart(3))).superseded).toEqual([first, second]);
});

test("10.12 a log with many superseded beginnings remembers the oldest and the newest of them", () => {
  const entries = makeEntries(Array.from({ length: 100 }, (_, at) => coldStart(at + 1)));
  const { superseded = [] } = closedMembership(membershipAfter(noMembership, entries));

  expect(superseded).toHaveLength(supersededMax);
  expect([superseded[0], superseded.at(-1)]).toEqual([first, beginningAt(99)]);
});

test("10.12 a superseded log counts as less up to date only when compared with a log whose beginning superseded it", () => {
  const endingIn = (number: number) => ({ index: 5, term: term(number), hash: first });
  const old = { last: endingIn(9), beginning: first };
  const unrelated = { last: endingIn(8), beginning: third };
  const witness = { last: endingIn(2), beginning: second, superseded: [first] };
  const longer = { last: endingIn(3), beginning: second };

  expect(greatestLog([old, unrelated, witness, longer])).toBe(longer);
  expect(greatestLog([unrelated, witness])).toBe(unrelated);
});
