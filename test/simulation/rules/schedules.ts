/** Schedules for rules that neither seeds nor other schedules need. */

import assert from "node:assert/strict";
import { noHash } from "../../../node/src/consensus/state/ids.ts";
import { asCandidate, asLeader } from "../../../node/src/consensus/state/replica.ts";
import { Violation } from "../oracle/violation.ts";
import type { Schedule, Stage } from "../stage.ts";
import { blankDisk, copyDisk } from "../world/disk.ts";
import { endProcess } from "../world/machines.ts";
import { depart } from "../world/operators.ts";
import { leaderSchedules } from "./leaderSchedules.ts";

const [a, b, c, d, e] = [0, 1, 2, 3, 4];

/** C leads by the promises of C, D and E. B never promised, but the entries that it holds from C count. */
const appendBinds: Schedule = (set) => {
  const stage = set(5);
  assert.equal(stage.increment(a, 1), 1);
  const heal = stage.part([b], [c]);
  stage.part([b], [d, e]);
  stage.part([a], [c, d, e]);
  getEndpoint(stage, a).away = true;
  stage.elect(c);
  stage.untilActive(stage.process(c));
  assert.equal(stage.increment(a, 100), undefined);
  heal();
  const follower = stage.process(b);
  const { mandate } = stage.world.chain.head();
  stage.until("B holds what C committed", () => {
    const { commitIndex, following } = follower.replica();
    return following?.mandate === mandate && commitIndex >= stage.process(c).replica().commitIndex;
  });
  stage.run(20);
  showNow(stage, a);
  stage.world.network.heal();
  stage.untilWell();
  stage.expectValue(1, [a, b, c, d, e]);
};

/** A does not know yet that B leads, and must not answer reads from its own state. */
const staleLeaderReads: Schedule = (set) => {
  const stage = set(3);
  assert.equal(stage.increment(a, 1), 1);
  stage.part([a], [b, c]);
  getEndpoint(stage, a).away = true;
  stage.elect(b);
  stage.untilActive(stage.process(b));
  assert.equal(stage.increment(b, 10), 11);
  const seen = stage.read(a);
  if (seen !== undefined && seen !== 11) {
    throw new Violation(
      "client histories are linearizable",
      `A reads ${seen} where 11 was written`,
    );
  }
  showNow(stage, a);
  stage.world.network.heal();
  stage.untilWell();
  stage.expectValue(11, [a, b, c]);
};

/** B still follows A and confirms it, but they are only two of five. C leads the others. */
const staleFollowerReads: Schedule = (set) => {
  const stage = set(5);
  assert.equal(stage.increment(a, 1), 1);
  stage.part([a, b], [c, d, e]);
  for (const site of [a, b]) getEndpoint(stage, site).away = true;
  stage.elect(c);
  stage.untilActive(stage.process(c));
  assert.equal(stage.increment(c, 10), 11);
  const seen = stage.read(b);
  if (seen !== undefined && seen !== 11) {
    throw new Violation(
      "client histories are linearizable",
      `B reads ${seen} where 11 was written`,
    );
  }
  for (const site of [a, b]) showNow(stage, site);
  stage.world.network.heal();
  stage.untilWell();
  stage.expectValue(11, [a, b, c, d, e]);
};

/**
 * Only the disks of B and C have what these committed in mandate 2. Both restart, and their endpoints show them
 * mandate 1. A, which still leads it, sends them its own entries.
 */
const endpointsOfThePast: Schedule = (set) => {
  const stage = set(3);
  const { chain } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  const heal = stage.part([a], [b, c]);
  getEndpoint(stage, a).away = true;
  const { mandate } = chain.head();
  stage.elect(b);
  stage.untilActive(stage.process(b));
  assert.equal(stage.increment(b, 10), 11);

  chain.halt(true);
  for (const site of [b, c]) showMandate(stage, site, mandate);
  const disks = [b, c].map((site) => [site, stage.crash(site)] as const);
  assert.equal(stage.increment(a, 1_000), undefined);
  heal();
  for (const [site, disk] of disks) stage.start(site, disk);
  stage.run(50);
  assert.equal(stage.process(a).replica().leadership?.mandate, mandate);
  chain.halt(false);
  for (const site of [a, b, c]) showNow(stage, site);
  stage.untilWell();
  stage.expectValue(11, [a, b, c]);
};

/**
 * B2 does not know what B1 and C committed in mandate 2. A was paused meanwhile and still leads mandate 1; its log
 * has the rejoin of B2, but uncommitted. A must not lead mandate 3 with the promise of B2.
 */
const forgetfulMemberOfAnEarlierTerm: Schedule = (set) => {
  const stage = set(3);
  const { chain } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  const { mandate } = chain.head();
  stage.process(a).pause();
  stage.part([c], [a]);
  getEndpoint(stage, a).away = true;
  stage.elect(c);
  stage.untilActive(stage.process(c));
  assert.equal(stage.increment(c, 10), 11);

  chain.halt(true);
  showMandate(stage, b, mandate);
  stage.crash(b);
  stage.part([c], [b]);
  const restarted = stage.start(b, blankDisk());
  stage.until("B2 has seen the contract", () => restarted.replica().view !== null);
  stage.process(a).resume();
  const isLogged = () => stage.process(a).replica().membership.named.has(restarted.boot.bootKey);
  stage.until("the rejoin of B2 is in the log of A", isLogged);
  chain.halt(false);
  for (const site of [a, b]) showNow(stage, site);
  stage.elect(a);
  stage.run(50);
  stage.world.network.heal();
  stage.untilWell();
  stage.expectValue(11, [a, b, c]);
};

