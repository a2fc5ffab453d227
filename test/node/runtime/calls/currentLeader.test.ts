import { expect, test } from "vitest";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import type {
  Following,
  Leadership,
  Replica,
} from "../../../../node/src/consensus/state/replica.ts";
import {
  findServingLeader,
  isStable,
  leads,
  servingLeaderId,
  timeUnconfirmedMs,
} from "../../../../node/src/runtime/calls/currentLeader.ts";
import { a, b, c } from "../../consensus/boots.ts";
import { createServingCluster } from "../../consensus/protocol/cluster.ts";
import { makeRoster, makeView, registered } from "../../consensus/support.ts";

const roster = makeRoster([a, b, c]);
const following: Following = {
  term: term(1),
  mandate: mandate(1),
  leader: a,
  active: true,
  wasActiveBefore: false,
  heardMs: 0,
  heardAwakeMs: 0,
  rejoinRequestedMs: 0,
  rollback: null,
};

function followerIn(number: number, leader: typeof a, changes: Partial<Following>): Replica {
  const replica = registered(b, makeView(roster, number, leader), [a, c]);
  return { ...replica, following: { ...following, ...changes } };
}

test("a follower keeps its leader across a mandate that only changes the membership", () => {
  expect(servingLeaderId(followerIn(1, a, {}))).toBe(a.member);
  expect(servingLeaderId(followerIn(2, a, {}))).toBe(a.member);
  const starting = { term: term(2), mandate: mandate(2), active: false, wasActiveBefore: true };
  expect(servingLeaderId(followerIn(2, a, starting))).toBe(a.member);
});

test("a leader that the contract replaced, or that was never active, is not serving", () => {
  expect(servingLeaderId(followerIn(2, c, {}))).toBeNull();
  expect(servingLeaderId(followerIn(1, a, { active: false }))).toBeNull();
});

test.each([
  ["active", false, true],
  ["starting", false, false],
  ["starting", true, true],
  ["gathering", true, true],
] as const)(
  "the contract's leader in the stage %s (previously active: %s) counts as leading: %s",
  (stage, wasActiveBefore, isLeading) => {
    const replica = registered(a, makeView(roster, 1, a), [b, c]);
    const leadership = replica.leadership;
    if (leadership === null) throw new Error("expected a leadership");
    const held = { ...leadership, stage, wasActiveBefore } as Leadership;
    expect(leads({ ...replica, leadership: held })).toBe(isLeading);
  },
);

test("a leader between two terms stops leading if no quorum joins it in time", () => {
  const replica = registered(a, makeView(roster, 1, a), [b, c]);
  const held = replica.leadership ?? expect.unreachable();
  const leadership = { ...held, wasActiveBefore: true };
  const lastMs = held.quorumAwakeMs + replica.setup.suspectAfterMs;
  expect(leads({ ...replica, leadership, awakeMs: lastMs })).toBe(true);
  expect(leads({ ...replica, leadership, awakeMs: lastMs + 1 })).toBe(false);
});

test("the serving leader is reported with its term, and whether it is this boot", () => {
  expect(findServingLeader(followerIn(1, a, {}))).toEqual({
    ...a,
    term: term(1),
    mandate: 1,
    isSelf: false,
  });
  expect(findServingLeader(followerIn(2, c, {}))).toBeNull();
  const replica = registered(a, makeView(roster, 1, a), [b, c]);
  const held = replica.leadership ?? expect.unreachable();
  const leadership = { ...held, stage: "active" } as Leadership;
  expect(findServingLeader({ ...replica, leadership })).toEqual({
    ...a,
    term: leadership.term,
    mandate: 1,
    isSelf: true,
  });
});

test("a replica counts as stable while it hears from an active leader of the contract's current mandate", () => {
  const stable = followerIn(1, a, {});
  expect(isStable(stable)).toBe(true);
  const suspicion = { ...stable.suspicion, sinceMs: 0 };
  expect(isStable({ ...stable, suspicion })).toBe(false);
  expect(isStable({ ...stable, status: "recovering" })).toBe(false);
  expect(isStable({ ...stable, following: null })).toBe(false);
  expect(isStable(followerIn(2, a, {}))).toBe(false);
  const view = makeView(roster, 1, a);
  expect(isStable({ ...stable, view: { ...view, confirmed: false } })).toBe(false);
});

test("a leader without a quorum does not count as stable, because the contract may name another leader", () => {
  const replica = registered(a, makeView(roster, 1, a), [b, c]);
  const held = replica.leadership ?? expect.unreachable();
  const leading = { ...replica, leadership: { ...held, stage: "active" } as Leadership };
  expect(isStable(leading)).toBe(true);
  const lateMs = held.quorumAwakeMs + replica.setup.suspectAfterMs + 1;
  expect(isStable({ ...leading, awakeMs: lateMs })).toBe(false);
});

test("a former leader does not mistake its predecessor for the current leader", () => {
  const promised = { term: term(2), leaderBootKey: b.bootKey };
  expect(servingLeaderId({ ...followerIn(3, a, {}), promised })).toBeNull();
});

test("a leader is unconfirmed since a quorum's last acks, even if it was stalled meanwhile", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.cut(c);
  cluster.pass(2_000);
  const { nowMs } = cluster.replica(a);
  const confirmedMs = nowMs - timeUnconfirmedMs(cluster.replica(a), nowMs);
  expect(confirmedMs).toBeGreaterThanOrEqual(nowMs - 200);

  cluster.cut(b);
  cluster.take(a, { kind: "tick", monotonicMs: nowMs + 900, wallMs: 0 });
  expect(timeUnconfirmedMs(cluster.replica(a), nowMs + 950)).toBe(nowMs + 950 - confirmedMs);
  expect(timeUnconfirmedMs(cluster.replica(b), nowMs)).toBe(Number.POSITIVE_INFINITY);
});
