import { expect, test } from "vitest";
import { sha256Bytes } from "../../../node/src/storage/digest.ts";
import { noBytes, toBytes } from "../../../node/src/store/bytes.ts";
import { decodeStore, encodeStore, recordsAt } from "../../../node/src/store/snapshot.ts";
import { createHasherForStore, createStateHasher } from "../../../node/src/store/stateHash.ts";
import { finish, type Steps } from "../../../node/src/store/steps.ts";
import {
  applyWrite,
  currentMoment,
  emptyStore,
  type Store,
} from "../../../node/src/store/store.ts";

const hasher = () => createStateHasher(sha256Bytes);

function put(store: Store, key: string, value: string) {
  const rest = { space: "data", lease: noBytes, salt: noBytes } as const;
  const write = { kind: "put", ...rest, key: toBytes(key), value: toBytes(value) } as const;
  return applyWrite(store, write, currentMoment(store));
}

function countSteps(steps: Steps<unknown>): number {
  let count = 1;
  while (steps.next().done !== true) count += 1;
  return count;
}

test("each step encodes or decodes only a few large records", () => {
  const store = emptyStore();
  for (let at = 0; at < 5; at += 1) put(store, `k${at}`, "x".repeat(1_048_576));
  expect(countSteps(encodeStore(store, currentMoment(store)))).toBe(9);
  expect(countSteps(decodeStore(finish(encodeStore(store, currentMoment(store)))))).toBe(5);
});

test("keys that had no value at the snapshot's revision are skipped a few per step", () => {
  const store = emptyStore();
  const before = currentMoment(store).data;
  for (let at = 0; at < 1_000; at += 1) put(store, `k${at}`, "x");
  expect([...recordsAt(store.data, before)]).toEqual([null, null, null, null]);
});

test("one large value among many small ones does not inflate the buffer", () => {
  const store = emptyStore();
  put(store, "!", "x".repeat(5_000_000));
  for (let at = 0; at < 5_000; at += 1) put(store, `k${at}`, "x");
  const state = finish(encodeStore(store, currentMoment(store)));
  expect(state.buffer.byteLength).toBeLessThan(1.5 * state.length);
});

test("concurrent writes are in neither the snapshot nor its hash", () => {
  const [store, hashes] = [emptyStore(), hasher()];
  const write = (from: number, count: number, value: string) => {
    for (let at = from; at < from + count; at += 1) {
      for (const version of put(store, `k${at % 700}`, value)) hashes.recordChange("data", version);
    }
  };
  write(0, 1_000, "before");
  const moment = currentMoment(store);
  const [encoding, hashing] = [encodeStore(store, moment), hashes.hash(moment)];
  for (const steps of [encoding, hashing]) steps.next();
  write(500, 400, "after");
  const restored = finish(decodeStore(finish(encoding))) ?? expect.fail();
  expect(currentMoment(restored)).toEqual(moment);
  const hash = finish(hashing);
  expect(finish(finish(createHasherForStore(restored, sha256Bytes)).hash(moment))).toBe(hash);
  expect(finish(hashes.hash(currentMoment(store)))).not.toBe(hash);
});
