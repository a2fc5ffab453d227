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
  appendOf,
  chain,
  coldAfter,
  command,
  genesisOf,
  hear,
  lastOf,
  messagesOf,
  ofKind,
  prepareOf,
  promiseOf,
  registered,
  reportOf,
  restarted,
  rosterOfBoots,
  see,
  sha256,
  synced,
  takeAll,
  termStart,
  tick,
  viewOf,
} from "../support.ts";

const roster = rosterOfBoots([a, b, c]);
const view = viewOf(roster, 1, a);
const genesis = genesisOf(roster);
const madeUp = hash("bad0".repeat(16));

const log = chain([
  [1, termStart(roster)],
  [1, command(1)],
]);
/** The log of a cluster that never existed. */
const other = chain([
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
    { ...parts, roster: rosterOfBoots([a, b, c2]) },
  ];
  for (const one of others) expect(hashBeginning(one, sha256)).not.toBe(name);
});

test("2.6 a log's beginning is that of its last cold term-start, or else of its first term-start", () => {
  const cold = coldAfter(view, [a2, b2, c2], 3);
  const [, beginning = noHash] = cold.beginnings;
  // The second beginning came to nothing: the next term continues the log of the genesis.
  const bodies = [termStart(roster), termStart(roster, { beginning })];
  const went = membershipAfter(noMembership, chain(bodies.map((body, at) => [at + 1, body])));
  expect(went).toMatchObject({ beginning: genesis, newestBeginning: beginning });
  const began = [termStart(roster), termStart(cold.roster, { cold: true, beginning })];
  const membership = membershipAfter(noMembership, chain(began.map((body, at) => [at + 1, body])));
  expect(membership).toMatchObject({ beginning, newestBeginning: beginning });
});

test("2.7 a promise whose log has an unknown beginning does not count, however great that log is", () => {
  const second = viewOf(roster, 2, b);
  const leader = synced(registered(b, second, [a, c])).replica;
  const said = { last: lastOf(other), beginning: madeUp, commitIndex: 2 };
  const one = step(leader, hear(c, promiseOf(second, said)));
  expect(one.replica.leadership?.stage).toBe("gathering");
  expect(messagesOf(one.effects, "fetch")).toEqual([]);
  const two = step(one.replica, hear(a, promiseOf(second, { last: lastOf(log) })));
  expect(messagesOf(two.effects, "fetch", a)).toHaveLength(1);
  expect(messagesOf(two.effects, "fetch")).toHaveLength(1);
});

test("2.7 the leader replaces its own log if that has an unknown beginning", () => {
  const second = viewOf(roster, 2, b);
  const astray = synced(restarted(b2, { entries: other }, second, [a, c])).replica;
  const told = takeAll(astray, [
    hear(a, promiseOf(second, { last: lastOf(log) })),
    hear(c, promiseOf(second, { last: lastOf(log) })),
    hear(c, { kind: "fetched", term: term(2), after: lastOf([]), entries: log }),
    hear(a, { kind: "fetched", term: term(2), after: lastOf([]), entries: log }),
  ]).replica;
  expect(told.leadership?.stage).toBe("starting");
  expect(told.log.shared.slice(0, 2)).toEqual(log);
});

/** B follows nobody yet. A tells it what its log holds. */
const follower = registered(b, view, [a, c]);
const fromElsewhere = appendOf(view, { beginning: madeUp, entries: other, commitIndex: 2 });

test("5.8 a follower accepts no entries from a leader whose log's beginning is missing in its view", () => {
  const { replica, effects } = step(follower, hear(a, fromElsewhere));
  const refusals = messagesOf(effects, "refusal", a);
  expect(refusals).toMatchObject([{ term: 1, reason: "unknown-beginning" }]);
  expect(replica.log).toEqual(follower.log);
  expect(ofKind(effects, "persist")).toEqual([]);
});

test("5.8 a follower whose view is behind refreshes it first", () => {
  const cold = coldAfter(view, [a2, b2, c2], 2);
  const beginning = cold.beginnings.at(-1) ?? noHash;
  const word = hear(a2, appendOf(cold, { beginning, entries: log }));
  const behind = step(restarted(b2, {}, view, [a2]), word);
  expect(ofKind(behind.effects, "refresh-view")).toHaveLength(1);
  const shown = step(behind.replica, see(cold));
  expect(shown.replica.log.last).toEqual(lastOf(log));
});

const chunkOf = (entries: typeof log): SnapshotChunk => {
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
    at: lastOf(entries),
    membership,
    tree,
    offset: 0,
    totalBytes: 1,
    bytes: Uint8Array.of(7),
  };
};

