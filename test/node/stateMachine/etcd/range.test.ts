/** Compares Range's responses with a naive implementation: find all keys, sort them, and apply the limit. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { range } from "../../../../node/src/stateMachine/etcd/range.ts";
import { rangeRequest } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { noBytes, singleKey, toBytes } from "../../../../node/src/store/bytes.ts";
import {
  compactTo,
  deleteKeys,
  emptyKeyspace,
  type Keyspace,
  put,
} from "../../../../node/src/store/keyspace.ts";
import { finish, type Steps } from "../../../../node/src/store/steps.ts";
import {
  noHold,
  StoredVersion,
  type ValueReader,
  ValueUnavailableError,
} from "../../../../node/src/store/storedValues.ts";

const makeKey = (at: number) => toBytes(`k${String(at).padStart(6, "0")}`);

function makeKeyspace(values: readonly string[]): Keyspace {
  const space = emptyKeyspace();
  for (const [at, value] of values.entries()) {
    const written = { key: makeKey(at), value: toBytes(value), lease: noBytes, salt: noBytes };
    put(space, written, at + 2);
  }
  return space;
}

const runRange = (data: Keyspace, fields: Partial<typeof rangeRequest.empty>) =>
  range(
    { data, revision: data.revision, compacted: 0, findErased: () => 0 },
    create(rangeRequest, { key: toBytes("k"), range_end: toBytes("l"), ...fields }),
  );

test("a sorted range with a limit returns the first keys of the full sorted range", async () => {
  const values = fc.array(fc.constantFrom("", "a", "b", "c", "\xff"), { maxLength: 40 });
  const orders = fc.constantFrom("NONE", "ASCEND", "DESCEND");
  const targets = fc.constantFrom("KEY", "VALUE", "MOD");
  const asked = fc.record({
    sort_order: orders,
    sort_target: targets,
    limit: fc.nat(6),
    min_mod_revision: fc.constantFrom(0, 9),
  });
  await fc.assert(
    fc.property(values, asked, (held, request) => {
      const { kvs, more, count } = finish(runRange(makeKeyspace(held), request));
      const passing = held
        .map((value, at) => ({ key: makeKey(at) as string, value, mod: at + 2 }))
        .filter(({ mod }) => mod >= request.min_mod_revision);
      const by = { KEY: "key", VALUE: "value", MOD: "mod" }[request.sort_target] as "key";
      const sign = request.sort_order === "DESCEND" ? -1 : 1;
      passing.sort((a, b) => (a[by] === b[by] ? 0 : a[by] < b[by] ? -sign : sign));
      const expected = request.limit > 0 ? passing.slice(0, request.limit) : passing;
      expect(kvs.map(({ key }) => key)).toEqual(expected.map(({ key }) => key));
      expect({ more, count }).toEqual({
        more: expected.length < passing.length,
        count: held.length,
      });
    }),
  );
});

function countSteps(steps: Steps<unknown>): number {
  for (let count = 1; ; count += 1) if (steps.next().done === true) return count;
}

test("a sorted range with a small limit takes a number of steps proportional to the number of keys", () => {
  // The worst order: each key comes before all those found so far.
  const values = Array.from({ length: 20_000 }, (_, at) => String(99_999 - at));
  const data = makeKeyspace(values);
  const first = runRange(data, { sort_target: "VALUE", limit: 1 });
  expect(countSteps(first)).toBe(20);
  expect(countSteps(runRange(data, { sort_target: "VALUE" }))).toBeGreaterThan(100);
});

test("a range returns the keys of its revision, even if they change between steps", () => {
  const data = makeKeyspace(Array.from({ length: 3_000 }, () => "old"));
  const steps = runRange(data, {});
  steps.next();
  for (const at of [1, 2_500, 9_000]) {
    const written = { key: makeKey(at), value: toBytes("new"), lease: noBytes, salt: noBytes };
    put(data, written, data.revision + 1);
  }
  const { kvs } = finish(steps);
  expect(kvs).toHaveLength(3_000);
  expect(new Set(kvs.map(({ value }) => value))).toEqual(new Set(["old"]));
});

test("a response over 2,000 MiB is refused, and can be read in pages", () => {
  // All keys share one text, so this takes little memory.
  const data = makeKeyspace(Array<string>(2_001).fill("x".repeat(1_048_576)));
  const reading = { data, revision: data.revision, compacted: 0, findErased: () => 0 };
  const all = create(rangeRequest, { key: makeKey(0), range_end: toBytes("\0") });
  expect(() => finish(range(reading, all))).toThrow("at most 2000 MiB; ask for fewer keys");
  expect(finish(range(reading, { ...all, keys_only: true })).kvs).toHaveLength(2_001);
  const { kvs, more } = finish(range(reading, { ...all, limit: 1_999 }));
  expect([kvs.length, more]).toEqual([1_999, true]);
});

test("a page and a count take a few steps however many keys follow, also at an old revision during writes", () => {
  const data = makeKeyspace(Array.from({ length: 30_000 }, () => ""));
  const { revision } = data;
  const deleteInEveryRun = (first: number) => {
    for (let at = first; at < 30_000; at += 400)
      deleteKeys(data, singleKey(makeKey(at)), data.revision + 1);
  };
  deleteInEveryRun(0);
  expect(finish(runRange(data, { revision, limit: 10 })).count).toBe(30_000);
  deleteInEveryRun(1);

  const page = { key: makeKey(10), revision, limit: 10 };
  expect(countSteps(runRange(data, page))).toBe(2);
  expect(finish(runRange(data, page))).toMatchObject({ count: 29_990, more: true });
  expect(countSteps(runRange(data, { count_only: true }))).toBe(1);
  expect(finish(runRange(data, { count_only: true })).count).toBe(29_850);
});

test.each([
  ["kept", 2, "is damaged"],
  ["compacted meanwhile", 3, "required revision has been compacted"],
])("a range whose value cannot be read reports why, if its revision is %s", (_, compacted, why) => {
  const reader: ValueReader = {
    read: ({ modRevision }) => {
      throw new ValueUnavailableError(modRevision);
    },
    isCached: () => false,
    load: async () => undefined,
    hold: () => noHold,
  };
  const place = { file: { name: "", reader }, offset: 0, valueBytes: 1, valueHash: noBytes };
  const data = emptyKeyspace({
    accepts: () => true,
    store: (version) => new StoredVersion(version, place),
    drained: () => null,
    beginMasking: () => undefined,
    hold: reader.hold,
  });
  for (const revision of [2, 3]) {
    put(data, { key: makeKey(0), value: toBytes("v"), lease: noBytes, salt: noBytes }, revision);
  }
  const steps = runRange(data, { revision: 2 });
  expect(steps.next().value).toBeInstanceOf(Promise);
  compactTo(data, compacted, 10);
  expect(() => steps.next()).toThrow(why);
});
