/** protocol.md, 3.3 to 3.5, 3.7 and 3.8: which boot of a member is valid, and when it is normal. */
import { expect, test } from "vitest";
import type { Body } from "../../../../node/src/consensus/state/entry.ts";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import {
  dropReplacedRosters,
  membershipAfter,
  noMembership,
  type OpenMembership,
  validBoot,
} from "../../../../node/src/consensus/state/membership.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, b2, b3, c, d } from "../boots.ts";
import {
  command,
  findMessages,
  lastPosition,
  makeAppend,
  makeBoot,
  makeEntries,
  makeRoster,
  makeView,
  observeView,
  receive,
  registered,
  restarted,
  stepAll,
  termStart,
} from "../support.ts";

const genesis = makeRoster([a, b, c]);
const createTermStart = (boots: readonly Boot[], cold = false): Body => termStart(boots, { cold });
const createRejoin = (one: Boot): Body => ({ kind: "rejoin", ...one });
type InTerm = readonly [term: number, body: Body];
const fold = (...bodies: readonly InTerm[]): OpenMembership =>
  membershipAfter(noMembership, makeEntries(bodies));

test("3.3 a member's latest rejoin entry determines its valid boot, whether or not it is committed", () => {
  const membership = fold(
    [1, createTermStart([a, b, c])],
    [1, createRejoin(b2)],
    [1, createRejoin(b3)],
  );
  expect(validBoot(membership, genesis, b.member)).toBe(b3.bootKey);
  expect(validBoot(membership, genesis, a.member)).toBe(a.bootKey);
});

test("3.3 the term-start entry of a cold start replaces all valid boots", () => {
  const again = [makeBoot(0, 2), b, c];
  const membership = fold(
    [1, createTermStart([a, b, c])],
    [1, createRejoin(b2)],
    [2, createTermStart(again, true)],
  );
  const valid = again.map(({ member }) => validBoot(membership, genesis, member));
  expect(valid).toEqual(again.map(({ bootKey }) => bootKey));
});

test("3.3 a later term-start entry that is not a cold start does not make an older boot valid again", () => {
  const membership = fold(
    [1, createTermStart([a, b, c])],
    [1, createRejoin(b2)],
    [2, createTermStart([a, b, c])],
  );
  expect(validBoot(membership, genesis, b.member)).toBe(b2.bootKey);
});

test("3.3 a readmitted member's valid boot is the one from its new admission", () => {
  const membership = fold(
    [1, createTermStart([a, b, c])],
    [2, createTermStart([a, b])],
    [2, command(1)],
    [3, createTermStart([a, b, makeBoot(2, 2)])],
  );
  expect(validBoot(membership, genesis, c.member)).toBe(makeBoot(2, 2).bootKey);
});

test("3.3 the contract's roster determines the valid boot only of a member that no term-start entry lists", () => {
  const membership = fold([1, createTermStart([a, b, c])]);
  const grown = makeRoster([makeBoot(0, 9), b, c, d]);
  expect(validBoot(membership, grown, d.member)).toBe(d.bootKey);
  expect(validBoot(membership, grown, a.member)).toBe(a.bootKey);
});

test("3.4 every boot key that appeared in the log is remembered, even if it is no longer valid", () => {
  const again = [makeBoot(0, 2), makeBoot(1, 4), makeBoot(2, 2)];
  const bodies = [
    createTermStart([a, b, c]),
    createRejoin(b2),
    createRejoin(b3),
    createTermStart(again, true),
  ];
  const { named } = fold(...bodies.map((body) => [1, body] as const));
  expect(named).toEqual(new Set([a, b, c, b2, b3, ...again].map(({ bootKey }) => bootKey)));
});

test("3.5 all rosters from the last committed term-start entry on are still needed for quorums", () => {
  const membership = fold(
    [1, createTermStart([a, b, c])],
    [2, createTermStart([a, b])],
    [3, createTermStart([a, b, d])],
  );
  const getNeededRosters = (at: number) =>
    dropReplacedRosters(membership, at).rosters.map(({ index }) => index);
  expect([0, 1, 2, 3].map(getNeededRosters)).toEqual([[1, 2, 3], [1, 2, 3], [2, 3], [3]]);
});

