/** protocol.md, 10.1 to 10.3: when a leader asks for a cold start, and which boots it names. */
import { expect, test } from "vitest";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { type Boot, noBoot, term } from "../../../../node/src/consensus/state/ids.ts";
import type { Setup } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, b2, b3, c, c2, d, d2 } from "../boots.ts";
import {
  appendOf,
  bootOf,
  chain,
  coldAfter,
  connect,
  hear,
  lastOf,
  messagesOf,
  ofKind,
  promiseOf,
  registered,
  reportOf,
  restarted,
  rosterOfBoots,
  see,
  takeAll,
  termStart,
  tick,
  viewOf,
} from "../support.ts";
import { serving } from "./cluster.ts";

const roster = rosterOfBoots([a, b, c]);
const recovering = (entries: readonly Entry[] = []) =>
  ({ status: "recovering", last: lastOf(entries) }) as const;

test("10.1 a member reports its progress four times per suspicion time", () => {
  const member = registered(b, viewOf(roster, 1, a), [a, c]);
  const first = step(member, tick(250));
  const said = reportOf(1, { promisedTerm: term(0) });
  expect(messagesOf(first.effects, "report", a)).toEqual([said]);
  expect(messagesOf(first.effects, "report", c)).toEqual([said]);
  expect(messagesOf(step(first.replica, tick(499)).effects, "report")).toEqual([]);
  expect(messagesOf(step(first.replica, tick(500)).effects, "report")).toHaveLength(2);
});

test("10.1 a report promises nothing", () => {
  const member = registered(b, viewOf(roster, 1, a), [a, c]);
  const told = step(member, hear(a, reportOf(5)));
  expect(told.replica.promised).toBeNull();
  expect(ofKind(told.effects, "persist")).toEqual([]);
  expect(told.replica.leadership).toBeNull();
});

type Reports = readonly (readonly [Boot, ReturnType<typeof reportOf>])[];

/** What a restarted leader of term 1 asks for after it has heard these reports and waited. */
function requestOf(
  reports: Reports,
  changes: Partial<Setup> = {},
  members: readonly Boot[] = [a, b, c],
  waitedMs = 500,
  connectedMs = 0,
) {
  const promised = { term: term(1), leaderBootKey: a.bootKey, rosterHash: roster.hash };
  const entries = chain([[1, termStart(members)]]);
  const view = viewOf(rosterOfBoots(members), 1, a);
  const leader = restarted(a2, { promised, entries }, view, [], changes);
  const heard = reports.map(([from, report]) => hear(from, report));
  const channels = connect(...reports.map(([from]) => from));
  const inputs = [tick(connectedMs), ...channels, tick(waitedMs - 1), ...heard, tick(waitedMs)];
  return ofKind(takeAll(leader, inputs).effects, "cold-start");
}

test("10.2 the leader requests a cold start when too few members are normal or silent", () => {
  const five = [a, b, c, d, bootOf(4)];
  const asked = (...reports: Reports) => requestOf(reports, { coldStart: "majority" }, five);
  const forgot = reportOf(1, recovering());
  expect(asked([c2, forgot], [b2, forgot])).toMatchObject([{ kind: "cold-start", mandate: 1 }]);
  expect(asked([c2, forgot], [b, reportOf(1)])).toEqual([]);
  expect(asked([c2, forgot], [b, reportOf(1)], [d2, forgot])).toHaveLength(1);
  expect(requestOf([[b, reportOf(1)]], { coldStart: "majority" })).toEqual([]);
});

test("10.2 only `majority` gives up on silent members, and only after a wait", () => {
  const asked = (coldStart: "all" | "majority", waitedMs: number) =>
    requestOf([[b, reportOf(1)]], { coldStart }, [a, b, c], waitedMs);
  expect(asked("majority", 5_999)).toEqual([]);
  expect(asked("majority", 6_000)).toHaveLength(1);
  expect(asked("all", 6_000)).toEqual([]);
});

test("10.2 `majority` counts the wait from the most recent first channel, as other members may still connect", () => {
  const asked = (waitedMs: number) =>
    requestOf([[b, reportOf(1)]], { coldStart: "majority" }, [a, b, c], waitedMs, 10_000);
  expect(asked(15_999)).toEqual([]);
  expect(asked(16_000)).toHaveLength(1);
});

test("10.2 a lagging member that has not seen the mandate does not trigger a cold start", () => {
  const behind = reportOf(0, recovering());
  const forgot = reportOf(1, recovering());
  const majority = { coldStart: "majority" } as const;
  expect(requestOf([[b2, behind]], majority)).toEqual([]);
  expect(requestOf([[b2, forgot]], majority)).toHaveLength(1);
});

