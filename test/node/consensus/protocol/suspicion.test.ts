/** protocol.md, 8.1 to 8.3 and 8.9: when a member loses confidence in the leader, and regains it. */
import { expect, test } from "vitest";
import { mandate } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, c, d } from "../boots.ts";
import {
  appendOf,
  bootOf,
  hear,
  messagesOf,
  ofKind,
  registered,
  reportOf,
  rosterOfBoots,
  see,
  takeAll,
  tick,
  viewOf,
  voteOf,
} from "../support.ts";
import { serving, setCluster } from "./cluster.ts";

const roster = rosterOfBoots([a, b, c]);
const view = viewOf(roster, 1, a);
const following = step(registered(b, view, [a, c]), hear(a, appendOf(view))).replica;

const votesAt = (replica: Replica, ms: number) =>
  ofKind(takeAll(replica, [tick(ms)]).effects, "sign-vote").length;

test("8.1 a member suspects a leader from which it has had no append for SUSPECT_AFTER_MS", () => {
  expect(votesAt(following, 1_000)).toBe(0);
  expect(votesAt(following, 1_001)).toBe(1);
  const heard = takeAll(following, [tick(600), hear(a, appendOf(view))]).replica;
  expect(votesAt(heard, 1_600)).toBe(0);
  expect(votesAt(heard, 1_601)).toBe(1);
});

test("8.14 the cluster-wide timeout overrides SUSPECT_AFTER_MS", () => {
  const changed = { kind: "timeout-changed", suspectAfterMs: 5_000 } as const;
  const patient = step(following, changed).replica;
  expect(votesAt(patient, 5_000)).toBe(0);
  expect(votesAt(patient, 5_001)).toBe(1);
});

test("8.1 other messages from the leader do not reset the timeout", () => {
  const told = takeAll(following, [tick(900), hear(a, reportOf(1))]).replica;
  const more = takeAll(told, [hear(c, reportOf(1))]).replica;
  expect(votesAt(more, 1_001)).toBe(1);
});

/** Term 2. Its leader sends heartbeats, but its term-start is not committed. */
function idleSince(ms: number): Replica {
  const second = viewOf(roster, 2, c);
  return takeAll(following, [tick(ms), see(second)]).replica;
}

test("8.1 a member suspects a leader whose term-start is not committed within the timeout", () => {
  const second = viewOf(roster, 2, c);
  const idle = appendOf(second, { active: false });
  const told = takeAll(idleSince(500), [tick(1_400), hear(c, idle)]).replica;
  expect(votesAt(told, 1_500)).toBe(0);
  expect(votesAt(told, 1_501)).toBe(1);
  const active = step(told, hear(c, appendOf(second))).replica;
  expect(votesAt(active, 1_501)).toBe(0);
});

test("8.1 a leader does not suspect itself, and a non-member suspects nobody", () => {
  const leader = takeAll(registered(a, view, [b, c]), [tick(59_900), hear(b, reportOf(1))]).replica;
  expect(votesAt(leader, 60_000)).toBe(0);
  const stranger = registered(d, view, [a, b, c]);
  const told = takeAll(stranger, [tick(59_900), hear(b, reportOf(1))]).replica;
  expect(votesAt(told, 60_000)).toBe(0);
});

test("8.1 members lose confidence in a leader that can send but not receive", () => {
  const cluster = serving([a, b, c]);
  cluster.pass(1_000);
  cluster.cut(a);
  cluster.forget();
  // A is cut off in both directions. What it sends to the others is delivered here by hand.
  for (let beats = 0; beats < 60; beats += 1) {
    const before = cluster.effects(a).length;
    cluster.pass(100);
    for (const { to, message } of ofKind(cluster.effects(a).slice(before), "send")) {
      if (to === b || to === c) cluster.take(to, hear(a, message));
    }
  }
  for (const one of [b, c]) expect(ofKind(cluster.effects(one), "sign-vote")).not.toEqual([]);
});

/** `count` terms under other leaders have come to nothing. The last of them began at 0 ms. */
function afterIdleTerms(count: number): Replica {
  const views = Array.from({ length: count }, (_, at) => viewOf(roster, at + 2, c));
  return takeAll(following, [...views, viewOf(roster, count + 2, c)].map(see)).replica;
}

test("8.2 each term that never became active doubles the timeout for the next, up to 32 times", () => {
  const patiences = [0, 1, 2, 3, 5, 6, 9].map((count) => {
    const waiting = afterIdleTerms(count);
    return [1, 2, 4, 8, 16, 32, 64].filter((times) => votesAt(waiting, times * 1_000) === 0).at(-1);
  });
  expect(patiences).toEqual([1, 2, 4, 8, 32, 32, 32]);
});

test("8.2 a term that became active ends the doubling", () => {
  const third = viewOf(roster, 5, a);
  const active = takeAll(afterIdleTerms(2), [see(third), hear(a, appendOf(third))]).replica;
  const next = step(active, see(viewOf(roster, 6, c))).replica;
  expect(votesAt(next, 1_001)).toBe(1);
});

test("8.2 the timeout for an active leader is not doubled", () => {
  const fifth = viewOf(roster, 7, a);
  const active = takeAll(afterIdleTerms(4), [see(fifth), hear(a, appendOf(fifth))]).replica;
  expect(votesAt(active, 1_001)).toBe(1);
});

test("8.3 a leader that responds while too few members are normal is not suspected", () => {
  const forgot = reportOf(2, { status: "recovering" });
  const waiting = takeAll(idleSince(0), [tick(900), hear(c, forgot), hear(a, forgot)]).replica;
  expect(votesAt(waiting, 1_001)).toBe(0);
  const enough = step(waiting, hear(a, reportOf(2))).replica;
  expect(votesAt(enough, 1_001)).toBe(1);
});

