/** protocol.md, 17.2 to 17.4: overtaken logs and void cold starts. */
import { expect, test } from "vitest";
import { isOvertaken } from "../../../../node/src/consensus/checkpoints/anchoredLog.ts";
import { listObstacles } from "../../../../node/src/consensus/leadership/obstacles.ts";
import { recordRequest } from "../../../../node/src/consensus/leadership/voidColdStarts.ts";
import { hashBeginning, nameOfLog } from "../../../../node/src/consensus/state/beginning.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import {
  type Digest,
  type Hash,
  mandate,
  noBoot,
  suspendedBoot,
  suspendingBoot,
  term,
} from "../../../../node/src/consensus/state/ids.ts";
import { asCandidate, type PersistedState } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, a3, b, b2, b3, c, c2, c3 } from "../boots.ts";
import {
  command,
  emptyDisk,
  findEffects,
  findMessages,
  lastPosition,
  makeAppend,
  makePrepare,
  makeReport,
  makeRoster,
  observeView,
  receive,
  restarted,
  sha256,
  stepAll,
  termStart,
  tick,
  withColdStart,
} from "../support.ts";
import { createCluster, createServingCluster } from "./cluster.ts";
import {
  addCheckpoint,
  cold,
  coldBeginning,
  coldTermStart,
  createFollower,
  extendLog,
  genesis,
  log,
  makeAnchor,
  makeSnapshot,
  ordinaryTermStart,
  view,
} from "./forkedLogs.ts";

/** A second cold start, which like the first follows the genesis. */
const secondFields = { former: genesis, mandate: mandate(3), roster: makeRoster([a3, b3, c3]) };
const secondBeginning = hashBeginning(secondFields, sha256);
const second: ContractView = {
  ...cold,
  mandate: secondFields.mandate,
  coldMandate: secondFields.mandate,
  roster: secondFields.roster,
  beginnings: [...cold.beginnings, secondBeginning],
};
const pairedName = nameOfLog(coldBeginning, genesis, sha256);

function startNamedBoots(shown: ContractView, disk: Partial<PersistedState>) {
  const cluster = createCluster([]);
  const named = [a2, b, c2, a3, b3, c3].filter((one) =>
    shown.roster.members.some(({ bootKey }) => bootKey === one.bootKey),
  );
  for (const one of named) cluster.start(one, { ...emptyDisk, ...disk });
  cluster.show(shown);
  cluster.pass(500);
  return cluster;
}

test.each([
  { by: "the first log, before any cold start", name: genesis, expected: [false, false, false] },
  { by: "the first cold start's log", name: coldBeginning, expected: [true, false, false] },
  { by: "the first log, after one cold start", name: pairedName, expected: [false, true, false] },
  { by: "the second cold start's log", name: secondBeginning, expected: [true, true, false] },
])("17.2 an anchor of $by overtakes the other logs that had begun", ({ name, expected }) => {
  const replica = restarted(b3, {}, { ...second, anchor: makeAnchor(name) });
  expect(second.beginnings.map((one) => isOvertaken(replica, one))).toEqual(expected);
});

test("17.2 on a contract before revision 4, an anchor overtakes only logs that began before its own", () => {
  const anchor = makeAnchor(nameOfLog(secondBeginning, coldBeginning, sha256));
  const replica = restarted(b3, {}, { ...second, anchor, acceptsTwoLogs: true });
  expect(second.beginnings.map((one) => isOvertaken(replica, one))).toEqual([true, false, false]);
});

test("17.2 under a contract of version 1, a log that anchors under a later beginning does not overtake itself", () => {
  const shown = { ...cold, anchor: makeAnchor(coldBeginning) };
  expect(isOvertaken(restarted(b3, {}, shown, [], { contractVersion: 1 }), genesis)).toBe(false);
});

test("17.2 an anchor's name is looked up only once", () => {
  let lookups = 0;
  const digest: Digest = (previous, bytes) => {
    const result = sha256(previous, bytes);
    if (result === pairedName) lookups += 1;
    return result;
  };
  const shown = { ...second, anchor: makeAnchor(pairedName) };
  stepAll(restarted(b3, {}, shown, [], { digest }), [observeView(shown), tick(100)]);
  expect(lookups).toBe(1);
});