test("5.8 a follower accepts no snapshot of a log with an unknown beginning", () => {
  const refused = step(follower, hear(a, chunkOf(other)));
  expect(messagesOf(refused.effects, "refusal", a)).toMatchObject([
    { reason: "unknown-beginning" },
  ]);
  expect(refused.replica.snapshot).toBeNull();
  expect(step(follower, hear(a, chunkOf(log))).replica.snapshot?.at).toEqual(lastOf(log));
});

/** B believed its host, and committed what it was told. Now its view shows the truth. */
function misled(snapshot: boolean): Replica {
  const lie: ContractView = { ...view, beginnings: [madeUp] };
  const told = step(registered(b, lie, [a, c]), hear(a, fromElsewhere)).replica;
  expect(told.commitIndex).toBe(2);
  const captured = { kind: "state-captured", index: 2, state: Uint8Array.of(2) } as const;
  return takeAll(told, [...(snapshot ? [captured] : []), see(view)]).replica;
}

test.each([
  { holds: "entries alone", snapshot: false, reason: "misled" },
  { holds: "a snapshot", snapshot: true, reason: "invariant" },
])("5.8 a replica that committed entries in a made-up cluster halts: $reason with $holds", (of) => {
  const { effects } = step(misled(of.snapshot), hear(a, appendOf(view, { entries: log })));
  const [halt] = ofKind(effects, "halt");
  expect(halt).toMatchObject({ reason: of.reason });
  expect(halt?.detail).toContain(madeUp);
});

const cold = coldAfter(view, [a2, b2, c2], 2);
const others = (of = cold, entries = log) => {
  const said = { status: "recovering", last: lastOf(entries) } as const;
  return [hear(b2, promiseOf(of, said)), hear(c2, promiseOf(of, said))];
};

test("10.9 a cold start begins once the chain has confirmed it", () => {
  const early = { ...cold, confirmed: false };
  const leader = synced(restarted(a2, { entries: log }, early, [b2, c2])).replica;
  const gathered = takeAll(leader, [
    ...others(),
    ...[b2, c2].map((one) => hear(one, reportOf(2, { status: "recovering", last: lastOf(log) }))),
    tick(5_000),
  ]);
  expect(gathered.replica.leadership?.stage).toBe("gathering");
  expect(ofKind(gathered.effects, "cold-start")).toEqual([]);
  expect(step(gathered.replica, see(cold)).replica.leadership?.stage).toBe("starting");
});

test("10.9 a member promises in a cold start only once its own view shows it confirmed", () => {
  const early = { ...cold, confirmed: false };
  const member = restarted(b2, { entries: log }, early, [a2, c2]);
  const asked = step(member, hear(a2, prepareOf(cold)));
  // The leader's view shows the cold start as confirmed. This member's does not yet: the chain may still take it
  // back.
  expect(asked).toEqual({ replica: member, effects: [] });
  const confirmed = takeAll(asked.replica, [see(cold), hear(a2, prepareOf(cold))]);
  expect(messagesOf(confirmed.effects, "promise")).toHaveLength(1);
});

test("10.9 a member does not promise in a genesis that may still be reverted", () => {
  const member = registered(b, { ...view, confirmed: false }, [a, c]);
  const asked = step(member, hear(a, prepareOf(view)));
  expect(messagesOf(asked.effects, "promise")).toEqual([]);
  const confirmed = takeAll(asked.replica, [see(view), hear(a, prepareOf(view))]);
  expect(messagesOf(confirmed.effects, "promise")).toHaveLength(1);
});

test("10.9 a cold start continues only with the log that it follows, or else is requested again", () => {
  const empty = coldAfter({ ...view, beginnings: [] }, [a2, b2, c2], 2);
  const shown = { ...empty, beginnings: [genesis, ...empty.beginnings] };
  const leader = synced(restarted(a2, { entries: log }, shown, [b2, c2])).replica;
  const gathered = takeAll(leader, others(shown)).replica;
  expect(gathered.leadership?.stage).toBe("gathering");
  const asked = takeAll(gathered, [
    ...[b2, c2].map((one) => hear(one, reportOf(2, { status: "recovering", last: lastOf(log) }))),
    tick(2_000),
  ]);
  expect(ofKind(asked.effects, "cold-start")).toEqual([
    {
      kind: "cold-start",
      mandate: 2,
      former: genesis,
      bootKeys: [a2, b2, c2].map((one) => bootKey(one.bootKey)),
    },
  ]);
});
