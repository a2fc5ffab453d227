/** protocol.md, 8.1 to 8.3 and 8.9: when a member loses confidence in the leader, and regains it. */
import { expect, test } from "vitest";
import { mandate } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, c, d } from "../boots.ts";
import {
  findEffects,
  findMessages,
  findResignations,
  makeAppend,
  makeBoot,
  makeReport,
  makeRoster,
  makeView,
  makeVote,
  observeView,
  receive,
  registered,
  stepAll,
  tick,
} from "../support.ts";
import { createCluster, createServingCluster } from "./cluster.ts";

const roster = makeRoster([a, b, c]);
const view = makeView(roster, 1, a);
const following = step(registered(b, view, [a, c]), receive(a, makeAppend(view))).replica;

const countVotesAt = (replica: Replica, ms: number) =>
  findEffects(stepAll(replica, [tick(ms)]).effects, "sign-vote").length;

test("8.1 a member suspects a leader from which it has had no append for SUSPECT_AFTER_MS", () => {
  expect(countVotesAt(following, 1_000)).toBe(0);
  expect(countVotesAt(following, 1_001)).toBe(1);
  const heard = stepAll(following, [tick(600), receive(a, makeAppend(view))]).replica;
  expect(countVotesAt(heard, 1_600)).toBe(0);
  expect(countVotesAt(heard, 1_601)).toBe(1);
});

test("8.14 the cluster-wide timeout overrides SUSPECT_AFTER_MS", () => {
  const changed = { kind: "timeout-changed", suspectAfterMs: 5_000 } as const;
  const patient = step(following, changed).replica;
  expect(countVotesAt(patient, 5_000)).toBe(0);
  expect(countVotesAt(patient, 5_001)).toBe(1);
});

test("8.1 messages from the leader other than appends do not reset the election timeout", () => {
  const updated = stepAll(following, [tick(900), receive(a, makeReport(1))]).replica;
  const more = stepAll(updated, [receive(c, makeReport(1))]).replica;
  expect(countVotesAt(more, 1_001)).toBe(1);
});

/** Term 2. Its leader sends heartbeats, but its term-start is not committed. */
function idleSince(ms: number): Replica {
  const second = makeView(roster, 2, c);
  return stepAll(following, [tick(ms), observeView(second)]).replica;
}

test("8.1 a member suspects a leader whose term-start is not committed within the timeout", () => {
  const second = makeView(roster, 2, c);
  const idle = makeAppend(second, { active: false });
  const updated = stepAll(idleSince(500), [tick(1_400), receive(c, idle)]).replica;
  expect(countVotesAt(updated, 1_500)).toBe(0);
  expect(countVotesAt(updated, 1_501)).toBe(1);
  const active = step(updated, receive(c, makeAppend(second))).replica;
  expect(countVotesAt(active, 1_501)).toBe(0);
});

test("8.1 a leader that serves does not suspect itself, and a non-member never suspects the leader", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.pass(5_000);
  expect(findEffects(cluster.effects(a), "sign-vote")).toEqual([]);
  const stranger = registered(d, view, [a, b, c]);
  const updated = stepAll(stranger, [tick(59_900), receive(b, makeReport(1))]).replica;
  expect(countVotesAt(updated, 60_000)).toBe(0);
});

test("8.1 members vote against a leader that can send but not receive", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.pass(1_000);
  cluster.cut(a);
  cluster.forget();
  // A is cut off in both directions. What it sends to the others is delivered here by hand.
  for (let beats = 0; beats < 60; beats += 1) {
    const before = cluster.effects(a).length;
    cluster.pass(100);
    for (const { to, message } of findEffects(cluster.effects(a).slice(before), "send")) {
      if (to === b || to === c) cluster.take(to, receive(a, message));
    }
  }
  for (const one of [b, c]) expect(findEffects(cluster.effects(one), "sign-vote")).not.toEqual([]);
});