/** A1 has been promised its term, but does not know it yet. Then A2, from an old disk, asks for the same term. */
const cloneOfLeader: Schedule = (set) => {
  const stage = set(3);
  assert.equal(stage.increment(a, 1), 1);
  stage.elect(b);
  stage.untilActive(stage.process(b));
  const old = copyDisk(stage.process(a).disk);
  stage.elect(a);
  const { mandate } = stage.world.chain.head();
  const first = stage.process(a);
  stage.until("A1 asks for promises", () => first.replica().leadership?.mandate === mandate);
  first.pause();
  const { bootKey } = first.boot;
  const hasPromised = (site: number) =>
    stage.process(site).replica().promised?.leaderBootKey === bootKey;
  stage.until("B and C promise", () => hasPromised(b) && hasPromised(c));
  const second = stage.start(a, old);
  stage.run(20);
  first.resume();
  stage.run(20);
  endProcess(stage.world, second);
  stage.run(50);
  stage.untilWell();
  stage.expectValue(1, [a, b, c]);
};

/**
 * Old copies of A and B run one after the other, and report their logs to a cold start that names other boots. Those
 * are paused, and the chain has stopped.
 */
const oldCopiesInColdStart: Schedule = (set) => {
  const stage = set(3);
  const { chain } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  const known = stage.process(a).replica().commitIndex;
  stage.until("C holds it too", () => stage.process(c).replica().log.last.index >= known);
  const old = [a, b].map((site) => copyDisk(stage.process(site).disk));
  const heal = stage.part([c], [a, b]);
  assert.equal(stage.increment(a, 5), 6);
  const disks = [a, b, c].map((site) => stage.crash(site));
  heal();
  stage.elect(c);
  const restarted = disks.map((disk, site) => stage.start(site, disk));
  stage.until("a cold start", () => chain.head().coldMandate > 0);
  chain.halt(true);
  const named = restarted.slice(0, 2);
  for (const one of named) one.pause();
  old.forEach((disk, site) => {
    const stray = stage.start(site, disk);
    stage.run(20);
    endProcess(stage.world, stray);
  });
  for (const one of named) one.resume();
  stage.run(20);
  chain.halt(false);
  stage.untilWell();
  stage.expectValue(6, [a, b, c]);
};

/** Only A2 holds what was committed. B1, which was replaced, and C offer it shorter logs. */
const shorterLogsOffered: Schedule = (set) => {
  const stage = set(3);
  const stale = stage.process(b);
  stale.pause();
  const rejoined = stage.clone(b);
  stage.until("B2 is normal", () => rejoined.replica().status === "normal");
  const heal = stage.part([c], [a, b]);
  assert.equal(stage.increment(a, 5), 5);
  const disk = stage.crash(a);
  endProcess(stage.world, rejoined);
  heal();
  const restarted = stage.start(a, disk);
  stale.resume();
  stage.elect(b);
  stage.elect(a);
  const { mandate } = stage.world.chain.head();
  stage.until("A2 has the promises of B1 and C1", () => {
    const candidacy = asCandidate(restarted.replica());
    return candidacy?.mandate === mandate && candidacy.promises.size === 2;
  });
  stage.run(5);
  endProcess(stage.world, stale);
  stage.start(b, blankDisk());
  stage.untilWell();
  stage.expectValue(5, [a, b, c]);
};

/** B asks to leave while C is unreachable. Without B, A and C could do nothing until C is back. */
const departureWhileOneIsUnreachable: Schedule = (set) => {
  const stage = set(3);
  const { world } = stage;
  const heal = stage.part([c], [a, b]);
  const host = world.hosts[b] ?? assert.fail("there is no site of B");
  depart(world, host, { staysUp: false, by: "operator" });
  stage.run(100);
  if (stage.increment(a, 1) !== 1) {
    throw new Violation("the cluster serves again", "A and B do not, though both are there");
  }
  heal();
  stage.untilWell();
  stage.expectValue(1, [a, c]);
};

/** B2 has promised the cold start that names it. Its host then routes the leader to B1, which cannot vouch for it. */
const unnamedBootAcks: Schedule = (set) => {
  const stage = set(3);
  const { world } = stage;
  const older = stage.process(b);
  older.pause();
  const named = stage.clone(b);
  const leader = stage.start(a, stage.crash(a));
  stage.until("a cold start", () => world.chain.head().coldMandate > 0);
  const { bootKey } = leader.boot;
  const isBound = () => {
    const { leadership } = leader.replica();
    const { promised } = named.replica();
    return leadership?.cold && promised?.leaderBootKey === bootKey;
  };
  stage.until("B2 promises it", () => isBound() === true);
  named.pause();
  const host = world.hosts[b] ?? assert.fail("there is no site of B");
  stage.until("A has all promises", () => leader.replica().leadership?.stage === "starting");
  older.resume();
  host.hearers = { ofCandidates: older, ofOthers: older };
  stage.run(15);
  host.hearers = null;
  endProcess(world, older);
  named.resume();
  stage.untilWell();
  assert.equal(stage.increment(b, 1), 1);
};

