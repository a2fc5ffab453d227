import { expect, test } from "vitest";
import {
  createRecentReads,
  stateAgeMsMax,
} from "../../../../node/src/chain/contract/recentReads.ts";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import type { Admission } from "../../../../node/src/runtime/attestation.ts";
import {
  admissionsMax,
  createAdmissionCache,
} from "../../../../node/src/runtime/contract/admissionCache.ts";
import { createEntry, createMachine } from "./knowledge.ts";

const { admission } = createEntry(0);

const changed = { ...admission, tcbUpToDateRequired: true };

/** Its clock advances whenever it is read. */
function createCache(images: readonly number[]) {
  let nowMs = 0;
  const cache = createAdmissionCache(undefined, () => ++nowMs);
  cache.adopt(
    images.map((image) => createEntry(image)),
    -1_000,
  );
  return cache;
}

test("an admission keeps its age until a read of it succeeds", async () => {
  const cache = createCache([1]);
  await cache.refresh(() => Promise.reject(unreachable("it is down")));
  expect(cache.get(createMachine(1))).toEqual({
    ...createEntry(1),
    readAtMs: -1_000,
    isStored: true,
  });
  expect(cache.ageMs()).toBeGreaterThan(1_000);
  await cache.refresh(async () => admission);
  expect(cache.get(createMachine(1))).not.toHaveProperty("isStored");
  expect(cache.ageMs()).toBeLessThan(1_000);
  expect(cache.version()).toBe(0);
});

test("a revoked image is dropped for all devices, and other images stay", async () => {
  const cache = createCache([1, 2]);
  const elsewhere = { ...createMachine(1), deviceId: "0d".repeat(32) };
  await cache.readThrough(elsewhere, async () => createEntry(1, false).admission);
  expect(cache.list().map(({ machine }) => machine)).toEqual([elsewhere, createMachine(2)]);
  expect(cache.version()).toBe(1);
});

test("an admission that a read contradicts comes back by a read, and not from the disk", async () => {
  const cache = createCache([1]);
  await cache.readThrough(createMachine(2), async () => changed);
  cache.adopt([createEntry(1), createEntry(3)], 0);
  expect(cache.list()).toEqual([{ machine: createMachine(2), admission: changed }]);
  await cache.refresh(async () => changed);
  expect(cache.get(createMachine(1))?.admission).toEqual(changed);
});

test("the cache forgets a read that began before the allow-lists changed", async () => {
  const cache = createCache([]);
  const { promise, resolve } = Promise.withResolvers<Admission>();
  const readings = [1, 2].map((image) => cache.readThrough(createMachine(image), () => promise));
  await cache.readThrough(createMachine(1), async () => changed);
  resolve(admission);
  await Promise.all(readings);
  expect(cache.list()).toEqual([{ machine: createMachine(1), admission: changed }]);
});

test("a full cache forgets the machine that was read longest ago", async () => {
  const cache = createCache(Array.from({ length: admissionsMax }, (_, at) => at));
  for (const image of [0, admissionsMax])
    await cache.readThrough(createMachine(image), async () => admission);
  const kept = [0, 1, 2, admissionsMax].map((image) => cache.get(createMachine(image)) !== null);
  expect(kept).toEqual([true, false, true, true]);
});

test("reading a machine again does not change the list, so nothing has to be stored", async () => {
  const cache = createCache([1, 2]);
  const before = cache.list();
  await cache.readThrough(createMachine(1), async () => admission);
  expect(cache.list()).toEqual(before);
});

test("a reused result does not overrule a later read that is under way", async () => {
  const machine = createMachine(1);
  let response = Promise.resolve(admission);
  const { readAdmission } = createRecentReads({
    readView: () => expect.unreachable(),
    blockAt: () => expect.unreachable(),
    readAdmission: () => response,
  });
  const cache = createAdmissionCache();
  await cache.readThrough(machine, readAdmission);
  const { promise, resolve } = Promise.withResolvers<Admission>();
  response = promise;
  const reading = cache.readThrough(machine, readAdmission);
  await cache.refresh(readAdmission, stateAgeMsMax);
  resolve(changed);
  await reading;
  expect(cache.get(machine)?.admission).toEqual(changed);
});

test("an admission's age includes the lag at its read, even after the endpoints have caught up", async () => {
  let lagMs = 9_000;
  const cache = createAdmissionCache(
    undefined,
    () => 0,
    () => lagMs,
  );
  await cache.readThrough(createMachine(1), async () => admission);
  lagMs = 0;
  expect(cache.ageMs()).toBe(9_000);
});