/** A is to lead. It answers, but lacks members. Returns whether B has voted after this many suspicion times. */
function votesWhileWaiting(times: number, confirmed = true) {
  const cluster = setCluster([a, b, c]);
  const forgetful = [bootOf(0, 2), bootOf(1, 2), bootOf(2, 2)];
  const disks = [a, b, c].map(cluster.crash);
  for (const [at, one] of forgetful.entries()) cluster.start(one, disks[at]);
  cluster.show({ ...viewOf(roster, 3, a), confirmed });
  cluster.pass(times * 1_000);
  cluster.show(viewOf(roster, 3, a));
  cluster.pass(100);
  return ofKind(cluster.effects(bootOf(1, 2)), "sign-vote").length > 0;
}

test("8.3 a leader that waits for members is suspected only after forty times the usual timeout", () => {
  expect([79, 81].map((times) => votesWhileWaiting(times))).toEqual([false, true]);
});

test("8.3 a leader that waits for the chain to confirm its term is not suspected", () => {
  expect(votesWhileWaiting(200, false)).toBe(false);
});

test("8.3 the wait for restarted members starts at the active leader's last sign of life", () => {
  const five = [a, b, c, d, bootOf(4)] as const;
  const cluster = serving(five);
  cluster.pass(60_000);
  cluster.forget();
  const again = [bootOf(2, 2), bootOf(3, 2), bootOf(4, 2)];
  const disks = five.slice(2).map(cluster.crash);
  for (const [at, one] of again.entries()) cluster.start(one, disks[at]);
  cluster.pass(39_000);
  expect(ofKind(cluster.effects(a), "cold-start")).not.toEqual([]);
  const votes = [b, ...again].flatMap((one) => ofKind(cluster.effects(one), "sign-vote"));
  expect(votes).toEqual([]);
});

test("8.3 a leader that does not respond is suspected even while too few members are normal", () => {
  const forgot = reportOf(2, { status: "recovering" });
  const silent = takeAll(idleSince(0), [hear(c, forgot), tick(900), hear(a, forgot)]).replica;
  expect(votesAt(silent, 1_001)).toBe(1);
});

/** B has voted for C: first to its peers and, after a while, on the chain. */
function voted(): Replica {
  const doubting = takeAll(following, [tick(1_001)]).replica;
  const vote = voteOf(1, c, 1_700_000_120);
  return step(doubting, { kind: "vote-signed", vote }).replica;
}

test("8.9 a member that hears the leader again withdraws its vote from its peers", () => {
  const { replica, effects } = takeAll(voted(), [hear(a, appendOf(view)), tick(1_100)]);
  const withdrawal = { kind: "confidence", mandate: 1 };
  expect(messagesOf(effects, "confidence", a)).toEqual([withdrawal]);
  expect(messagesOf(effects, "confidence", c)).toEqual([withdrawal]);
  expect(replica.suspicion.votes.size).toBe(0);
  expect(ofKind(effects, "cast-vote")).toEqual([]);
});

test("8.9 a member also withdraws a vote that it cast on the chain", () => {
  const cast = takeAll(voted(), [tick(3_100)]);
  expect(ofKind(cast.effects, "cast-vote")).toHaveLength(1);
  const { effects } = takeAll(cast.replica, [hear(a, appendOf(view)), tick(3_200)]);
  expect(ofKind(effects, "cast-vote")).toEqual([
    { kind: "cast-vote", mandate: 1, successor: c.member, noConfidence: false },
  ]);
});

test("8.9 a withdrawn vote no longer counts", () => {
  const deadline = 1_700_000_120;
  const other = registered(c, view, [a, b]);
  const heard = takeAll(other, [tick(2_001), hear(b, voteOf(1, c, deadline))]).replica;
  expect(heard.suspicion.votes.has(b.member)).toBe(true);
  const back = step(heard, hear(b, { kind: "confidence", mandate: mandate(1) })).replica;
  expect(back.suspicion.votes.has(b.member)).toBe(false);
  const own = step(back, { kind: "vote-signed", vote: voteOf(1, b, deadline) });
  expect(ofKind(own.effects, "submit-no-confidence")).toEqual([]);
});

test("8.12 time in which a member itself was paused does not count as silence of the leader", () => {
  const back = step(following, tick(5_000)).replica;
  expect(back.suspicion.sinceMs).toBeNull();
  // Only a quarter of a suspicion time counts of the gap.
  expect(votesAt(back, 5_750)).toBe(0);
  expect(votesAt(back, 5_751)).toBe(1);
});

test("8.12 a leader that was paused does not treat its members as silent", () => {
  const leads = serving([a, b, c], { removeAfterMs: 3_000 });
  leads.cut(b, c);
  leads.take(a, tick(9_000));
  const asked = leads.effects(a).map(({ kind }) => kind);
  expect(asked).not.toContain("hand-over");
  expect(asked).not.toContain("remove");
  const later = Array.from({ length: 30 }, (_, at) => tick(9_100 + 100 * at));
  leads.take(a, ...later.flatMap((one) => [one, hear(b, reportOf(1))]));
  expect(leads.effects(a).map(({ kind }) => kind)).toContain("hand-over");
});

test("8.1 a new leader that is not heard at all is reported as silent, and one that is heard as not serving", () => {
  const causes = (replica: Replica) =>
    ofKind(takeAll(replica, [tick(1_501)]).effects, "note").map(({ detail: { cause } }) => cause);
  expect(causes(idleSince(500))).toEqual(["silent"]);
  const heard = takeAll(idleSince(500), [tick(1_400), hear(c, reportOf(2))]).replica;
  expect(causes(heard)).toEqual(["not-serving"]);
});
