import * as fc from "fast-check";
import { expect, test } from "vitest";
import { noBytes, singleKey, toBytes } from "../../../node/src/store/bytes.ts";
import { dropErased } from "../../../node/src/store/erasures.ts";
import {
  changesAfter,
  compactTo,
  deleteKeys,
  put,
  versionAt,
} from "../../../node/src/store/keyspace.ts";
import { privatePrefix } from "../../../node/src/store/privateKeys.ts";
import { decodeStore, encodeStore } from "../../../node/src/store/snapshot.ts";
import { finish } from "../../../node/src/store/steps.ts";
import {
  currentMoment,
  emptyStore,
  historyBegin,
  memoryUsage,
  runUnlessCompacted,
  type Store,
} from "../../../node/src/store/store.ts";

const ownKeys = ["x", "y"].map((name) => toBytes(`${privatePrefix}tables/a/${name}`));
const otherKeys = [`${privatePrefix}tables/ab/x`, "public"].map(toBytes);
const keys = [...ownKeys, ...otherKeys];

function erase({ data }: Store, revision: number): void {
  const erasure = { revision, watchFrom: revision, responsesUpTo: 0, recordedAt: 2 };
  finish(dropErased(data, new Map([["tables/a", erasure]])));
}

function createStore(writes: readonly (readonly [string, boolean])[], compacted: number): Store {
  const store = emptyStore();
  const { data } = store;
  for (const [name, isPut] of writes) {
    const [key, revision] = [toBytes(name), data.revision + 1];
    if (isPut)
      put(data, { key, value: toBytes(`<${revision}>`), lease: noBytes, salt: noBytes }, revision);
    else deleteKeys(data, singleKey(key), revision);
  }
  store.compacted = compacted % data.revision;
  compactTo(data, historyBegin(store), Infinity);
  return store;
}

/** All that may still be read after an erasure at `erased`. */
function listReadable({ data, compacted }: Store, erased: number) {
  return keys.map((key) => {
    const from = Math.max(compacted, ownKeys.includes(key) ? erased : 0);
    const changes = [...changesAfter(data, from)].filter((change) => change.key === key);
    return [versionAt(data, key, from)?.value, ...changes.map(({ value }) => value)];
  });
}

test("dropping erased versions leaves no trace of them in a snapshot, and changes nothing else", async () => {
  const anyWrites = fc.array(fc.tuple(fc.constantFrom(...keys), fc.boolean()), { minLength: 30 });
  const property = fc.property(anyWrites, fc.nat(), fc.nat(), (writes, compacted, random) => {
    const [store, untouched] = [createStore(writes, compacted), createStore(writes, compacted)];
    const revision = 1 + (random % store.data.revision);
    erase(store, Math.floor(revision / 2));
    erase(store, revision);
    const restored =
      finish(decodeStore(finish(encodeStore(store, currentMoment(store))))) ?? expect.unreachable();
    const expected = listReadable(untouched, revision);
    compactTo(untouched.data, Infinity, Infinity);
    for (const each of [store, restored]) {
      expect(listReadable(each, revision)).toEqual(expected);
      for (const key of ownKeys) {
        const early = [...changesAfter(each.data, 0)].filter(
          (change) => change.key === key && change.modRevision <= revision,
        );
        const kept = versionAt(each.data, key, revision);
        expect(early.filter((change) => change !== kept)).toEqual([]);
        for (let earlier = 1; earlier < revision; earlier += 1)
          expect([null, kept]).toContain(versionAt(each.data, key, earlier));
      }
      compactTo(each.data, Infinity, Infinity);
      expect(memoryUsage(each)).toEqual(memoryUsage(untouched));
    }
  });
  await fc.assert(property);
});

test("a long read from before an erasure starts again once versions are dropped", () => {
  const store = emptyStore();
  const read = (system: number) => {
    const at = { ...currentMoment(store), system };
    return finish(runUnlessCompacted(encodeStore(store, at), { store, at }));
  };
  erase(store, 1);
  expect(read(1)).toBeNull();
  expect(read(2)).not.toBeNull();
});
