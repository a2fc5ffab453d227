import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Interval, noBytes, toBytes } from "../../../node/src/store/bytes.ts";
import { countSomeKeys } from "../../../node/src/store/keyCount.ts";
import {
  compactTo,
  deleteKeys,
  emptyKeyspace,
  firstRevision,
  type Keyspace,
  put,
  undoAfter,
  visitKeys,
} from "../../../node/src/store/keyspace.ts";

const keysMax = 8_000;
const makeKey = (at: number) => toBytes(String(at).padStart(5, "0"));
const everything: Interval = { from: noBytes, to: null };

const place = fc.nat(keysMax);
const length = fc.constantFrom(1, 2, 40, 1_500);
const operation = fc.oneof(
  fc.record({
    kind: fc.constantFrom("put", "delete"),
    place,
    length,
    isSameRevision: fc.boolean(),
  }),
  fc.record({ kind: fc.constantFrom("undo", "compact"), back: fc.nat(3) }),
);

function putKeys(space: Keyspace, places: readonly number[], revision: number): void {
  for (const at of places) {
    put(space, { key: makeKey(at), value: noBytes, lease: noBytes, salt: noBytes }, revision);
  }
}

function countByRuns(space: Keyspace, interval: Interval, revision: number): number {
  const { count, rest } = countSomeKeys(space, interval, revision);
  return count + (rest === null ? 0 : countByRuns(space, rest, revision));
}

function countByWalk(space: Keyspace, interval: Interval, revision: number): number {
  let count = 0;
  visitKeys(space, interval, revision, () => {
    count += 1;
    return true;
  });
  return count;
}

test("the key count at each uncompacted revision equals a full scan's, after writes, undos and compactions", async () => {
  const steps = fc.array(fc.tuple(operation, place, place), { minLength: 10, maxLength: 20 });
  await fc.assert(
    fc.property(steps, (all) => {
      const space = emptyKeyspace();
      const evenPlaces = Array.from({ length: keysMax / 2 }, (_, at) => 2 * at);
      putKeys(space, evenPlaces, 2);
      let compacted = firstRevision;
      for (const [each, from, to] of all) {
        if ("back" in each) {
          const revision = Math.max(compacted, space.revision - each.back);
          if (each.kind === "undo") undoAfter(space, revision);
          else if (compactTo(space, revision, Number.POSITIVE_INFINITY)) compacted = revision;
        } else {
          const revision = Math.max(compacted + 1, space.revision + (each.isSameRevision ? 0 : 1));
          const places = Array.from({ length: each.length }, (_, at) => each.place + at);
          const interval = { from: makeKey(each.place), to: makeKey(each.place + each.length) };
          if (each.kind === "put") putKeys(space, places, revision);
          else deleteKeys(space, interval, revision);
        }
        for (let revision = compacted; revision <= space.revision; revision += 1) {
          for (const interval of [everything, { from: makeKey(from), to: makeKey(to) }]) {
            expect(countByRuns(space, interval, revision)).toBe(
              countByWalk(space, interval, revision),
            );
          }
        }
      }
    }),
    { seed: 1, numRuns: 40 },
  );
});
