import { cpSync, readFileSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { deflateRawSync } from "node:zlib";
import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import {
  encodeRaiseVersion,
  secrecyVersion,
} from "../../../../node/src/stateMachine/clusterVersion.ts";
import { needsMasks } from "../../../../node/src/storage/storeFiles/cleaning.ts";
import { getOpenFile } from "../../../../node/src/storage/storeFiles/valueReader.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { versionAt } from "../../../../node/src/store/keyspace.ts";
import { StoredVersion } from "../../../../node/src/store/storedValues.ts";
import { readDirectory } from "../../../../scripts/store/directory.ts";
import { readValue } from "../../../../scripts/store/directoryValues.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { flipBit } from "../sample.ts";
import { makeValue, openMember, restart, type TestMember } from "./member.ts";

const secret = makeValue("secret");
const openOldMember = () => openMember({ version: secrecyVersion - 1 });
const readValueFiles = (member: TestMember) =>
  Buffer.concat(member.list(".values").map((name) => readFileSync(join(member.directory, name))));

function expectMasked(member: TestMember, valueCount: number): void {
  const bytes = readValueFiles(member);
  expect(bytes.length).toBe(valueCount * 1_016);
  expect(deflateRawSync(bytes).length).toBeGreaterThan(bytes.length);
}

async function maskOldValues(member: TestMember): Promise<void> {
  const paths = member.list(".values");
  await expect
    .poll(() => {
      member.files.maintain(member.machine.store());
      return member.files.wantsSnapshot();
    })
    .toBe(true);
  await member.snapshot();
  await expect
    .poll(() => member.list(".values").filter((name) => paths.includes(name)))
    .toEqual([]);
}

test("a right guess beside a secret cannot be compressed, before or after a restart", async () => {
  const first = await openMember();
  await first.put("secret", secret);
  await first.put("guess", secret);
  const member = await restart(first);
  await member.put("later guess", secret);
  await member.snapshot();
  expectMasked(member, 3);
  expect(await member.read("secret")).toBe(secret);
});

test("values stay as 0.7.0 reads them until the raised version is committed", async () => {
  const member = await openOldMember();
  await member.put("before", secret);
  member.machine.propose(encodeRaiseVersion(secrecyVersion), {
    index: 9,
    term: term(2),
    timeMs: 1_000,
  });
  await member.put("after the raise was dropped", secret);
  const { state } = await member.snapshot();
  const file = readValueFiles(member);
  expect([file.indexOf(secret), file.lastIndexOf(secret)]).toEqual([16, 1_032]);
  expect(Buffer.from(state).includes("masksValues")).toBe(false);
});

test.each(["running", "restarted"])("a %s member masks its old values", async (state) => {
  const old = await openOldMember();
  await old.put("old", secret);
  await old.snapshot();
  await old.execute(encodeRaiseVersion(secrecyVersion));
  await old.put("new", secret);
  const member = state === "running" ? old : await restart(old);
  await maskOldValues(member);
  expectMasked(member, 2);
  const restarted = await restart(member);
  expect([await restarted.read("old"), await restarted.read("new")]).toEqual([secret, secret]);
  expect(restarted.files.integrity().repairedValues).toBe(0);
});

test("old values wait for their masks while the disk has no space to spare", async () => {
  const member = await openOldMember();
  await member.put("old", secret);
  const version = member.find("old");
  const file = version instanceof StoredVersion ? getOpenFile(version) : expect.fail();
  expect([needsMasks(file, 2_000), needsMasks(file, 3_000)]).toEqual([false, true]);
});

test("a member that does not know the version yet masks the old values of a snapshot", async () => {
  const [leader, follower] = [await openOldMember(), await openOldMember()];
  await leader.put("old", secret);
  await leader.execute(encodeRaiseVersion(secrecyVersion));
  await leader.put("new", secret);
  const snapshot = await leader.snapshot();
  expect(readValueFiles(leader).includes(secret)).toBe(true);
  await follower.files.fetch(snapshot, leader.files.readPiece);
  expectMasked(follower, 2);
  await follower.restore(snapshot);
  expect([await follower.read("old"), await follower.read("new")]).toEqual([secret, secret]);
});

test("a repeated transfer leaves the bytes that have arrived as they are", async () => {
  const [leader, first] = [await openOldMember(), await openOldMember()];
  await leader.put("old", secret);
  await first.files.fetch(await leader.snapshot(), leader.files.readPiece);
  await first.journal.close();
  await leader.execute(encodeRaiseVersion(secrecyVersion));
  const follower = await openMember({ directory: first.directory });
  const before = readValueFiles(follower);
  expect(
    await follower.files.fetch(await leader.snapshot(), leader.files.readPiece),
  ).not.toBeNull();
  expect(before.includes(secret)).toBe(true);
  expect(readValueFiles(follower)).toEqual(before);
});

test.each([
  ["a flipped salt", (path: string) => flipBit(path, 3)],
  ["a file that ends within the salt", (path: string) => truncateSync(path, 3)],
])("a value is masked again when %s is repaired", async (_, damage) => {
  const [other, first] = [await openMember(), await openMember()];
  first.followers.push(other.machine);
  await first.put("secret", secret);
  const member = await restart(first, () => damage(first.placeOf("secret").path));
  member.others.push(other.answer);
  expect(await member.read("secret")).toBe(secret);
  expect(member.files.integrity().repairedValues).toBe(1);
  expectMasked(member, 1);
});

test("the frozen file with an unmasked and a masked value opens in `store` and in a member", async () => {
  const directory = temporaryFolder();
  cpSync(join(import.meta.dirname, "../../released/value-mask-1"), directory, { recursive: true });
  const { data } = readDirectory(directory, false);
  for (const key of ["old", "new"]) {
    const version = versionAt(data, toBytes(key), Infinity) ?? expect.fail();
    expect(readValue(version, [])?.toString()).toBe(makeValue(key));
  }
  const member = await openMember({ directory });
  expect(await member.read("old")).toBe(makeValue("old"));
  expect(await member.read("new")).toBe(makeValue("new"));
});
