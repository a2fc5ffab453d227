/** protocol.md, 10.1 to 10.3: when a leader asks for a cold start, and which boots it names. */
import { expect, test } from "vitest";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { type Boot, noBoot, term } from "../../../../node/src/consensus/state/ids.ts";
import type { Setup } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, b2, b3, c, c2, d, d2 } from "../boots.ts";
import {
  connect,
  findEffects,
  findMessages,
  findResignations,
  lastPosition,
  makeAppend,
  makeBoot,
  makeEntries,
  makePromise,
  makeReport,
  makeRoster,
  makeView,
  observeView,
  receive,
  registered,
  restarted,
  stepAll,
  termStart,
  tick,
  withColdStart,
} from "../support.ts";
import { createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const recovering = (entries: readonly Entry[] = []) =>
  ({ status: "recovering", last: lastPosition(entries) }) as const;

test("10.1 a member reports its progress four times per SUSPECT_AFTER_MS", () => {
  const member = registered(b, makeView(roster, 1, a), [a, c]);
  const first = step(member, tick(250));
  const expectedReport = makeReport(1, { promisedTerm: term(0), rosterHash: roster.hash });
  expect(findMessages(first.effects, "report", a)).toEqual([expectedReport]);
  expect(findMessages(first.effects, "report", c)).toEqual([expectedReport]);
  expect(findMessages(step(first.replica, tick(499)).effects, "report")).toEqual([]);
  expect(findMessages(step(first.replica, tick(500)).effects, "report")).toHaveLength(2);
});

test("10.1 a progress report does not change the receiver's promised term", () => {
  const member = registered(b, makeView(roster, 1, a), [a, c]);
  const result = step(member, receive(a, makeReport(5)));
  expect(result.replica.promised).toBeNull();
  expect(findEffects(result.effects, "persist")).toEqual([]);
  expect(result.replica.leadership).toBeNull();
});

type Reports = readonly (readonly [Boot, ReturnType<typeof makeReport>])[];

/** The cold starts that a restarted leader of term 1 requests after it has received these reports and waited. */
function getColdStartRequests(
  reports: Reports,
  changes: Partial<Setup> = {},
  members: readonly Boot[] = [a, b, c],
  waitedMs = 500,
  connectedMs = 0,
) {
  const promised = { term: term(1), leaderBootKey: a.bootKey, rosterHash: roster.hash };
  const entries = makeEntries([[1, termStart(members)]]);
  const view = makeView(makeRoster(members), 1, a);
  const leader = restarted(a2, { promised, entries }, view, [], changes);
  const heard = reports.map(([from, report]) => receive(from, report));
  const channels = connect(...reports.map(([from]) => from));
  const inputs = [tick(connectedMs), ...channels, tick(waitedMs - 1), ...heard, tick(waitedMs)];
  return findEffects(stepAll(leader, inputs).effects, "cold-start");
}

test("10.2 the leader requests a cold start when the members that are normal or silent are fewer than a quorum", () => {
  const five = [a, b, c, d, makeBoot(4)];
  const getRequests = (...reports: Reports) =>
    getColdStartRequests(reports, { coldStart: "majority" }, five, 5_000);
  const recoveringReport = makeReport(1, recovering());
  expect(getRequests([c2, recoveringReport], [b2, recoveringReport])).toMatchObject([
    { kind: "cold-start", mandate: 1 },
  ]);
  expect(getRequests([c2, recoveringReport], [b, makeReport(1)])).toEqual([]);
  expect(
    getRequests([c2, recoveringReport], [b, makeReport(1)], [d2, recoveringReport]),
  ).toHaveLength(1);
  expect(getColdStartRequests([[b, makeReport(1)]], { coldStart: "majority" })).toEqual([]);
});

test("10.2 only COLD_START=majority proceeds without silent members, and only after a wait", () => {
  const getRequests = (coldStart: "all" | "majority", waitedMs: number) =>
    getColdStartRequests([[b, makeReport(1)]], { coldStart }, [a, b, c], waitedMs);
  expect(getRequests("majority", 5_999)).toEqual([]);
  expect(getRequests("majority", 6_000)).toHaveLength(1);
  expect(getRequests("all", 6_000)).toEqual([]);
});

test("10.2 COLD_START=majority restarts its wait whenever a member connects for the first time, because more may follow", () => {
  const getRequests = (waitedMs: number) =>
    getColdStartRequests(
      [[b, makeReport(1)]],
      { coldStart: "majority" },
      [a, b, c],
      waitedMs,
      10_000,
    );
  expect(getRequests(15_999)).toEqual([]);
  expect(getRequests(16_000)).toHaveLength(1);
});

test("10.2 a lagging member that has not seen the mandate does not trigger a cold start", () => {
  const behind = makeReport(0, recovering());
  const recoveringReport = makeReport(1, recovering());
  const getRequests = (...reports: Reports) =>
    getColdStartRequests(reports, { coldStart: "majority" }, [a, b, c], 5_000);
  expect(getRequests([b2, behind])).toEqual([]);
  expect(getRequests([b2, recoveringReport])).toHaveLength(1);
});

test("10.2 the leader of a cold start transfers leadership if a boot that the cold start lists is gone and a quorum is in normal status", () => {
  const before = makeView(roster, 1, b);
  const entries = makeEntries([[1, termStart(roster)]]);
  const last = lastPosition(entries);
  const member = step(registered(a, before, [b, c]), receive(b, makeAppend(before, { entries })));
  const shown = withColdStart(before, [a, b2, c], 2);
  const cold = { ...shown, leader: a.member, revoked: [c.member] };
  const changesWith = (status: "normal" | "recovering") => {
    const reports = [makeReport(2, { status, last }), makeReport(2, recovering())] as const;
    const heard = [receive(c, reports[0]), receive(b3, reports[1])];
    const inputs = [
      observeView(cold),
      ...connect(b3),
      tick(1_000),
      ...heard,
      tick(4_900),
      ...heard,
      tick(5_000),
    ];
    const { effects } = stepAll(member.replica, inputs);
    return [...findResignations(effects, a), ...findEffects(effects, "cold-start")];
  };
  expect(changesWith("normal")).toMatchObject([{ successor: b.member }]);
  // Nobody could gather a quorum, so only another cold start helps.
  expect(changesWith("recovering")).toMatchObject([{ kind: "cold-start" }]);
});

test("10.2 a member that is not the leader requests no cold start", () => {
  const cluster = createServingCluster([a, b, c]);
  const disks = [a, b, c].map((one) => cluster.crash(one));
  for (const [at, one] of [a2, b2, c2].entries()) cluster.start(one, disks[at]);
  cluster.pass(1_000);
  expect(findEffects(cluster.effects(a2), "cold-start")).not.toEqual([]);
  for (const one of [b2, c2]) expect(findEffects(cluster.effects(one), "cold-start")).toEqual([]);
});

test("10.2 a boot that the log has replaced does not count as being in normal status, whatever it reports", () => {
  const cluster = createServingCluster([a, b]);
  cluster.take(a, receive(b2, { kind: "rejoin-request", term: term(1) }));
  expect(cluster.replica(a).membership.valid.get(b.member)).toBe(b2.bootKey);
  cluster.cut(b2);
  cluster.pass(1_500);
  expect(cluster.replica(b).status).toBe("normal");
  expect(findEffects(cluster.effects(a), "cold-start")).toMatchObject([
    { kind: "cold-start", mandate: 1, bootKeys: [a.bootKey, b.bootKey] },
  ]);
});

test("10.2 boots are checked against the log that the promises select, not against extra entries on the leader's disk", () => {
  const initialLog = makeEntries([[1, termStart([a, b, c])]]);
  const rejoined = [
    ...initialLog,
    ...makeEntries([[1, { kind: "rejoin", ...c2 }]], lastPosition(initialLog)),
  ];
  const named = makeRoster([a, b2, c]);
  // A cold start that had no result. It named a boot of C that had already been replaced.
  const cold = termStart(named, { cold: true });
  const entries = [...rejoined, ...makeEntries([[2, cold]], lastPosition(rejoined))];
  const view = makeView(named, 3, b);
  const [logOfA, logOfC] = [{ last: lastPosition(rejoined) }, { last: lastPosition(initialLog) }];
  const { effects } = stepAll(restarted(makeBoot(1, 3), { entries }, view, [a, c]), [
    receive(a, makePromise(view, logOfA)),
    receive(c, makePromise(view, logOfC)),
    receive(a, makeReport(3, { status: "normal", ...logOfA })),
    receive(c, makeReport(3, { status: "normal", ...logOfC })),
    tick(500),
  ]);
  expect(findEffects(effects, "cold-start")).toMatchObject([{ mandate: 3 }]);
});

test("10.2 the decision to request a cold start also considers an earlier roster whose quorum is still needed", () => {
  const [start] = makeEntries([[1, termStart([a, c, d])]]);
  const before = makeView(makeRoster([a, c, d]), 1, c);
  const view = makeView(makeRoster([a, b]), 2, a, before.roster);
  const entries = start === undefined ? [] : [start];
  const leader = stepAll(registered(a, before, [b, c, c2, d2]), [
    receive(c, makeAppend(before, { entries, commitIndex: 1 })),
    observeView(view),
    receive(b, makeReport(2)),
    receive(c2, makeReport(2, recovering())),
  ]).replica;
  expect(findEffects(step(leader, tick(100)).effects, "cold-start")).toEqual([]);
  const both = stepAll(leader, [receive(d2, makeReport(2, recovering())), tick(100)]);
  expect(findEffects(both.effects, "cold-start")).toMatchObject([
    { kind: "cold-start", mandate: 2, bootKeys: [a.bootKey, b.bootKey] },
  ]);
});

test("10.3 with COLD_START=all, a cold start lists every member's boot key in slot order, and waits for each member", () => {
  const two = [[c2, makeReport(1, recovering())]] as const;
  expect(getColdStartRequests(two)).toEqual([]);
  expect(getColdStartRequests([...two, [b2, makeReport(1, recovering())]])).toMatchObject([
    { kind: "cold-start", mandate: 1, bootKeys: [a2, b2, c2].map(({ bootKey }) => bootKey) },
  ]);
});

test("10.3 with COLD_START=majority, a cold start lists the boot keys of the members that responded, and a zero key for silent members", () => {
  const two = [[c2, makeReport(1, recovering())]] as const;
  expect(getColdStartRequests(two, { coldStart: "majority" }, [a, b, c], 4_999)).toEqual([]);
  expect(getColdStartRequests(two, { coldStart: "majority" }, [a, b, c], 5_000)).toMatchObject([
    { kind: "cold-start", mandate: 1, bootKeys: [a2.bootKey, noBoot, c2.bootKey] },
  ]);
  expect(getColdStartRequests([], { coldStart: "majority" })).toEqual([]);
});
