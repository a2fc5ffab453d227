/** protocol.md, 2.6, 2.7, 5.8 and 10.9: the beginning of a log, and which replicas accept the log. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { emptyFrontier, extend } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import type { SnapshotChunk } from "../../../../node/src/consensus/message.ts";
import { hashBeginning } from "../../../../node/src/consensus/state/beginning.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { bootKey, hash, mandate, noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import {
  closedMembership,
  membershipAfter,
  noMembership,
} from "../../../../node/src/consensus/state/membership.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { sha256Tree } from "../../../../node/src/storage/digest.ts";
import { a, a2, b, b2, c, c2 } from "../boots.ts";
import {
  command,
  findEffects,
  findMessages,
  hashGenesis,
  lastPosition,
  makeAppend,
  makeEntries,
  makePrepare,
  makePromise,
  makeReport,
  makeRoster,
  makeView,
  observeView,
  receive,
  registered,
  restarted,
  sha256,
  stepAll,
  syncDisk,
  termStart,
  tick,
  withColdStart,
} from "../support.ts";

const roster = makeRoster([a, b, c]);
const view = makeView(roster, 1, a);
const genesis = hashGenesis(roster);
const madeUp = hash("bad0".repeat(16));

const log = makeEntries([
  [1, termStart(roster)],
  [1, command(1)],
]);
/** The log of a cluster that never existed. */
const other = makeEntries([
  [1, termStart(roster, { cold: true, beginning: madeUp })],
  [1, command(2)],
]);

test("2.6 a beginning is the hash of the previous beginning, its mandate, and its boots in slot order", () => {
  const parts = { former: genesis, mandate: mandate(258), roster };
  const keys = [a, b, c].map((one) => Buffer.from(one.bootKey, "hex"));
  const since = Buffer.from("0000000000000102", "hex");
  const bytes = Buffer.concat([Buffer.from(genesis, "hex"), since, ...keys]);
  const name = createHash("sha256").update(bytes).digest("hex");
  expect(hashBeginning(parts, sha256)).toBe(name);
  const others = [
    { ...parts, former: noHash },
    { ...parts, mandate: mandate(259) },
    { ...parts, roster: makeRoster([a, b, c2]) },
  ];
  for (const one of others) expect(hashBeginning(one, sha256)).not.toBe(name);
});

test("2.6 a log's beginning comes from its last cold-start entry, or else from its first term-start entry", () => {
  const cold = withColdStart(view, [a2, b2, c2], 3);
  const [, beginning = noHash] = cold.beginnings;
  // The second beginning had no result: the next term continues the log of the genesis.
  const bodies = [termStart(roster), termStart(roster, { beginning })];
  const continued = membershipAfter(
    noMembership,
    makeEntries(bodies.map((body, at) => [at + 1, body])),
  );
  expect(continued).toMatchObject({ beginning: genesis, newestBeginning: beginning });
  const coldBodies = [termStart(roster), termStart(cold.roster, { cold: true, beginning })];
  const membership = membershipAfter(
    noMembership,
    makeEntries(coldBodies.map((body, at) => [at + 1, body])),
  );
  expect(membership).toMatchObject({ beginning, newestBeginning: beginning });
});

test("2.7 the promise of a member whose log has an unknown beginning does not count, however up to date the log is", () => {
  const second = makeView(roster, 2, b);
  const leader = syncDisk(registered(b, second, [a, c])).replica;
  const logSummary = { last: lastPosition(other), beginning: madeUp, commitIndex: 2 };
  const one = step(leader, receive(c, makePromise(second, logSummary)));
  expect(one.replica.leadership?.stage).toBe("gathering");
  expect(findMessages(one.effects, "fetch")).toEqual([]);
  const two = step(one.replica, receive(a, makePromise(second, { last: lastPosition(log) })));
  expect(findMessages(two.effects, "fetch", a)).toHaveLength(1);
  expect(findMessages(two.effects, "fetch")).toHaveLength(1);
});

test("2.7 a new leader replaces its own log if the log has an unknown beginning", () => {
  const second = makeView(roster, 2, b);
  const leader = syncDisk(restarted(b2, { entries: other }, second, [a, c])).replica;
  const updated = stepAll(leader, [
    receive(a, makePromise(second, { last: lastPosition(log) })),
    receive(c, makePromise(second, { last: lastPosition(log) })),
    receive(c, { kind: "fetched", term: term(2), after: lastPosition([]), entries: log }),
    receive(a, { kind: "fetched", term: term(2), after: lastPosition([]), entries: log }),
  ]).replica;
  expect(updated.leadership?.stage).toBe("starting");
  expect(updated.log.sharedEntries.slice(0, 2)).toEqual(log);
});

/** B follows no leader yet. A sends it the entries of its log. */
const follower = registered(b, view, [a, c]);
const foreignAppend = makeAppend(view, { beginning: madeUp, entries: other, commitIndex: 2 });

test("5.8 a follower accepts no entries from a leader whose log has a beginning that the contract does not list", () => {
  const { replica, effects } = step(follower, receive(a, foreignAppend));
  const refusals = findMessages(effects, "refusal", a);
  expect(refusals).toMatchObject([{ term: 1, reason: "unknown-beginning" }]);
  expect(replica.log).toEqual(follower.log);
  expect(findEffects(effects, "persist")).toEqual([]);
});

