/** protocol.md, 8.10, 8.11 and 8.13: leaders that hand over by themselves. */
import { expect, test } from "vitest";
import { type Boot, term } from "../../../../node/src/consensus/state/ids.ts";
import { origin } from "../../../../node/src/consensus/state/log.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, b2, c, c2, c3, d } from "../boots.ts";
import {
  bootOf,
  chain,
  coldAfter,
  command,
  hear,
  lastOf,
  ofKind,
  promiseOf,
  reportOf,
  restarted,
  rosterOfBoots,
  synced,
  takeAll,
  termStart,
  tick,
  viewOf,
} from "../support.ts";
import { type Cluster, serving } from "./cluster.ts";

const roster = rosterOfBoots([a, b, c]);
const view = viewOf(roster, 1, a);
const handOvers = (cluster: Cluster, by: Boot) => ofKind(cluster.effects(by), "hand-over");

test("8.10 a leader that has lost its quorum hands over, after the others had time to vote", () => {
  const cluster = serving([a, b, c, d]);
  cluster.pass(500);
  cluster.cut(c);
  cluster.pass(4_000);
  expect(handOvers(cluster, a)).toEqual([]);
  cluster.cut(b);
  cluster.pass(2_900);
  expect(handOvers(cluster, a)).toEqual([]);
  cluster.pass(200);
  expect(handOvers(cluster, a)).toEqual([{ kind: "hand-over", mandate: 1, successor: d.member }]);
});

test("8.10 a leader that hears no other member does not hand over", () => {
  const cluster = serving([a, b, c]);
  cluster.cut(b, c);
  cluster.pass(10_000);
  expect(handOvers(cluster, a)).toEqual([]);
});

test("8.10 a leader hands over if it lacks a quorum of an earlier roster that its term-start needs", () => {
  const cluster = serving([a, b, c, d]);
  const shrunk = viewOf(roster, 2, a, rosterOfBoots([a, b, c, d]));
  cluster.crash(c);
  cluster.show(shrunk);
  for (const one of [b, d]) {
    const { last } = cluster.replica(one).log;
    cluster.take(a, hear(one, promiseOf(shrunk, { last, commitIndex: 1 })));
  }
  cluster.crash(d);
  cluster.pass(900);
  expect(cluster.replica(a).leadership?.stage).toBe("starting");
  expect(handOvers(cluster, a)).toEqual([]);
  cluster.pass(6_000);
  expect(handOvers(cluster, a).at(0)).toMatchObject({ mandate: 2, successor: b.member });
});

test("8.10 the leader of a cold start steps down if any member that it needs is missing", () => {
  const cluster = serving([a, b, c]);
  const disks = [a, b, c].map((one) => cluster.crash(one));
  for (const [at, one] of [a2, b2, c2].entries()) cluster.start(one, disks[at]);
  cluster.cut(c2);
  const cold = coldAfter(view, [a2, b2, c2], 2);
  cluster.show(cold);
  const { last } = cluster.replica(c2).log;
  cluster.take(a2, hear(c2, promiseOf(cold, { term: term(3), status: "recovering", last })));
  cluster.pass(500);
  expect(cluster.replica(a2).leadership?.stage).toBe("starting");
  cluster.start(c3, cluster.crash(c2));
  cluster.forget();
  cluster.pass(2_500);
  expect(ofKind(cluster.effects(a2), "cold-start")[0]).toMatchObject({
    kind: "cold-start",
    mandate: 2,
    bootKeys: [a2, b2, c3].map(({ bootKey }) => bootKey),
  });
});

test("8.11 the holder of a promised log that could not be fetched becomes the successor, whatever its status", () => {
  const five = rosterOfBoots([a, b, c, d, bootOf(4)]);
  const short = chain([[1, termStart(five)]]);
  const long = [...short, ...chain([[1, command(1)]], lastOf(short))];
  const second = viewOf(five, 2, a);
  const leader = synced(restarted(bootOf(0, 2), { entries: short }, second, [b, c, d])).replica;
  const fetching = takeAll(leader, [
    hear(b, promiseOf(second, { last: lastOf(short) })),
    hear(d, promiseOf(second, { last: lastOf(short) })),
    hear(c, promiseOf(second, { last: lastOf(long) })),
  ]).replica;
  expect(fetching.leadership).toMatchObject({ stage: "fetching", from: c });
  const failed = step(fetching, hear(c, { kind: "fetch-failed", term: term(2) })).replica;
  expect(failed.leadership?.stage).toBe("gathering");
  const reported = takeAll(failed, [
    tick(1_900),
    hear(b, reportOf(2, { last: lastOf(short) })),
    hear(d, reportOf(2, { last: origin })),
    hear(c, reportOf(2, { status: "recovering", last: lastOf(long) })),
  ]).replica;
  expect(ofKind(step(reported, tick(2_000)).effects, "hand-over")).toEqual([
    { kind: "hand-over", mandate: 2, successor: c.member },
  ]);
});

test("8.13 a leader hands over to the requested member, if that member is able to lead", () => {
  const cluster = serving([a, b, c, d]);
  cluster.pass(500);
  const ask = (successor: Boot) => {
    cluster.forget();
    cluster.take(a, { kind: "step-down", successor: successor.member });
    return handOvers(cluster, a);
  };
  expect(ask(d)).toEqual([{ kind: "hand-over", mandate: 1, successor: d.member }]);
  expect(ask(a)).toEqual([]);
  cluster.cut(d);
  cluster.pass(3_000);
  expect(ask(d)).toEqual([]);
  expect(ask(c)).toEqual([{ kind: "hand-over", mandate: 1, successor: c.member }]);
});
