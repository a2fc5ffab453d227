/** protocol.md, 10.8: the last anchor on the chain limits what a cold start can lose. */
import { expect, test } from "vitest";
import {
  emptyFrontier,
  extend,
  rootOf,
} from "../../../../node/src/consensus/checkpoints/merkle.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { type Boot, hash, term } from "../../../../node/src/consensus/state/ids.ts";
import { origin } from "../../../../node/src/consensus/state/log.ts";
import { membershipAfter, noMembership } from "../../../../node/src/consensus/state/membership.ts";
import type { PersistedState, Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { sha256Tree } from "../../../../node/src/storage/digest.ts";
import {
  command,
  connect,
  findEffects,
  hashGenesis,
  lastPosition,
  makeBoot,
  makeEntries,
  makePromise,
  makeReport,
  makeRoster,
  makeView,
  receive,
  restarted,
  stepAll,
  syncDisk,
  termStart,
  tick,
  withColdStart,
} from "../support.ts";

const [a, b, c] = [makeBoot(0, 2), makeBoot(1, 2), makeBoot(2, 2)] as const;
const before = makeRoster([makeBoot(0), makeBoot(1), makeBoot(2)]);
const named = makeRoster([a, b, c]);
const log = makeEntries([
  [1, termStart(before)],
  [1, command(1)],
  [1, command(2)],
  [1, command(3)],
]);
const buildTree = (entries: readonly Entry[]) =>
  extend(
    emptyFrontier,
    entries.map((entry) => entry.hash),
    sha256Tree,
  );
const computeRoot = (entries: readonly Entry[]) =>
  rootOf(buildTree(entries), sha256Tree) ?? hash("00".repeat(32));

const anchored = (index: number, logRoot = computeRoot(log.slice(0, index))): ContractView => ({
  ...withColdStart(makeView(before, 1, a), named, 5),
  anchor: { beginning: hashGenesis(before), index, logRoot },
});

/** A cold start in which `own` is on the leader's disk, and the others hold these entries. */
function coldStart(view: ContractView, own: Partial<PersistedState>, others: readonly Entry[]) {
  const leader = syncDisk(restarted(a, own, view, [b, c])).replica;
  const promise = makePromise(view, { status: "recovering", last: lastPosition(others) });
  return stepAll(leader, [receive(b, promise), receive(c, promise)]);
}

const getStage = ({ replica }: { readonly replica: Replica }) => replica.leadership?.stage;

test("10.8 a log that has the anchor's root at the anchor's index is adopted", () => {
  expect(getStage(coldStart(anchored(2), { entries: log }, log))).toBe("starting");
  expect(getStage(coldStart(anchored(4), { entries: log }, log))).toBe("starting");
});

test("10.8 a log that ends before the anchor is refused, and the number of missing entries is logged", () => {
  const short = log.slice(0, 2);
  const refused = coldStart(anchored(4), { entries: short }, short);
  expect(getStage(refused)).toBe("gathering");
  expect(refused.replica.log.last).toEqual(lastPosition(short));
  expect(findEffects(refused.effects, "persist")).toEqual([]);
  expect(findEffects(refused.effects, "note")).toMatchObject([
    {
      event: "rollback-detected",
      detail: { anchorIndex: 4, lastIndex: 2, missingEntries: 2 },
    },
  ]);
});

test("10.8 a log with another root at the anchor's index is refused, however long the log is", () => {
  const refused = coldStart(anchored(2, computeRoot(log.slice(1, 3))), { entries: log }, log);
  expect(getStage(refused)).toBe("gathering");
  expect(findEffects(refused.effects, "note")).toMatchObject([{ event: "rollback-detected" }]);
});

test("10.8 fetched entries are checked against the anchor together with the leader's own entries", () => {
  const fetched = { kind: "fetched", term: term(5), after: origin, entries: log } as const;
  const fetching = coldStart(anchored(3), { entries: log.slice(0, 1) }, log).replica;
  expect(fetching.leadership?.stage).toBe("fetching");
  expect(step(fetching, receive(b, fetched)).replica.leadership?.stage).toBe("starting");

  const other = coldStart(anchored(3, computeRoot(log.slice(0, 2))), { entries: [] }, log).replica;
  const refused = step(other, receive(b, fetched)).replica;
  expect(refused).toMatchObject({ leadership: { stage: "gathering" }, log: { last: origin } });
});

test("10.8 a refused cold start continues when a member with the missing entries promises later", () => {
  const [short, view] = [log.slice(0, 2), anchored(4)];
  const refused = coldStart(view, { entries: short }, short).replica;
  const more = makePromise(view, { status: "recovering", last: lastPosition(log) });
  const fetching = step(refused, receive(c, more)).replica;
  expect(fetching.leadership?.stage).toBe("fetching");
  const after = lastPosition([]);
  const fetched = { kind: "fetched", term: term(5), after, entries: log } as const;
  expect(step(fetching, receive(c, fetched)).replica.leadership?.stage).toBe("starting");
});

test("10.8 a refused cold start is requested again once other boots have responded", () => {
  const short = log.slice(0, 2);
  const refused = coldStart(anchored(4), { entries: short }, short).replica;
  const report = makeReport(5, { status: "recovering", last: lastPosition(short) });
  const getColdStartRequests = (...from: readonly Boot[]) => {
    const heard = from.map((one) => receive(one, report));
    const { effects } = stepAll(refused, [...connect(...from), ...heard, tick(1_500)]);
    return findEffects(effects, "cold-start");
  };
  expect(getColdStartRequests(b, c)).toEqual([]);
  const c3 = makeBoot(2, 3);
  expect(getColdStartRequests(b, c3)).toMatchObject([
    { bootKeys: [a, b, c3].map(({ bootKey }) => bootKey) },
  ]);
});

test("10.8 an anchor from before the first retained entry is checked by length only", () => {
  const base = log.slice(0, 3);
  const snapshot = {
    at: lastPosition(base),
    membership: membershipAfter(noMembership, base),
    tree: buildTree(base),
    state: new Uint8Array(),
  };
  const own = { snapshot, entries: log.slice(3) };
  const unknowable = anchored(2, hash("ab".repeat(32)));
  expect(getStage(coldStart(unknowable, own, log))).toBe("starting");
  const wrong = anchored(4, hash("ab".repeat(32)));
  expect(getStage(coldStart(wrong, own, log))).toBe("gathering");
  expect(getStage(coldStart(anchored(4), own, log))).toBe("starting");
});

test("10.8 a leader change that is not a cold start is not checked against the anchor", () => {
  const view = { ...makeView(before, 2, makeBoot(0)), anchor: anchored(4).anchor };
  const leader = restarted(a, { entries: log.slice(0, 1) }, view, [makeBoot(1), makeBoot(2)]);
  const promise = makePromise(view, { last: lastPosition(log.slice(0, 1)) });
  const { replica } = stepAll(leader, [
    receive(makeBoot(1), promise),
    receive(makeBoot(2), promise),
  ]);
  expect(replica.leadership?.stage).toBe("starting");
});