/** B1 learns that it was replaced, after its successor has gone. It has to end, so that another boot can rejoin. */
const replacedBootLivesOn: Schedule = (set) => {
  const stage = set(3);
  const { world } = stage;
  const older = stage.process(b);
  older.pause();
  const newer = stage.clone(b);
  stage.until("B2 is normal", () => newer.replica().status === "normal");
  endProcess(world, newer);
  older.resume();
  stage.run(100);
  stage.part([c], [a, b]);
  if (stage.increment(a, 1) === 1) return;
  throw new Violation("a majority serves without the others", "B does not count again");
};

/** A holds the uncommitted rejoin of B2 when B's host routes it to B1 again. B1 cannot vouch for it. */
const formerBootAcks: Schedule = (set) => {
  const stage = set(3);
  const { world } = stage;
  const heal = stage.part([c], [a, b]);
  const older = stage.process(b);
  const newer = stage.clone(b);
  const { bootKey } = newer.boot;
  const isNamed = () => stage.process(a).replica().membership.named.has(bootKey);
  stage.until("A holds the rejoin of B2", isNamed);
  const host = world.hosts[b] ?? assert.fail("there is no site of B");
  host.hearers = { ofCandidates: older, ofOthers: older };
  stage.run(15);
  host.hearers = null;
  endProcess(world, older);
  heal();
  stage.untilWell();
  assert.equal(stage.increment(b, 1), 1);
};

/**
 * A has asked who still follows it, and the responses are late. Meanwhile B leads, and writes. These responses must not
 * confirm a read that reaches A now.
 */
const readDuringRound: Schedule = (set) => {
  const stage = set(3);
  const { network, queue } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  const leader = stage.process(a);
  const late = [b, c].map((site) => network.cut(site, a));
  leader.input({ kind: "read", tickets: [leader.calls.open(() => undefined)] });
  const { round } = asLeader(leader.replica()) ?? assert.fail("A does not lead");
  stage.run(1);
  getEndpoint(stage, a).away = true;
  stage.elect(b);
  stage.untilActive(stage.process(b));
  assert.equal(stage.increment(b, 10), 11);

  const { last } = leader.replica().log;
  const { term } = leader.replica().leadership ?? assert.fail("A does not lead any more");
  const ack = { kind: "ack", term, status: "normal", round } as const;
  const held = { matchIndex: last.index, matchHash: last.hash };
  const { boot } = stage.process(c);
  queue.after(stage.heartbeatMs, () =>
    leader.input({ kind: "received", from: boot, message: { ...ack, ...held } }),
  );
  const seen = stage.read(a);
  if (seen !== undefined && seen !== 11) {
    throw new Violation(
      "client histories are linearizable",
      `A reads ${seen} where 11 was written`,
    );
  }
  for (const heal of late) heal();
  showNow(stage, a);
  stage.untilWell();
  stage.expectValue(11, [a, b, c]);
};

function getEndpoint({ world }: Stage, site: number) {
  return world.chain.endpoints[site] ?? assert.fail(`there is no site ${site}`);
}

/** Makes the site's endpoint lag until it shows that mandate. The chain must have stopped. */
function showMandate(stage: Stage, site: number, mandate: number): void {
  const { chain } = stage.world;
  const asker = { boot: stage.process(site).boot, beginning: noHash };
  const isAhead = () => (chain.read(site, asker)?.mandate ?? 0) > mandate;
  while (isAhead()) getEndpoint(stage, site).lagBlocks += 1;
}

function showNow(stage: Stage, site: number): void {
  Object.assign(getEndpoint(stage, site), { away: false, lagBlocks: 0 });
}

export const ruleSchedules: Readonly<Record<string, Schedule>> = {
  ...leaderSchedules,
  "a restarted leader is offered shorter logs": shorterLogsOffered,
  "a leader and its clone ask for promises in one term": cloneOfLeader,
  "a member that never promised follows, and its former leader goes on": appendBinds,
  "a leader that was replaced is asked for a read": staleLeaderReads,
  "a follower of a replaced leader is asked for a read": staleFollowerReads,
  "restarted members are shown the term before": endpointsOfThePast,
  "a member that forgot a term is asked for a promise by the leader before":
    forgetfulMemberOfAnEarlierTerm,
  "a boot is led to its leader again while its successor rejoins": formerBootAcks,
  "a leader that begins a cold start is led to a boot that it does not name": unnamedBootAcks,
  "a boot that was replaced is the only one left": replacedBootLivesOn,
  "a read comes while the answers to another are late": readDuringRound,
  "a member asks to leave while another is away": departureWhileOneIsUnreachable,
  "old copies offer themselves while the boots that were named are paused": oldCopiesInColdStart,
};