/** `count` terms under other leaders never became active. The last of them began at 0 ms. */
function afterIdleTerms(count: number): Replica {
  const views = Array.from({ length: count }, (_, at) => makeView(roster, at + 2, c));
  return stepAll(following, [...views, makeView(roster, count + 2, c)].map(observeView)).replica;
}

test("8.2 each term without an active leader doubles the next election timeout, up to a factor of 32", () => {
  const timeoutFactors = [0, 1, 2, 3, 5, 6, 9].map((count) => {
    const waiting = afterIdleTerms(count);
    return [1, 2, 4, 8, 16, 32, 64]
      .filter((times) => countVotesAt(waiting, times * 1_000) === 0)
      .at(-1);
  });
  expect(timeoutFactors).toEqual([1, 2, 4, 8, 32, 32, 32]);
});

test("8.2 a term with an active leader resets the doubled election timeout", () => {
  const third = makeView(roster, 5, a);
  const active = stepAll(afterIdleTerms(2), [
    observeView(third),
    receive(a, makeAppend(third)),
  ]).replica;
  const next = step(active, observeView(makeView(roster, 6, c))).replica;
  expect(countVotesAt(next, 1_001)).toBe(1);
});

test("8.2 the timeout for an active leader is not doubled", () => {
  const fifth = makeView(roster, 7, a);
  const active = stepAll(afterIdleTerms(4), [
    observeView(fifth),
    receive(a, makeAppend(fifth)),
  ]).replica;
  expect(countVotesAt(active, 1_001)).toBe(1);
});

test("8.3 a responsive leader is not suspected while too few members have finished recovering", () => {
  const recoveringReport = makeReport(2, { status: "recovering" });
  const waiting = stepAll(idleSince(0), [
    tick(900),
    receive(c, recoveringReport),
    receive(a, recoveringReport),
  ]).replica;
  expect(countVotesAt(waiting, 1_001)).toBe(0);
  const enough = step(waiting, receive(a, makeReport(2))).replica;
  expect(countVotesAt(enough, 1_001)).toBe(1);
});

/** A is to lead. It responds, but lacks members. Returns whether B has voted after this many suspicion times. */
function votesWhileWaiting(times: number, confirmed = true) {
  const cluster = createCluster([a, b, c]);
  const restartedBoots = [makeBoot(0, 2), makeBoot(1, 2), makeBoot(2, 2)];
  const disks = [a, b, c].map(cluster.crash);
  for (const [at, one] of restartedBoots.entries()) cluster.start(one, disks[at]);
  cluster.show({ ...makeView(roster, 3, a), confirmed });
  cluster.pass(times * 1_000);
  cluster.show(makeView(roster, 3, a));
  cluster.pass(100);
  return findEffects(cluster.effects(makeBoot(1, 2)), "sign-vote").length > 0;
}

test("8.3 a leader that waits for members is suspected only after forty times the usual timeout", () => {
  expect([79, 81].map((times) => votesWhileWaiting(times))).toEqual([false, true]);
});

test("8.3 a leader that waits for the chain to confirm its term is not suspected", () => {
  expect(votesWhileWaiting(200, false)).toBe(false);
});

test("8.3 the wait for restarted members starts at the last message from the active leader", () => {
  const five = [a, b, c, d, makeBoot(4)] as const;
  const cluster = createServingCluster(five);
  cluster.pass(60_000);
  cluster.forget();
  const again = [makeBoot(2, 2), makeBoot(3, 2), makeBoot(4, 2)];
  const disks = five.slice(2).map(cluster.crash);
  for (const [at, one] of again.entries()) cluster.start(one, disks[at]);
  cluster.pass(39_000);
  expect(findEffects(cluster.effects(a), "cold-start")).not.toEqual([]);
  const votes = [b, ...again].flatMap((one) => findEffects(cluster.effects(one), "sign-vote"));
  expect(votes).toEqual([]);
});

