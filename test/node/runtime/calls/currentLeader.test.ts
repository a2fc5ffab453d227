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
} from "../../../../node/src/runtime/calls/currentLeader.ts";
import { a, b, c } from "../../consensus/boots.ts";
import { registered, rosterOfBoots, viewOf } from "../../consensus/support.ts";

const roster = rosterOfBoots([a, b, c]);
const following: Following = {
  term: term(1),
  mandate: mandate(1),
  leader: a,
  active: true,
  wasActiveBefore: false,
  heardMs: 0,
  heardAwakeMs: 0,
  rejoinAskedMs: 0,
  rollback: null,
};

function followerIn(number: number, leader: typeof a, changes: Partial<Following>): Replica {
  const replica = registered(b, viewOf(roster, number, leader), [a, c]);
  return { ...replica, following: { ...following, ...changes } };
}

test("a follower knows its leader through a mandate that only changes the members", () => {
  expect(servingLeaderId(followerIn(1, a, {}))).toBe(a.member);
  expect(servingLeaderId(followerIn(2, a, {}))).toBe(a.member);
  const starting = { term: term(2), mandate: mandate(2), active: false, wasActiveBefore: true };
  expect(servingLeaderId(followerIn(2, a, starting))).toBe(a.member);
});

test("a leader that the contract replaced, or that never was active, is none", () => {
  expect(servingLeaderId(followerIn(2, c, {}))).toBeNull();
  expect(servingLeaderId(followerIn(1, a, { active: false }))).toBeNull();
});

test.each([
  ["active", false, true],
  ["starting", false, false],
  ["starting", true, true],
  ["gathering", true, true],
] as const)(
  "named leader, %s, active before: %s, leads: %s",
  (stage, wasActiveBefore, isLeading) => {
    const replica = registered(a, viewOf(roster, 1, a), [b, c]);
    const leadership = replica.leadership;
    if (leadership === null) throw new Error("expected a leadership");
    const held = { ...leadership, stage, wasActiveBefore } as Leadership;
    expect(leads({ ...replica, leadership: held })).toBe(isLeading);
  },
);

test("a leader that goes on leads no more once no quorum has joined it in time", () => {
  const replica = registered(a, viewOf(roster, 1, a), [b, c]);
  const held = replica.leadership ?? expect.unreachable();
  const leadership = { ...held, wasActiveBefore: true };
  const lastMs = held.quorumAwakeMs + replica.setup.suspectAfterMs;
  expect(leads({ ...replica, leadership, awakeMs: lastMs })).toBe(true);
  expect(leads({ ...replica, leadership, awakeMs: lastMs + 1 })).toBe(false);
});

test("the boot that serves is told with its term, and whether it is this one", () => {
  expect(findServingLeader(followerIn(1, a, {}))).toEqual({
    ...a,
    term: term(1),
    mandate: 1,
    isSelf: false,
  });
  expect(findServingLeader(followerIn(2, c, {}))).toBeNull();
  const replica = registered(a, viewOf(roster, 1, a), [b, c]);
  const held = replica.leadership ?? expect.unreachable();
  const leadership = { ...held, stage: "active" } as Leadership;
  expect(findServingLeader({ ...replica, leadership })).toEqual({
    ...a,
    term: leadership.term,
    mandate: 1,
    isSelf: true,
  });
});

test("all is calm while a leader serves under the mandate that the contract shows, and is heard", () => {
  const calm = followerIn(1, a, {});
  expect(isStable(calm)).toBe(true);
  const suspicion = { ...calm.suspicion, sinceMs: 0 };
  expect(isStable({ ...calm, suspicion })).toBe(false);
  expect(isStable({ ...calm, status: "recovering" })).toBe(false);
  expect(isStable({ ...calm, following: null })).toBe(false);
  expect(isStable(followerIn(2, a, {}))).toBe(false);
  const view = viewOf(roster, 1, a);
  expect(isStable({ ...calm, view: { ...view, confirmed: false } })).toBe(false);
});

test("a leader without its quorum is not calm: another one may be named", () => {
  const replica = registered(a, viewOf(roster, 1, a), [b, c]);
  const held = replica.leadership ?? expect.unreachable();
  const leading = { ...replica, leadership: { ...held, stage: "active" } as Leadership };
  expect(isStable(leading)).toBe(true);
  const lateMs = held.quorumAwakeMs + replica.setup.suspectAfterMs + 1;
  expect(isStable({ ...leading, awakeMs: lateMs })).toBe(false);
});

test("a former leader does not take the member that it followed before its own term for the leader", () => {
  const promised = { term: term(2), leaderBootKey: b.bootKey };
  expect(servingLeaderId({ ...followerIn(3, a, {}), promised })).toBeNull();
});