test("5.8 a follower whose view of the contract is stale refreshes the view before it checks the leader's beginning", () => {
  const cold = withColdStart(view, [a2, b2, c2], 2);
  const beginning = cold.beginnings.at(-1) ?? noHash;
  const append = receive(a2, makeAppend(cold, { beginning, entries: log }));
  const behind = step(restarted(b2, {}, view, [a2]), append);
  expect(findEffects(behind.effects, "refresh-view")).toHaveLength(1);
  const shown = step(behind.replica, observeView(cold));
  expect(shown.replica.log.last).toEqual(lastPosition(log));
});

const createChunk = (entries: typeof log): SnapshotChunk => {
  const membership = closedMembership(membershipAfter(noMembership, entries));
  const hashes = entries.map((entry) => entry.hash);
  const tree = extend(emptyFrontier, hashes, sha256Tree);
  const of = {
    kind: "snapshot-chunk",
    term: term(1),
    mandate: mandate(1),
    rosterHash: roster.hash,
  } as const;
  return {
    ...of,
    at: lastPosition(entries),
    membership,
    tree,
    offset: 0,
    totalBytes: 1,
    bytes: Uint8Array.of(7),
  };
};

test("5.8 a follower accepts no snapshot of a log with an unknown beginning", () => {
  const refused = step(follower, receive(a, createChunk(other)));
  expect(findMessages(refused.effects, "refusal", a)).toMatchObject([
    { reason: "unknown-beginning" },
  ]);
  expect(refused.replica.snapshot).toBeNull();
  expect(step(follower, receive(a, createChunk(log))).replica.snapshot?.at).toEqual(
    lastPosition(log),
  );
});

/** B trusted its host, and committed the entries that it received. Now its view shows the real contract. */
function misled(snapshot: boolean): Replica {
  const lie: ContractView = { ...view, beginnings: [madeUp] };
  const updated = step(registered(b, lie, [a, c]), receive(a, foreignAppend)).replica;
  expect(updated.commitIndex).toBe(2);
  const captured = { kind: "state-captured", index: 2, state: Uint8Array.of(2) } as const;
  return stepAll(updated, [...(snapshot ? [captured] : []), observeView(view)]).replica;
}

test.each([
  { holds: "entries alone", snapshot: false, reason: "misled" },
  { holds: "a snapshot", snapshot: true, reason: "invariant" },
])(
  "5.8 a replica that committed entries in a forged cluster halts with the reason $reason if it has $holds",
  (of) => {
    const { effects } = step(misled(of.snapshot), receive(a, makeAppend(view, { entries: log })));
    const [halt] = findEffects(effects, "halt");
    expect(halt).toMatchObject({ reason: of.reason });
    expect(halt?.detail).toContain(madeUp);
  },
);

const cold = withColdStart(view, [a2, b2, c2], 2);
const others = (of = cold, entries = log) => {
  const logSummary = { status: "recovering", last: lastPosition(entries) } as const;
  return [receive(b2, makePromise(of, logSummary)), receive(c2, makePromise(of, logSummary))];
};

test("10.9 a cold start begins once the chain has confirmed it", () => {
  const early = { ...cold, confirmed: false };
  const leader = syncDisk(restarted(a2, { entries: log }, early, [b2, c2])).replica;
  const gathered = stepAll(leader, [
    ...others(),
    ...[b2, c2].map((one) =>
      receive(one, makeReport(2, { status: "recovering", last: lastPosition(log) })),
    ),
    tick(5_000),
  ]);
  expect(gathered.replica.leadership?.stage).toBe("gathering");
  expect(findEffects(gathered.effects, "cold-start")).toEqual([]);
  expect(step(gathered.replica, observeView(cold)).replica.leadership?.stage).toBe("starting");
});

test("10.9 a member promises in a cold start only once it has itself seen the cold start confirmed on the chain", () => {
  const early = { ...cold, confirmed: false };
  const member = restarted(b2, { entries: log }, early, [a2, c2]);
  const result = step(member, receive(a2, makePrepare(cold)));
  // The leader's view shows the cold start as confirmed. This member's does not yet: the chain may still revert it.
  expect(result).toEqual({ replica: member, effects: [] });
  const confirmed = stepAll(result.replica, [observeView(cold), receive(a2, makePrepare(cold))]);
  expect(findMessages(confirmed.effects, "promise")).toHaveLength(1);
});

test("10.9 a member does not promise in a genesis that may still be reverted", () => {
  const member = registered(b, { ...view, confirmed: false }, [a, c]);
  const result = step(member, receive(a, makePrepare(view)));
  expect(findMessages(result.effects, "promise")).toEqual([]);
  const confirmed = stepAll(result.replica, [observeView(view), receive(a, makePrepare(view))]);
  expect(findMessages(confirmed.effects, "promise")).toHaveLength(1);
});

test("10.9 a cold start continues only with a log of the beginning that it was requested for, or else is requested again", () => {
  const empty = withColdStart({ ...view, beginnings: [] }, [a2, b2, c2], 2);
  const shown = { ...empty, beginnings: [genesis, ...empty.beginnings] };
  const leader = syncDisk(restarted(a2, { entries: log }, shown, [b2, c2])).replica;
  const gathered = stepAll(leader, others(shown)).replica;
  expect(gathered.leadership?.stage).toBe("gathering");
  const result = stepAll(gathered, [
    ...[b2, c2].map((one) =>
      receive(one, makeReport(2, { status: "recovering", last: lastPosition(log) })),
    ),
    tick(2_000),
  ]);
  expect(findEffects(result.effects, "cold-start")).toEqual([
    {
      kind: "cold-start",
      mandate: 2,
      former: genesis,
      bootKeys: [a2, b2, c2].map((one) => bootKey(one.bootKey)),
    },
  ]);
});
