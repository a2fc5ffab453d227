import { existsSync, rmSync, truncateSync } from "node:fs";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Snapshot } from "../../../../node/src/consensus/state/snapshot.ts";
import { notCached, type StoredVersion } from "../../../../node/src/store/storedValues.ts";
import { makeBoot } from "../../consensus/support.ts";
import { flipBit } from "../sample.ts";
import { makeValue, openMember, type TestMember } from "./member.ts";

/** All three members have the key `old`. The follower has missed the key `new`. */
async function startLagging() {
  const [leader, follower, third] = [await openMember(), await openMember(), await openMember()];
  leader.followers.push(third.machine, follower.machine);
  await leader.put("old", makeValue("old"));
  await follower.snapshot();
  leader.followers.pop();
  const missed: Uint8Array[] = [];
  leader.followers.push({
    apply({ payload }) {
      missed.push(payload.slice());
      return null;
    },
  });
  await leader.put("new", makeValue("new"));
  follower.others.push(leader.answer);
  return { leader, follower, third, missed, snapshot: await leader.snapshot() };
}

function evict(member: TestMember, key: string): void {
  Object.assign(member.find(key) ?? {}, { cachePosition: notCached });
}

function damage(member: TestMember, key: string): void {
  const { path, offset } = member.placeOf(key);
  flipBit(path, offset + 100);
  evict(member, key);
}

/** @returns the number of bytes that were requested from the sender's value files */
async function fetch(follower: TestMember, snapshot: Snapshot, sender = 0): Promise<number> {
  let bytes = 0;
  const state = await follower.files.fetch(snapshot, (request) => {
    if (request.name.endsWith(".values")) bytes += request.length;
    return follower.client.fetchPieceFrom(makeBoot(sender))(request);
  });
  expect(state).not.toBeNull();
  return bytes;
}

/** Installs a fetched snapshot, and restarts without any other member, so that only the disk counts. */
async function installAndRestart(follower: TestMember, snapshot: Snapshot): Promise<TestMember> {
  await follower.restore(snapshot);
  await follower.journal.write([{ kind: "install", snapshot: follower.localize(snapshot) }]);
  follower.others.length = 0;
  follower.files.maintain(follower.machine.store());
  await follower.journal.close();
  return await openMember({ directory: follower.directory });
}

async function expectBothValues(member: TestMember): Promise<void> {
  for (const key of ["old", "new"]) expect(await member.read(key)).toBe(makeValue(key));
}

test("installing a snapshot does not replace an intact value with a damaged copy", async () => {
  const { leader, follower, snapshot } = await startLagging();
  const place = follower.placeOf("old");
  damage(leader, "old");
  expect(await fetch(follower, snapshot)).toBe(1_016);
  const restarted = await installAndRestart(follower, snapshot);
  await expectBothValues(restarted);
  expect(restarted.placeOf("old")).toEqual(place);
});

test("a follower's own damaged value is reported, and fetched with the snapshot", async () => {
  const { follower, snapshot } = await startLagging();
  damage(follower, "old");
  expect(await fetch(follower, snapshot)).toBe(2 * 1_016);
  expect(follower.counted).toContain("values_damaged_total");
  await expectBothValues(await installAndRestart(follower, snapshot));
});

test("a value that is damaged at the sender comes from a third member, and the sender repairs it", async () => {
  const { leader, follower, third, snapshot } = await startLagging();
  damage(leader, "new");
  for (const member of [leader, follower]) member.others.push(third.answer);
  await fetch(follower, snapshot);
  await expect.poll(() => leader.counted).toContain("values_repaired_total");
  leader.others.length = 0;
  await expectBothValues(leader);
  await expectBothValues(await installAndRestart(follower, snapshot));
});

test("a value whose only intact copy is in the follower's log survives the snapshot", async () => {
  const { leader, follower, missed, snapshot } = await startLagging();
  damage(leader, "new");
  follower.unapplied.push(...missed);
  await fetch(follower, snapshot);
  await expectBothValues(await installAndRestart(follower, snapshot));
});

test("a value whose only intact copy is in a deleted, open file survives the snapshot", async () => {
  const { leader, follower, snapshot } = await startLagging();
  damage(leader, "old");
  evict(follower, "old");
  await follower.read("old");
  evict(follower, "old");
  rmSync(follower.placeOf("old").path);
  await fetch(follower, snapshot);
  await expectBothValues(await installAndRestart(follower, snapshot));
});

