/** protocol.md, 8.10, 8.11 and 8.13: when a leader resigns, and in whose favour. */
import { expect, test } from "vitest";
import { type Boot, term } from "../../../../node/src/consensus/state/ids.ts";
import { origin } from "../../../../node/src/consensus/state/log.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, b2, c, c2, c3, d } from "../boots.ts";
import {
  command,
  findEffects,
  findResignations,
  lastPosition,
  makeBoot,
  makeEntries,
  makePromise,
  makeReport,
  makeRoster,
  makeView,
  receive,
  restarted,
  stepAll,
  syncDisk,
  termStart,
  tick,
  withColdStart,
} from "../support.ts";
import { type Cluster, createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const view = makeView(roster, 1, a);
const resignations = (cluster: Cluster, by: Boot) => findResignations(cluster.effects(by), by);

test("8.10 a leader that has lost its quorum transfers leadership, after the other members have had time to vote", () => {
  const cluster = createServingCluster([a, b, c, d]);
  cluster.pass(500);
  cluster.cut(c);
  cluster.pass(4_000);
  expect(resignations(cluster, a)).toEqual([]);
  cluster.cut(b);
  cluster.pass(2_900);
  expect(resignations(cluster, a)).toEqual([]);
  cluster.pass(200);
  expect(resignations(cluster, a)).toEqual([{ mandate: 1, successor: d.member }]);
});

test("8.10 a leader that hears from no other member does not transfer leadership", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(b, c);
  cluster.pass(10_000);
  expect(resignations(cluster, a)).toEqual([]);
});

test("8.10 a leader transfers leadership if it lacks a quorum of an earlier roster that its term-start entry needs", () => {
  const cluster = createServingCluster([a, b, c, d]);
  const shrunk = makeView(roster, 2, a, makeRoster([a, b, c, d]));
  cluster.crash(c);
  cluster.show(shrunk);
  for (const one of [b, d]) {
    const { last } = cluster.replica(one).log;
    cluster.take(a, receive(one, makePromise(shrunk, { last, commitIndex: 1 })));
  }
  cluster.crash(d);
  cluster.pass(900);
  expect(cluster.replica(a).leadership?.stage).toBe("starting");
  expect(resignations(cluster, a)).toEqual([]);
  cluster.pass(6_000);
  expect(resignations(cluster, a).at(0)).toMatchObject({ mandate: 2, successor: b.member });
});

test("8.10 the leader of a cold start steps down if any member that it needs is missing", () => {
  const cluster = createServingCluster([a, b, c]);
  const disks = [a, b, c].map((one) => cluster.crash(one));
  for (const [at, one] of [a2, b2, c2].entries()) cluster.start(one, disks[at]);
  cluster.cut(c2);
  const cold = withColdStart(view, [a2, b2, c2], 2);
  cluster.show(cold);
  const { last } = cluster.replica(c2).log;
  cluster.take(a2, receive(c2, makePromise(cold, { term: term(3), status: "recovering", last })));
  cluster.pass(500);
  expect(cluster.replica(a2).leadership?.stage).toBe("starting");
  cluster.start(c3, cluster.crash(c2));
  cluster.forget();
  cluster.pass(2_500);
  expect(findEffects(cluster.effects(a2), "cold-start")[0]).toMatchObject({
    kind: "cold-start",
    mandate: 2,
    bootKeys: [a2, b2, c3].map(({ bootKey }) => bootKey),
  });
});

test.each([
  ["whatever its status", []],
  ["even if both are departing", [a.member, c.member]],
])(
  "8.11 a new leader that cannot fetch the most up-to-date log transfers leadership to the member that has it, %s",
  (_, departing) => {
    const five = makeRoster([a, b, c, d, makeBoot(4)]);
    const short = makeEntries([[1, termStart(five)]]);
    const long = [...short, ...makeEntries([[1, command(1)]], lastPosition(short))];
    const second = { ...makeView(five, 2, a), departing };
    const leader = syncDisk(
      restarted(makeBoot(0, 2), { entries: short }, second, [b, c, d]),
    ).replica;
    const fetching = stepAll(leader, [
      receive(b, makePromise(second, { last: lastPosition(short) })),
      receive(d, makePromise(second, { last: lastPosition(short) })),
      receive(c, makePromise(second, { last: lastPosition(long) })),
    ]).replica;
    expect(fetching.leadership).toMatchObject({ stage: "fetching", from: c });
    const failed = step(fetching, receive(c, { kind: "fetch-failed", term: term(2) })).replica;
    expect(failed.leadership?.stage).toBe("gathering");
    const reported = stepAll(failed, [
      tick(1_900),
      receive(b, makeReport(2, { last: lastPosition(short) })),
      receive(d, makeReport(2, { last: origin })),
      receive(c, makeReport(2, { status: "recovering", last: lastPosition(long) })),
    ]).replica;
    expect(findResignations(step(reported, tick(2_000)).effects, a)).toEqual([
      { mandate: 2, successor: c.member },
    ]);
  },
);

test("8.13 a leader transfers leadership to the requested member, if that member is able to lead", () => {
  const cluster = createServingCluster([a, b, c, d]);
  cluster.pass(500);
  const requestStepDown = (successor: Boot) => {
    cluster.forget();
    cluster.take(a, { kind: "step-down", successor: successor.member });
    return resignations(cluster, a);
  };
  expect(requestStepDown(d)).toEqual([{ mandate: 1, successor: d.member }]);
  expect(requestStepDown(a)).toEqual([]);
  cluster.cut(d);
  cluster.pass(3_000);
  expect(requestStepDown(d)).toEqual([]);
  expect(requestStepDown(c)).toEqual([{ mandate: 1, successor: c.member }]);
});
