import * as fc from "fast-check";
import { expect, test } from "vitest";
import { noBytes, prefixInterval, singleKey, toBytes } from "../../../node/src/store/bytes.ts";
import {
  changesAfter,
  compactTo,
  deleteKeys,
  emptyKeyspace,
  firstRevision,
  type Keyspace,
  put,
  setBaseVersion,
  undoAfter,
  versionAt,
  visitKeys,
} from "../../../node/src/store/keyspace.ts";

type Operation =
  | { readonly kind: "put"; readonly key: string; readonly value: string }
  | { readonly kind: "delete"; readonly from: string; readonly to: string }
  | { readonly kind: "compact" }
  | { readonly kind: "undo" };

const key = fc.constantFrom("a", "b", "ba", "c", "\xff");
const operation: fc.Arbitrary<Operation> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("put"), key, value: fc.string() }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("delete"), from: key, to: key }) },
  { weight: 1, arbitrary: fc.constant({ kind: "compact" } as const) },
  { weight: 1, arbitrary: fc.constant({ kind: "undo" } as const) },
);

/** The keys and their values at one revision. */
type Model = readonly (readonly [key: string, value: string])[];

const readAll = (space: Keyspace, revision: number): Model => {
  const found: [string, string][] = [];
  visitKeys(space, { from: noBytes, to: null }, revision, (version) => {
    found.push([version.key, version.value ?? ""]);
    return true;
  });
  return found;
};

test("every uncompacted revision reads as it was, after later writes and undos", async () => {
  await fc.assert(
    fc.property(fc.array(operation, { maxLength: 40 }), (operations) => {
      const space = emptyKeyspace();
      const plain: Model[] = [[], []];
      let compacted = firstRevision;
      for (const each of operations) {
        const next = space.revision + 1;
        const before = new Map(plain[space.revision]);
        if (each.kind === "put") {
          const written = { key: toBytes(each.key), value: toBytes(each.value) };
          put(space, { ...written, lease: noBytes, salt: noBytes }, next);
          before.set(each.key, each.value);
        } else if (each.kind === "delete") {
          const interval = { from: toBytes(each.from), to: toBytes(each.to) };
          deleteKeys(space, interval, next);
          for (const one of [...before.keys()]) {
            if (one >= each.from && one < each.to) before.delete(one);
          }
        } else if (each.kind === "compact") {
          compacted = space.revision;
          while (!compactTo(space, compacted, 3));
        } else {
          const back = Math.max(compacted, space.revision - 2);
          undoAfter(space, back);
        }
        if (space.revision === next) {
          plain[next] = [...before].sort(([a], [b]) => (a < b ? -1 : 1));
        }
        const liveBytes = readAll(space, space.revision).map(
          ([name, value]) => 300 + name.length + value.length,
        );
        expect(space.bytes - space.historyBytes).toBe(
          liveBytes.reduce((sum, bytes) => sum + bytes, 0),
        );
        for (let revision = compacted; revision <= space.revision; revision += 1) {
          expect(readAll(space, revision)).toEqual(plain[revision]);
        }
      }
      while (!compactTo(space, space.revision, 3));
      // Nothing is left of deleted keys.
      expect(space.newest.size).toBe(plain[space.revision]?.length);
      const rebuilt = emptyKeyspace();
      for (const run of space.newest.runs)
        for (const version of run) setBaseVersion(rebuilt, version);
      expect([space.bytes, space.historyBytes]).toEqual([rebuilt.bytes, 0]);
    }),
  );
});

test("key versions increase as in etcd, and restart after a deletion", () => {
  const space = emptyKeyspace();
  const write = (revision: number) =>
    put(space, { key: toBytes("a"), value: noBytes, lease: noBytes, salt: noBytes }, revision);
  write(2);
  expect(write(3)).toMatchObject({ createRevision: 2, modRevision: 3, version: 2 });
  deleteKeys(space, singleKey(toBytes("a")), 4);
  expect(write(5)).toMatchObject({ createRevision: 5, modRevision: 5, version: 1 });
  expect(versionAt(space, toBytes("a"), 4)).toBeNull();
  expect([...changesAfter(space, 3)].map(({ modRevision }) => modRevision)).toEqual([4, 5]);
});

test("ten thousand keys are sorted, whatever their insertion order", () => {
  const space = emptyKeyspace();
  const names = Array.from({ length: 10_000 }, (_, at) => String((at * 7_919) % 10_007));
  for (const [at, name] of names.entries()) {
    const written = { key: toBytes(name), value: noBytes, lease: noBytes, salt: noBytes };
    put(space, written, at + 2);
  }
  expect(readAll(space, space.revision).map(([name]) => name)).toEqual([...new Set(names)].sort());
});

test("a prefix interval ends at the first key without that prefix", () => {
  expect(prefixInterval(toBytes("ab"))).toEqual({ from: "ab", to: "ac" });
  expect(prefixInterval(toBytes("a\xff"))).toEqual({ from: "a\xff", to: "b" });
  expect(prefixInterval(toBytes("\xff\xff"))).toEqual({ from: "\xff\xff", to: null });
});
