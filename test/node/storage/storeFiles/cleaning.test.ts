import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { makeValue, openMember, restart, type TestMember } from "./member.ts";

const bytes = 1_000_000;

/** One file with a live value at its start, a live one at its end, and 19 MB between them that are compacted. */
async function startWasteful() {
  const member = await openMember();
  await member.put("first", makeValue("first"));
  for (let at = 0; at < 20; at += 1) await member.put("hot", makeValue(`${at}`, bytes));
  await member.put("last", "short");
  const replaced = member.find("hot")?.previous;
  await member.snapshot();
  return { member, replaced, path: member.placeOf("first").path };
}

async function cleanOnce(member: TestMember): Promise<void> {
  await member.compact();
  member.files.maintain(member.machine.store());
  await expect.poll(member.files.wantsSnapshot).toBe(true);
}

test("garbage collection frees compacted values, but only once the new snapshot is durable", async () => {
  const { member, path } = await startWasteful();
  await cleanOnce(member);
  const snapshot = await member.capture();
  if (snapshot === null) throw new Error("expected a snapshot");
  expect(existsSync(path)).toBe(true);
  await member.journal.write([{ kind: "snapshot", snapshot, keepAfter: snapshot.at.index }]);
  await expect.poll(() => member.measure(".values")).toBe(bytes + 1_000 + 2 * 16);
  const restarted = await restart(member);
  expect(await restarted.read("first")).toBe(makeValue("first"));
  expect(await restarted.read("hot")).toBe(makeValue("19", bytes));
});

test("value files are kept while a reader uses them, even if their versions are compacted meanwhile", async () => {
  const { member, replaced, path } = await startWasteful();
  const { release } = member.files.values.hold();
  await cleanOnce(member);
  await member.snapshot();
  // These push the value out of the cache.
  for (let at = 0; at < 17; at += 1) await member.put(`other${at}`, makeValue("other", bytes));
  expect(replaced?.value).toBe(makeValue("18", bytes));
  release();
  await expect.poll(() => existsSync(path)).toBe(false);
});

test("files that no snapshot references are deleted once the store is up to date", async () => {
  const before = await openMember();
  await before.put("kept", makeValue("kept"));
  await before.snapshot();
  await before.journal.close();
  const interrupted = await openMember({ directory: before.directory });
  await interrupted.put("in the log only", makeValue("log"));
  await interrupted.capture();
  await interrupted.journal.close();
  const member = await openMember({ directory: before.directory });
  const count = () => [member.list(".values").length, member.list(".index").length];
  expect(count()).toEqual([2, 2]);
  member.files.maintain(member.machine.store());
  await expect.poll(count).toEqual([1, 1]);
  expect(await member.read("kept")).toBe(makeValue("kept"));
});

test("a reader whose value was compacted and deleted is not told that the disk is damaged", async () => {
  const { member, replaced, path } = await startWasteful();
  await cleanOnce(member);
  await member.snapshot();
  await expect.poll(() => existsSync(path)).toBe(false);
  for (let at = 0; at < 17; at += 1) await member.put(`other${at}`, makeValue("other", bytes));
  expect(() => replaced?.value).toThrow("was compacted while it was being read");
});