test.each([
  { name: genesis, expected: { stage: "active" } },
  { name: coldBeginning, expected: { stage: "gathering", rollback: { anchorIndex: 2 } } },
])(
  "17.2 a cold start judges a snapshot past the anchor by its name: $expected.stage",
  ({ name, expected }) => {
    const cluster = startNamedBoots(
      { ...second, anchor: makeAnchor(name) },
      { snapshot: makeSnapshot(log) },
    );
    expect(cluster.replica(a3).leadership).toMatchObject(expected);
  },
);

test("17.2 a member refuses a cold start behind an overtaken log, although the leader has accepted it", () => {
  const start = termStart(second.roster, { cold: true, beginning: secondBeginning });
  const entries = extendLog(log, [3, start]).slice(-1);
  const append = makeAppend(second, {
    beginning: secondBeginning,
    previous: lastPosition(log),
    entries,
    active: false,
  });
  const ackCounts = [genesis, coldBeginning].map((name) => {
    const member = restarted(
      b3,
      { snapshot: makeSnapshot(log) },
      { ...second, anchor: makeAnchor(name) },
    );
    return findMessages(step(member, receive(a3, append)).effects, "ack").length;
  });
  expect(ackCounts).toEqual([1, 0]);
});

test("17.2 a leader stops when its log is overtaken, and takes no further term", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.show(cold);
  cluster.pass(500);
  expect(cluster.replica(a).leadership).toMatchObject({ stage: "active", mandate: 2 });
  cluster.show({ ...cold, anchor: makeAnchor(coldBeginning) });
  cluster.pass(500);
  expect(cluster.replica(a).leadership).toMatchObject({
    stage: "gathering",
    rollback: { anchorIndex: 2 },
  });
});

/** A continues the first log with B, in a term that names this beginning. */
function passOver(shown: ContractView, beginning = coldBeginning) {
  const entries = extendLog(log, [2, { ...ordinaryTermStart, beginning }]);
  const append = makeAppend(shown, { term: term(2), entries, active: false });
  return { entries, ...stepAll(createFollower(), [observeView(shown), receive(a, append)]) };
}

/** A then commits a checkpoint. */
function continueFirstLog(shown: ContractView) {
  const started = passOver(shown);
  const entries = addCheckpoint(started.entries, coldBeginning);
  return step(
    started.replica,
    receive(a, makeAppend(cold, { entries, commitIndex: entries.length })),
  );
}

test("17.2 a member signs no checkpoint of an overtaken log", () => {
  const listSigned = (shown: ContractView) =>
    findEffects(continueFirstLog(shown).effects, "sign-checkpoint");
  expect(listSigned(cold)).toMatchObject([{ checkpoint: { beginning: pairedName } }]);
  expect(listSigned({ ...cold, anchor: makeAnchor(coldBeginning) })).toEqual([]);
});

test("17.3 a boot that has helped to pass a cold start over refuses it, whatever a later term-start names", () => {
  const passed = passOver(cold);
  const entries = extendLog(passed.entries, [3, { ...ordinaryTermStart, beginning: genesis }]);
  const { replica } = step(
    passed.replica,
    receive(a, makeAppend(cold, { term: term(3), entries })),
  );
  const prepare = makePrepare(cold, { term: term(4) });
  expect(findMessages(step(replica, receive(a2, prepare)).effects, "promise")).toEqual([]);
  expect(findMessages(step(replica, receive(a, prepare)).effects, "promise")).toHaveLength(1);
});

test("17.3 a boot acknowledges no term-start that names a cold start which it has not read", () => {
  const ackCounts = [cold, view].map(
    (shown) => findMessages(passOver(shown).effects, "ack").length,
  );
  expect(ackCounts).toEqual([1, 0]);
});

