/** Work on each version of a key must not read the key's whole history again. Steps are counted, and not timed. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { collectEvents } from "../../../node/src/http/etcd/watchEvents.ts";
import { create } from "../../../node/src/stateMachine/etcd/message.ts";
import { watchCreateRequest } from "../../../node/src/stateMachine/etcd/schema.ts";
import { noBytes, singleKey, toBytes } from "../../../node/src/store/bytes.ts";
import {
  compactTo,
  deleteKeys,
  emptyKeyspace,
  filterRetained,
  findVersion,
  type Keyspace,
  put,
  visitVersions,
} from "../../../node/src/store/keyspace.ts";
import type { Version } from "../../../node/src/store/version.ts";

const key = toBytes("hot");
const length = 1_000;

function write(space: Keyspace, name: string, isPut: boolean, revision: number): Version[] {
  if (!isPut) return [...deleteKeys(space, singleKey(toBytes(name)), revision)];
  const fields = { key: toBytes(name), value: toBytes("v"), lease: noBytes, salt: noBytes };
  return [put(space, fields, revision)];
}

/** One key that is put and deleted in turns. */
function createHistory() {
  const space = emptyKeyspace();
  const counter = { steps: 0 };
  const versions = Array.from({ length }, (_, index) =>
    write(space, key, index % 2 === 0, space.revision + 1),
  ).flat();
  for (const version of versions) {
    let { previous } = version;
    Object.defineProperty(version, "previous", {
      get() {
        counter.steps += 1;
        return previous;
      },
      set(next: Version | null) {
        previous = next;
      },
    });
  }
  return { space, versions, counter };
}

test("finding every version takes a few steps for each", () => {
  const { space, versions, counter } = createHistory();
  expect(versions.every((each) => findVersion(space, key, each.modRevision) === each)).toBe(true);
  expect(counter.steps).toBeLessThan(10 * length);
});

test("compacting deletions, and then listing what is kept, takes a few steps for each version", () => {
  const { space, versions, counter } = createHistory();
  compactTo(space, length / 2, Number.POSITIVE_INFINITY);
  expect(filterRetained(space, versions)).toHaveLength(length / 2 + 2);
  expect(counter.steps).toBeLessThan(10 * length);
});

test("a watch that catches up finds each previous value in a few steps", () => {
  const { space, counter } = createHistory();
  const options = create(watchCreateRequest, { key, prev_kv: true });
  const steps = collectEvents(
    { options, intervals: [singleKey(key)], readRevision: 1 },
    { data: space, revision: space.revision },
  );
  let result = steps.next();
  while (result.done !== true) result = steps.next();
  expect(result.value?.events.filter(({ prev_kv }) => prev_kv !== null)).toHaveLength(length / 2);
  expect(counter.steps).toBeLessThan(10 * length);
});

test("the searches agree with a walk through all kept versions", async () => {
  const change = fc.record({
    name: fc.constantFrom("a", "b", "c"),
    isPut: fc.boolean(),
    isNewRevision: fc.boolean(),
  });
  const property = fc.property(fc.array(change, { maxLength: 60 }), fc.nat(30), (changes, upTo) => {
    const space = emptyKeyspace();
    const written = changes.flatMap(({ name, isPut, isNewRevision }) =>
      write(space, name, isPut, Math.max(2, space.revision + Number(isNewRevision))),
    );
    compactTo(space, upTo, Number.POSITIVE_INFINITY);
    const kept: Version[] = [];
    Array.from(visitVersions(space, (version) => kept.push(version)));
    expect(new Set(filterRetained(space, written))).toEqual(new Set(kept));
    expect(kept.filter(({ version, modRevision }) => version === 0 && modRevision <= upTo)).toEqual(
      [],
    );
    for (const { key: name, modRevision } of written) {
      const expected = kept.find((each) => each.key === name && each.modRevision === modRevision);
      expect(findVersion(space, name, modRevision)).toBe(expected ?? null);
    }
  });
  await fc.assert(property, { numRuns: 300 });
});
