import { expect, test } from "vitest";
import type { Admission } from "../../../../node/src/runtime/attestation.ts";
import {
  admissionsMax,
  createAdmissionCache,
} from "../../../../node/src/runtime/contract/admissionCache.ts";
import { createEntry, createMachine } from "./knowledge.ts";

const { admission } = createEntry(0);

test("the cache forgets a read that began before the allow-lists changed", async () => {
  const cache = createAdmissionCache([createEntry(1)]);
  const { promise, resolve } = Promise.withResolvers<Admission>();
  const reading = cache.readThrough(createMachine(2), () => promise);
  cache.clear();
  resolve(admission);
  expect([await reading, cache.list()]).toEqual([admission, []]);
});

test("a full cache forgets the machine that was read longest ago", async () => {
  const cache = createAdmissionCache(
    Array.from({ length: admissionsMax }, (_, at) => createEntry(at)),
  );
  for (const image of [0, admissionsMax])
    await cache.readThrough(createMachine(image), async () => admission);
  const kept = [0, 1, 2, admissionsMax].map((image) => cache.get(createMachine(image)) !== null);
  expect(kept).toEqual([true, false, true, true]);
});

test("reading a machine again does not change the list, so nothing has to be stored", async () => {
  const cache = createAdmissionCache([createEntry(1), createEntry(2)]);
  const before = cache.list();
  await cache.readThrough(createMachine(1), async () => admission);
  expect(cache.list()).toEqual(before);
});