test("17.3 a term-start makes void the cold starts up to the one that it names", () => {
  const promiseCounts = [genesis, secondBeginning].map((named) => {
    const inputs = [observeView(cold), receive(a2, makePrepare(cold, { term: term(3) }))];
    return findMessages(stepAll(passOver(second, named).replica, inputs).effects, "promise").length;
  });
  expect(promiseCounts).toEqual([1, 0]);
});

test("17.3 a cold start is void for the leader that passes it over", () => {
  const cluster = createServingCluster([a, b, c]);
  cluster.show(cold);
  cluster.pass(300);
  expect(cluster.replica(a).voidBeginnings).toContain(coldBeginning);
});

test("17.4 a boot that a leader of the past has led out of a cold start's log refuses that cold start", () => {
  const holder = restarted(b, { entries: extendLog(log, [2, coldTermStart]) }, view);
  const entries = extendLog(log, [3, termStart(view.roster)]);
  const { effects } = stepAll(holder, [
    receive(a, makeAppend(view, { term: term(3), entries })),
    observeView(cold),
    receive(a2, makePrepare(cold, { term: term(4) })),
  ]);
  expect(findMessages(effects, "refusal")).toMatchObject([{ reason: "unknown-beginning" }]);
});

test("17.4 a leader does not repeat its cold term-start behind another log", () => {
  const cluster = createCluster([]);
  const own = extendLog(log, [2, coldTermStart]);
  const greater = extendLog(log, [3, termStart(view.roster)]);
  for (const one of [a2, b, c2])
    cluster.start(one, { ...emptyDisk, entries: one === a2 ? own : greater });
  cluster.show(cold);
  cluster.pass(2_500);
  expect(cluster.replica(a2).log.last).toEqual(lastPosition(own));
  expect(findEffects(cluster.effects(a2), "cold-start").at(-1)).toMatchObject({ former: genesis });
});

test.each([
  { which: "the former log", entries: extendLog(log, [2, ordinaryTermStart]), former: genesis },
  {
    which: "its own log",
    entries: extendLog(log, [2, coldTermStart], [2, command(3)]),
    former: coldBeginning,
  },
])(
  "17.4 a cold start after which $which has gone on is replaced by another",
  ({ entries, former }) => {
    const cluster = startNamedBoots(cold, { entries });
    cluster.pass(2_000);
    expect(cluster.replica(a2).log.last).toEqual(lastPosition(entries));
    const bootKeys = [a2, b, c2].map(({ bootKey }) => bootKey);
    expect(findEffects(cluster.effects(a2), "cold-start")[0]).toMatchObject({ bootKeys, former });
  },
);

test("17.4 a cold start that has only appended its term-start is repeated", () => {
  const cluster = startNamedBoots(cold, { entries: extendLog(log, [2, coldTermStart]) });
  expect(cluster.replica(a2).leadership).toMatchObject({ stage: "active", cold: true });
});

test("17.2 a member with the anchored log takes no entries of an overtaken one", () => {
  const append = makeAppend(cold, {
    beginning: coldBeginning,
    entries: extendLog(log.slice(0, 1), [2, coldTermStart]),
  });
  const findLastIndex = (name: Hash) =>
    stepAll(createFollower(), [
      observeView({ ...cold, anchor: makeAnchor(name) }),
      receive(a2, append),
    ]).replica.log.last.index;
  expect([genesis, pairedName].map(findLastIndex)).toEqual([2, 3]);
});

test("10.9 promises for one cold start do not serve for an earlier one of the same boots", () => {
  const again = withColdStart(view, cold.roster, 3);
  const cluster = startNamedBoots({ ...again, confirmed: false }, { entries: log });
  cluster.show(again, b, c2);
  cluster.show({ ...cold, mandate: again.mandate }, a2);
  cluster.pass(500);
  expect(asCandidate(cluster.replica(a2))?.promises.size).toBe(2);
  expect(cluster.replica(b).log.last).toEqual(lastPosition(log));
});