test("10.2 the leader of a cold start hands over if a named boot is gone and a quorum is normal", () => {
  const before = viewOf(roster, 1, b);
  const entries = chain([[1, termStart(roster)]]);
  const last = lastOf(entries);
  const member = step(registered(a, before, [b, c]), hear(b, appendOf(before, { entries })));
  const shown = coldAfter(before, [a, b2, c], 2);
  const cold = { ...shown, leader: a.member, revoked: [c.member] };
  const changesWith = (status: "normal" | "recovering") => {
    const reports = [reportOf(2, { status, last }), reportOf(2, recovering())] as const;
    const heard = [hear(c, reports[0]), hear(b3, reports[1])];
    const inputs = [see(cold), tick(1_000), ...heard, tick(4_900), ...heard, tick(5_000)];
    const { effects } = takeAll(member.replica, inputs);
    return effects.flatMap((one) =>
      one.kind === "hand-over" || one.kind === "cold-start" ? [one] : [],
    );
  };
  expect(changesWith("normal")).toMatchObject([{ kind: "hand-over", successor: b.member }]);
  // Nobody could gather a quorum, so only another cold start helps.
  expect(changesWith("recovering")).toMatchObject([{ kind: "cold-start" }]);
});

test("10.2 a member that is not the leader requests no cold start", () => {
  const cluster = serving([a, b, c]);
  const disks = [a, b, c].map((one) => cluster.crash(one));
  for (const [at, one] of [a2, b2, c2].entries()) cluster.start(one, disks[at]);
  cluster.pass(1_000);
  expect(ofKind(cluster.effects(a2), "cold-start")).not.toEqual([]);
  for (const one of [b2, c2]) expect(ofKind(cluster.effects(one), "cold-start")).toEqual([]);
});

test("10.2 a boot that the log has replaced does not count as normal, whatever it reports", () => {
  const cluster = serving([a, b]);
  cluster.take(a, hear(b2, { kind: "rejoin-request", term: term(1) }));
  expect(cluster.replica(a).membership.valid.get(b.member)).toBe(b2.bootKey);
  cluster.cut(b2);
  cluster.pass(1_500);
  expect(cluster.replica(b).status).toBe("normal");
  expect(ofKind(cluster.effects(a), "cold-start")).toMatchObject([
    { kind: "cold-start", mandate: 1, bootKeys: [a.bootKey, b.bootKey] },
  ]);
});

test("10.2 boots are checked against the promised log, not against extra entries on the leader's disk", () => {
  const begun = chain([[1, termStart([a, b, c])]]);
  const rejoined = [...begun, ...chain([[1, { kind: "rejoin", ...c2 }]], lastOf(begun))];
  const named = rosterOfBoots([a, b2, c]);
  // A cold start that came to nothing. It named a boot of C that had already been replaced.
  const cold = termStart(named, { cold: true });
  const entries = [...rejoined, ...chain([[2, cold]], lastOf(rejoined))];
  const view = viewOf(named, 3, b);
  const [ofA, ofC] = [{ last: lastOf(rejoined) }, { last: lastOf(begun) }];
  const { effects } = takeAll(restarted(bootOf(1, 3), { entries }, view, [a, c]), [
    hear(a, promiseOf(view, ofA)),
    hear(c, promiseOf(view, ofC)),
    hear(a, reportOf(3, { status: "normal", ...ofA })),
    hear(c, reportOf(3, { status: "normal", ...ofC })),
    tick(500),
  ]);
  expect(ofKind(effects, "cold-start")).toMatchObject([{ mandate: 3 }]);
});

test("10.2 an earlier roster that is still needed also counts for a cold start", () => {
  const [start] = chain([[1, termStart([a, c, d])]]);
  const before = viewOf(rosterOfBoots([a, c, d]), 1, c);
  const view = viewOf(rosterOfBoots([a, b]), 2, a, before.roster);
  const entries = start === undefined ? [] : [start];
  const leader = takeAll(registered(a, before, [b, c, c2, d2]), [
    hear(c, appendOf(before, { entries, commitIndex: 1 })),
    see(view),
    hear(b, reportOf(2)),
    hear(c2, reportOf(2, recovering())),
  ]).replica;
  expect(ofKind(step(leader, tick(100)).effects, "cold-start")).toEqual([]);
  const both = takeAll(leader, [hear(d2, reportOf(2, recovering())), tick(100)]);
  expect(ofKind(both.effects, "cold-start")).toMatchObject([
    { kind: "cold-start", mandate: 2, bootKeys: [a.bootKey, b.bootKey] },
  ]);
});

test("10.3 a cold start of all names every member's boot, in slot order, and waits for each", () => {
  const two = [[c2, reportOf(1, recovering())]] as const;
  expect(requestOf(two)).toEqual([]);
  expect(requestOf([...two, [b2, reportOf(1, recovering())]])).toMatchObject([
    { kind: "cold-start", mandate: 1, bootKeys: [a2, b2, c2].map(({ bootKey }) => bootKey) },
  ]);
});

test("10.3 a cold start of a majority names the boots that responded, and a zero key for silent members", () => {
  const two = [[c2, reportOf(1, recovering())]] as const;
  expect(requestOf(two, { coldStart: "majority" })).toMatchObject([
    { kind: "cold-start", mandate: 1, bootKeys: [a2.bootKey, noBoot, c2.bootKey] },
  ]);
  expect(requestOf([], { coldStart: "majority" })).toEqual([]);
});