test("3.5 a later entry of the same term shows that a term-start was committed", () => {
  const started: readonly InTerm[] = [
    [1, createTermStart([a, b, c])],
    [2, createTermStart([a, b])],
  ];
  const getNeededRosters = (...bodies: readonly InTerm[]) =>
    fold(...bodies).rosters.map(({ index }) => index);
  expect(getNeededRosters(...started)).toEqual([1, 2]);
  expect(getNeededRosters(...started, [2, command(1)])).toEqual([2]);
  expect(getNeededRosters(...started, [3, createTermStart([a, b])])).toEqual([1, 2, 3]);
});

test("3.5 a removed member keeps its valid boot until the log shows that the removal is committed", () => {
  const membership = fold(
    [1, createTermStart([a, b, c])],
    [1, createRejoin(makeBoot(2, 2))],
    [2, createTermStart([a, b])],
  );
  const contract = makeRoster([a, b]);
  expect(validBoot(membership, contract, c.member)).toBe(makeBoot(2, 2).bootKey);
  const settled = membershipAfter(
    membership,
    makeEntries([[2, { kind: "mark" }]], { index: 3, hash: "00".repeat(32) }),
  );
  expect(validBoot(settled, contract, c.member)).toBeUndefined();
});

test("3.5 a member keeps its valid boot through two uncommitted membership changes in a row", () => {
  const membership = fold(
    [1, createTermStart([a, b, c])],
    [2, createTermStart([a, b])],
    [3, createTermStart([a])],
  );
  const contract = makeRoster([a]);
  expect(validBoot(membership, contract, c.member)).toBe(c.bootKey);
  expect(validBoot(dropReplacedRosters(membership, 2), contract, c.member)).toBe(c.bootKey);
  expect(validBoot(dropReplacedRosters(membership, 2), contract, b.member)).toBe(b.bootKey);
});

const view = makeView(genesis, 4, a);
const [start, second] = makeEntries([
  [4, createTermStart([a, b, c])],
  [4, command(1)],
]);
const entries = [start, second].filter((entry) => entry !== undefined);

test("3.7 a boot that registered on the contract has normal status as soon as the roster lists it", () => {
  const listing = registered(b, makeView(makeRoster([a, c]), 3, a), [a]);
  expect(listing.status).toBe("recovering");
  expect(step(listing, observeView(view)).replica.status).toBe("normal");
});

test("3.7 a boot that registered on the contract stays recovering while the roster lists another boot for its member", () => {
  const other = makeView(makeRoster([a, b2, c]), 4, a);
  expect(registered(b, other, [a]).status).toBe("recovering");
});

test("3.7 a registered boot must rejoin if its log names another boot for its member", () => {
  const listed = makeView(makeRoster([a, b2, c]), 4, a, genesis);
  const fresh = registered(b2, listed, [a]);
  expect(fresh.status).toBe("normal");
  const updated = step(fresh, receive(a, makeAppend(listed, { entries, commitIndex: 2 })));
  expect(updated.replica.status).toBe("recovering");
  expect(findMessages(updated.effects, "ack")).toMatchObject([{ status: "recovering" }]);
  const later = makeAppend(listed, { previous: lastPosition(entries), commitIndex: 2 });
  const retried = stepAll(updated.replica, [
    { kind: "tick", monotonicMs: 500, wallMs: 0 },
    receive(a, later),
  ]);
  expect(findMessages(retried.effects, "rejoin-request", a)).toHaveLength(1);
});

test("3.7 a boot that did not register on the contract stays recovering even if the roster lists it", () => {
  expect(restarted(b, {}, view).status).toBe("recovering");
});

test("3.8 a boot that did not register on the contract stays recovering until the entry that lists it is known to be committed", () => {
  const blank = restarted(b, {}, view, [a]);
  const holding = step(
    blank,
    receive(a, makeAppend(view, { entries: entries.slice(0, 1) })),
  ).replica;
  expect(holding.log.last.index).toBe(1);
  expect(holding.status).toBe("recovering");
  const append = { previous: holding.log.last, entries: entries.slice(1), commitIndex: 1 };
  expect(step(holding, receive(a, makeAppend(view, append))).replica.status).toBe("normal");
});