test.each([
  { hasGoneOn: false, stage: "active" },
  { hasGoneOn: true, stage: "gathering" },
])(
  "17.4 a cold start without a suspended member is void after a further term: $hasGoneOn",
  ({ hasGoneOn, stage }) => {
    const suspended = extendLog(
      log,
      [1, { kind: "rejoin", member: c.member, bootKey: suspendingBoot }],
      [1, { kind: "rejoin", member: c.member, bootKey: suspendedBoot }],
    );
    const cluster = createCluster([]);
    for (const one of [a2, b2]) cluster.start(one, { ...emptyDisk, entries: suspended });
    cluster.show(view);
    cluster.pass(1_000);
    expect(findEffects(cluster.effects(a2), "cold-start")).toHaveLength(1);
    const entries = extendLog(suspended, [5, termStart(view.roster)]);
    if (hasGoneOn)
      cluster.take(b2, receive(a, makeAppend(view, { term: term(5), entries, active: false })));
    cluster.pass(2_500);
    cluster.show(withColdStart(view, [a2, b2, { member: c.member, bootKey: noBoot }], 2));
    cluster.pass(1_000);
    expect(cluster.replica(a2).leadership?.stage).toBe(stage);
  },
);

test("17.3 a void cold start gets no promise in a view that has its mandate only from a peer", () => {
  const borrowed = { ...view, roster: cold.roster, mandate: cold.mandate, confirmed: false };
  const inputs = [observeView(borrowed), receive(a2, makePrepare(cold, { term: term(3) }))];
  const promiseCounts = [createFollower(), continueFirstLog(cold).replica].map(
    (replica) => findMessages(stepAll(replica, inputs).effects, "promise").length,
  );
  expect(promiseCounts).toEqual([1, 0]);
});

test("17.3 a member that catches up either signs the former log or promises for the cold start", () => {
  const entries = addCheckpoint(extendLog(log, [2, ordinaryTermStart]), coldBeginning);
  const append = receive(a, makeAppend(cold, { entries, commitIndex: entries.length }));
  const prepare = receive(a2, makePrepare(cold, { term: term(3) }));
  const { replica } = stepAll(createFollower(), [
    observeView({ ...cold, confirmed: false }),
    append,
    observeView(cold),
  ]);
  const signed = step(replica, tick(100));
  expect(findEffects(signed.effects, "sign-checkpoint")).toHaveLength(1);
  expect(findMessages(step(signed.replica, prepare).effects, "promise")).toEqual([]);
  const promised = step(replica, prepare);
  expect(findMessages(promised.effects, "promise")).toHaveLength(1);
  expect(findEffects(step(promised.replica, tick(100)).effects, "sign-checkpoint")).toEqual([]);
});

test("17.3 a member that has not read the cold start in its leader's term-start reports that it needs the chain", () => {
  const borrowed = { ...view, mandate: mandate(2), confirmed: false };
  const { replica } = stepAll(createFollower(), [
    observeView(borrowed),
    receive(a, makePrepare(borrowed)),
  ]);
  const append = makeAppend(borrowed, {
    entries: extendLog(log, [2, ordinaryTermStart]),
    active: false,
  });
  const obstacle = { kind: "chain", step: "cold-start" };
  expect(listObstacles(replica, borrowed)).not.toContainEqual(obstacle);
  expect(listObstacles(step(replica, receive(a, append)).replica, borrowed)).toContainEqual(
    obstacle,
  );
});

test("17.4 a request remembers no term of a log in which the omitted member counts", () => {
  const report = (lastTerm: number) =>
    makeReport(1, { beginning: genesis, last: { ...lastPosition(log), term: term(lastTerm) } });
  const { replica } = stepAll(restarted(a2, {}, view, [b, b2]), [
    receive(b, report(5)),
    receive(b2, { ...report(3), suspended: [c.member] }),
  ]);
  const bootKeys = [a2.bootKey, b2.bootKey, noBoot];
  const request = { kind: "cold-start", mandate: view.mandate, former: genesis, bootKeys } as const;
  expect([...recordRequest(replica, view, request).requestedColdStarts.values()]).toEqual([3]);
});