test("the last copy of a value survives a snapshot during which it cannot be read", async () => {
  const { leader, follower, snapshot } = await startLagging();
  damage(leader, "old");
  damage(follower, "old");
  await fetch(follower, snapshot);
  // The bit flips back, as when a disk's read errors end.
  damage(follower, "old");
  await expectBothValues(await installAndRestart(follower, snapshot));
});

test("a value that no reachable member has is reported as missing, and does not block the snapshot", async () => {
  const { leader, follower, third, snapshot } = await startLagging();
  truncateSync(leader.placeOf("new").path, 0);
  evict(leader, "new");
  await fetch(follower, snapshot);
  await follower.restore(snapshot);
  expect(follower.files.integrity().uncheckedBytes).toBeGreaterThan(0);
  follower.files.maintain(follower.machine.store());
  await expect
    .poll(follower.files.integrity)
    .toMatchObject({ missingValues: 1, uncheckedBytes: 0 });
  follower.others.push(third.answer);
  await expectBothValues(follower);
  expect(follower.files.integrity()).toMatchObject({
    damagedValues: 0,
    missingValues: 0,
    repairedValues: 0,
  });
});

test("a missing value that turns up before the next offer is installed with that offer", async () => {
  const { leader, follower, snapshot } = await startLagging();
  const { cachePosition } = follower.find("old") as StoredVersion;
  for (const member of [leader, follower]) damage(member, "old");
  await fetch(follower, snapshot);
  Object.assign(follower.find("old") ?? {}, { cachePosition });
  await fetch(follower, snapshot);
  await expectBothValues(await installAndRestart(follower, snapshot));
});

test("values that one leader has sent are not fetched again from the next leader", async () => {
  const { follower, third, snapshot } = await startLagging();
  await fetch(follower, snapshot);
  follower.others.push(third.answer);
  const next = await third.snapshot();
  expect(await fetch(follower, next, 1)).toBe(0);
  await expectBothValues(await installAndRestart(follower, next));
});

test("a follower ends up with exactly the values of which any member had an intact copy", async () => {
  const damagedAt = fc.tuple(fc.boolean(), fc.boolean(), fc.boolean());
  const property = fc.property(
    fc.array(damagedAt, { minLength: 6, maxLength: 12 }),
    fc.nat(6),
    async (keys, receivedCount) => {
      const members = [await openMember(), await openMember(), await openMember()] as const;
      const [leader, follower, third] = members;
      leader.followers.push(third.machine, follower.machine);
      for (const key of keys.keys()) {
        if (key === receivedCount) leader.followers.pop();
        await leader.put(`${key}`, makeValue(`${key}`, 300 + key * 9_000));
        if (key % 4 === 3) await leader.snapshot();
      }
      const intact = new Set<number>();
      for (const member of [follower, third]) await member.snapshot();
      const snapshot = await leader.snapshot();
      for (const [key, isDamaged] of keys.entries()) {
        for (const [position, member] of members.entries()) {
          if (member.find(`${key}`) === null) continue;
          if (isDamaged[position]) damage(member, `${key}`);
          else intact.add(key);
        }
      }
      follower.others.push(leader.answer, third.answer);
      await fetch(follower, snapshot);
      const restarted = await installAndRestart(follower, snapshot);
      for (const key of keys.keys()) {
        const expected = intact.has(key) ? makeValue(`${key}`, 300 + key * 9_000) : "lost";
        expect(await restarted.read(`${key}`).catch(() => "lost")).toBe(expected);
      }
    },
  );
  await fc.assert(property, { numRuns: 10 });
});

test("the replaced files are deleted even if the snapshot was durable before it was read", async () => {
  const [leader, follower] = [await openMember(), await openMember()];
  await follower.put("replaced", makeValue("replaced"));
  await follower.snapshot();
  follower.files.maintain(follower.machine.store());
  const { path } = follower.placeOf("replaced");
  for (const key of ["old", "new"]) await leader.put(key, makeValue(key));
  follower.others.push(leader.answer);
  const snapshot = await leader.snapshot();
  await fetch(follower, snapshot);
  await follower.journal.write([{ kind: "install", snapshot: follower.localize(snapshot) }]);
  await follower.restore(snapshot);
  await expect.poll(() => existsSync(path)).toBe(false);
  await expectBothValues(follower);
});
