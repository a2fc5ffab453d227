import { expect, test } from "vitest";
import { measureStoreSize } from "../../../node/src/runtime/state/replicated.ts";
import {
  encodeRaiseVersion,
  manifestsVersion,
} from "../../../node/src/stateMachine/clusterVersion.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import {
  makeDelete,
  makeValue,
  openMember,
  type TestMember,
} from "../storage/storeFiles/member.ts";

const noSpace = "database space exceeded";

/** @returns the number of puts that were accepted */
async function fill(member: TestMember, prefix = "k"): Promise<number> {
  for (let count = 0; count < 100; count += 1) {
    const error = await member.put(`${prefix}${count}`, makeValue("v", 10_000)).catch(String);
    if (typeof error !== "string") continue;
    expect(error).toContain(noSpace);
    return count;
  }
  return 100;
}

test("values in files count towards the disk quota, and deleting them makes room", async () => {
  const quota = { quotaBytes: 50_000, diskQuotaBytes: 200_000 };
  const member = await openMember({ quota });
  expect(await fill(member)).toBe(20);
  const size = measureStoreSize(member.machine.store(), quota);
  expect([size.isFull, size.liveBytes > size.quotaBytes]).toEqual([true, true]);
  await member.transact({ success: [makeDelete("k", { range_end: toBytes("l") })] });
  expect(await fill(member, "m")).toBe(20);
});

test("values count towards the memory quota until the cluster version stores snapshots as manifests", async () => {
  const member = await openMember({ quota: { quotaBytes: 50_000 }, version: manifestsVersion - 1 });
  expect(await fill(member)).toBe(5);
  await member.execute(encodeRaiseVersion(manifestsVersion));
  expect(await fill(member)).toBe(100);
});

test("overwrites never fill the disk quota, as their history is compacted", async () => {
  const member = await openMember({ quota: { diskQuotaBytes: 100_000 } });
  for (let count = 0; count < 100; count += 1) await member.put("k", makeValue("v", 10_000));
  expect(member.machine.store().data.fileBytes).toBeLessThan(100_000);
});

test("with full disks, deleted values are compacted although puts are refused", async () => {
  let areFull = false;
  const member = await openMember({ quota: { areDisksFull: () => areFull } });
  for (let at = 0; at < 9; at += 1) await member.put(`k${at}`, makeValue("v", 1_000_000));
  areFull = true;
  expect(await fill(member)).toBe(0);
  await member.transact({ success: [makeDelete("k", { range_end: toBytes("l") })] });
  let accepted = 0;
  for (let attempt = 0; attempt < 10; attempt += 1) accepted += await fill(member);
  expect(accepted).toBe(1);
  expect(member.machine.store().data.fileBytes).toBe(10_016);
});