test("8.3 an unresponsive leader is suspected even while too few members have finished recovering", () => {
  const recoveringReport = makeReport(2, { status: "recovering" });
  const silent = stepAll(idleSince(0), [
    receive(c, recoveringReport),
    tick(900),
    receive(a, recoveringReport),
  ]).replica;
  expect(countVotesAt(silent, 1_001)).toBe(1);
});

/** B has voted for C: first to its peers and, after a while, on the chain. */
function voted(): Replica {
  const suspecting = stepAll(following, [receive(c, makeReport(1)), tick(1_001)]).replica;
  const vote = makeVote(1, c, 1_700_000_120);
  return step(suspecting, { kind: "vote-signed", vote }).replica;
}

test("8.9 a member that hears from the leader again tells its peers that it withdraws its vote", () => {
  const { replica, effects } = stepAll(voted(), [receive(a, makeAppend(view)), tick(1_100)]);
  const withdrawal = { kind: "confidence", mandate: 1 };
  expect(findMessages(effects, "confidence", a)).toEqual([withdrawal]);
  expect(findMessages(effects, "confidence", c)).toEqual([withdrawal]);
  expect(replica.suspicion.votes.size).toBe(0);
  expect(findEffects(effects, "cast-vote")).toEqual([]);
});

test("8.9 a member also withdraws a vote that it cast on the chain", () => {
  const cast = stepAll(voted(), [tick(1_100), receive(c, makeReport(1)), tick(3_100)]);
  expect(findEffects(cast.effects, "cast-vote")).toHaveLength(1);
  const { effects } = stepAll(cast.replica, [receive(a, makeAppend(view)), tick(3_200)]);
  expect(findEffects(effects, "cast-vote")).toEqual([
    { kind: "cast-vote", mandate: 1, successor: c.member, noConfidence: false },
  ]);
});

test("8.9 a withdrawn vote no longer counts", () => {
  const deadline = 1_700_000_120;
  const other = registered(c, view, [a, b]);
  const heard = stepAll(other, [tick(2_001), receive(b, makeVote(1, c, deadline))]).replica;
  expect(heard.suspicion.votes.has(b.member)).toBe(true);
  const back = step(heard, receive(b, { kind: "confidence", mandate: mandate(1) })).replica;
  expect(back.suspicion.votes.has(b.member)).toBe(false);
  const own = step(back, { kind: "vote-signed", vote: makeVote(1, b, deadline) });
  expect(findEffects(own.effects, "submit-no-confidence")).toEqual([]);
});

test("8.12 time in which a member itself was paused does not count as silence of the leader", () => {
  const back = step(following, tick(5_000)).replica;
  expect(back.suspicion.sinceMs).toBeNull();
  // Only a quarter of a suspicion time counts of the gap.
  expect(countVotesAt(back, 5_750)).toBe(0);
  expect(countVotesAt(back, 5_751)).toBe(1);
});

test("8.12 a leader that was paused does not treat its members as silent", () => {
  const cluster = createServingCluster([a, b, c], { removeAfterMs: 3_000 });
  cluster.cut(b, c);
  cluster.take(a, tick(9_000));
  const effectKinds = cluster.effects(a).map(({ kind }) => kind);
  expect(findResignations(cluster.effects(a), a)).toEqual([]);
  expect(effectKinds).not.toContain("remove");
  const later = Array.from({ length: 30 }, (_, at) => tick(9_100 + 100 * at));
  cluster.take(a, ...later.flatMap((one) => [one, receive(b, makeReport(1))]));
  expect(findResignations(cluster.effects(a), a)).toHaveLength(1);
});

test("8.1 the logged reason for suspecting a new leader distinguishes a silent leader from one that responds but does not serve", () => {
  const causes = (replica: Replica) =>
    findEffects(stepAll(replica, [tick(1_501)]).effects, "note").map(
      ({ detail: { cause } }) => cause,
    );
  expect(causes(idleSince(500))).toEqual(["silent"]);
  const heard = stepAll(idleSince(500), [tick(1_400), receive(c, makeReport(2))]).replica;
  expect(causes(heard)).toEqual(["not-serving"]);
});
