import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Body } from "../../../node/src/consensus/state/entry.ts";
import { type Boot, noHash } from "../../../node/src/consensus/state/ids.ts";
import {
  dropReplacedRosters,
  membershipAfter,
  noMembership,
  type OpenMembership,
  validBoot,
} from "../../../node/src/consensus/state/membership.ts";
import { a, b, c } from "./boots.ts";
import {
  command,
  makeBoot,
  makeEntries,
  makeRoster,
  makeView,
  termStart,
  withColdStart,
} from "./support.ts";

const genesis = makeRoster([a, b, c]);
const start = termStart(genesis);
const createRejoin = (slot: number, ordinal: number) => {
  const { member, bootKey } = makeBoot(slot, ordinal);
  return { kind: "rejoin", member, bootKey } as const;
};
const fold = (...bodies: readonly Body[]): OpenMembership =>
  membershipAfter(noMembership, makeEntries(bodies.map((body) => [1, body] as const)));

// "A member's valid boot key is the one in its latest `rejoin` or cold `term-start` in the log,
// committed or not;"
test("a member's latest rejoin entry determines its valid boot", () => {
  const membership = fold(start, createRejoin(1, 2), command(1), createRejoin(1, 3));
  expect(validBoot(membership, genesis, b.member)).toBe(makeBoot(1, 3).bootKey);
  expect(validBoot(membership, genesis, a.member)).toBe(a.bootKey);
  expect(membership.namedAt.get(b.member)).toBe(4);
});

test("a cold start overrides earlier rejoin entries", () => {
  const cold = makeRoster([makeBoot(0, 2), makeBoot(1, 4), c]);
  const [, beginning = noHash] = withColdStart(makeView(genesis, 1, a), cold, 1).beginnings;
  const membership = fold(start, createRejoin(1, 2), termStart(cold, { cold: true, beginning }));
  expect(validBoot(membership, genesis, b.member)).toBe(makeBoot(1, 4).bootKey);
  expect(validBoot(membership, genesis, a.member)).toBe(makeBoot(0, 2).bootKey);
  expect(membership.namedAt.get(c.member)).toBe(3);
  expect(membership).toMatchObject({ beginning, newestBeginning: beginning });
});

// "failing that, the one under which a `term-start` first listed it since it was last admitted;"
test("a later term-start entry does not make an older boot valid again", () => {
  const membership = fold(start, createRejoin(1, 2), start);
  expect(validBoot(membership, genesis, b.member)).toBe(makeBoot(1, 2).bootKey);
});

test("a member that left and was readmitted is represented by its new boot", () => {
  const without = { ...start, roster: makeRoster([a, b]) };
  const readmitted = { ...start, roster: makeRoster([a, b, makeBoot(2, 2)]) };
  const settled = fold(start, without, { kind: "mark" }, readmitted);
  expect(validBoot(settled, genesis, c.member)).toBe(makeBoot(2, 2).bootKey);
});

// "A member that is listed again before its removal is settled keeps the boot that spoke for it."
test("a removal that the chain reverts does not make an older boot valid again", () => {
  const without = (...boots: readonly Boot[]) => ({ ...start, roster: makeRoster(boots) });
  const started = [
    start,
    createRejoin(1, 2),
    createRejoin(2, 2),
    without(a, c),
    without(a, b),
    start,
  ];
  // Each term-start has another term, so that none proves the one before to be committed.
  const membership = membershipAfter(
    noMembership,
    makeEntries(started.map((body, at) => [Math.max(1, at - 1), body] as const)),
  );
  expect(validBoot(membership, genesis, b.member)).toBe(makeBoot(1, 2).bootKey);
  expect(validBoot(membership, genesis, c.member)).toBe(makeBoot(2, 2).bootKey);
});

// "the contract's roster gives it only for a member that no `term-start` lists yet."
test("the contract's roster applies only to a member that the log does not list", () => {
  const grown = makeRoster([makeBoot(0, 9), b, c, makeBoot(3)]);
  expect(validBoot(fold(start), grown, makeBoot(3).member)).toBe(makeBoot(3).bootKey);
  expect(validBoot(fold(start), grown, a.member)).toBe(a.bootKey);
  expect(validBoot(fold(start), grown, makeBoot(4).member)).toBeUndefined();
});

// "A log names a boot key once".
test("every boot key that appeared in the log is remembered, even if it is no longer valid", () => {
  const { named } = fold(start, createRejoin(1, 2), createRejoin(1, 3));
  const keys = [a, b, c, makeBoot(1, 2), makeBoot(1, 3)].map(({ bootKey }) => bootKey);
  expect([...named].sort()).toEqual(keys.sort());
});

test("a committed term-start entry discards the rosters before it", () => {
  const membership = fold(start, start, start);
  expect(dropReplacedRosters(membership, 0).rosters.map(({ index }) => index)).toEqual([1, 2, 3]);
  expect(dropReplacedRosters(membership, 2).rosters.map(({ index }) => index)).toEqual([2, 3]);
  expect(dropReplacedRosters(membership, 9).rosters.map(({ index }) => index)).toEqual([3]);
});

test("computing the membership from entries in several parts gives the same result as in one pass", async () => {
  const body: fc.Arbitrary<Body> = fc.oneof(
    fc.constant(start),
    fc.constant(command(7)),
    fc
      .tuple(fc.nat(2), fc.integer({ min: 2, max: 9 }))
      .map(([slot, nth]) => createRejoin(slot, nth)),
  );
  await fc.assert(
    fc.property(fc.array(body, { maxLength: 12 }), fc.nat(12), (bodies, at) => {
      const entries = makeEntries(bodies.map((one) => [1, one] as const));
      const inParts = membershipAfter(
        membershipAfter(noMembership, entries.slice(0, at)),
        entries.slice(at),
      );
      expect(inParts).toEqual(membershipAfter(noMembership, entries));
    }),
  );
});
