import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { notCached } from "../../../../node/src/store/storedValues.ts";
import { flipBit } from "../sample.ts";
import { makePut, makeValue, openMember, restart, run } from "./member.ts";

type ValueLocation = { readonly path: string; readonly offset: number };

/** Two members with the same keys. The first has restarted after `damage` to the value of `b`. */
async function startDamaged(damage: (place: ValueLocation) => void) {
  const [before, other] = [await openMember(), await openMember()];
  before.followers.push(other.machine);
  for (const key of ["a", "b", "c"]) await before.put(key, makeValue(key));
  const place = before.placeOf("b");
  await before.snapshot();
  const intact = readFileSync(place.path);
  const member = await restart(before, () => damage(place));
  return { member, other, place, intact };
}

const flip = ({ path, offset }: ValueLocation) => flipBit(path, offset + 100);

test.each<[string, (place: ValueLocation) => void]>([
  ["a flipped bit in a value", flip],
  ["a flipped bit in a salt", ({ path, offset }) => flipBit(path, offset)],
  ["a file that is cut off", ({ path, offset }) => truncateSync(path, offset + 5)],
  ["a missing file", ({ path }) => rmSync(path)],
])("%s is reported, and repaired from another member", async (_, damage) => {
  const { member, other, place, intact } = await startDamaged(damage);
  member.others.push(() => Promise.reject(new Error("down")), other.answer);
  for (const key of ["b", "a", "c"]) expect(await member.read(key)).toBe(makeValue(key));
  expect(readFileSync(place.path)).toEqual(intact);
  expect(member.counted).toEqual(
    expect.arrayContaining(["values_damaged_total", "values_repaired_total"]),
  );
  expect(member.lines).toMatchObject([
    { level: "warn", fields: { file: place.path } },
    { level: "info", sentence: "repaired damaged values" },
  ]);
  expect(member.journal.recovered.damage).toBeUndefined();
});

test("the integrity check after a start repairs a value that no client has read", async () => {
  const { member, other, place, intact } = await startDamaged(flip);
  member.others.push(other.answer);
  member.files.maintain(member.machine.store());
  await expect.poll(() => readFileSync(place.path).equals(intact)).toBe(true);
});

test("damage found by a read triggers a check of the other values", async () => {
  const [member, other] = [await openMember(), await openMember()];
  member.followers.push(other.machine);
  member.others.push(other.answer);
  for (const key of ["a", "b"]) await member.put(key, makeValue(key));
  await member.snapshot();
  const { path } = member.placeOf("a");
  const intact = readFileSync(path);
  truncateSync(path, 0);
  Object.assign(member.find("a") ?? {}, { cachePosition: notCached });
  expect(await member.read("a")).toBe(makeValue("a"));
  member.files.maintain(member.machine.store());
  await expect.poll(() => readFileSync(path).equals(intact)).toBe(true);
});

test("a damaged value that no member can supply fails only its own reads, until a member supplies it", async () => {
  const { member, other } = await startDamaged(flip);
  await expect(member.read("b")).rejects.toThrow("the value written at revision 3 is damaged");
  expect(await member.read("a")).toBe(makeValue("a"));
  expect(member.files.usage().unavailableValues).toBe(1);
  member.others.push(other.answer);
  await expect.poll(() => member.read("b")).toBe(makeValue("b"));
  expect(member.files.usage().unavailableValues).toBe(0);
});

test("a wrong value from another member is not accepted", async () => {
  const { member } = await startDamaged(flip);
  const liar = await openMember();
  for (const key of ["a", "b"]) await liar.put(key, makeValue("wrong"));
  member.others.push(liar.answer);
  await expect(member.read("b")).rejects.toMatchObject({ fault: { code: "value.unavailable" } });
});

test("a write that needs a lost value changes nothing, and a plain put replaces it", async () => {
  const { member } = await startDamaged(flip);
  const success = [makePut("a", "1"), makePut("b", "2", { prev_kv: true })];
  await expect(member.transact({ success })).rejects.toThrow("is damaged");
  expect(await member.read("a")).toBe(makeValue("a"));
  await member.put("b", "new");
  expect(await member.read("b")).toBe("new");
});

test("a fetched value that cannot be written is served, and stays marked for repair", async () => {
  const { member, other, place } = await startDamaged(({ path }) => {
    rmSync(path);
    mkdirSync(path);
  });
  member.others.push(other.answer);
  expect(await member.read("b")).toBe(makeValue("b"));
  expect(member.files.usage().unavailableValues).toBe(1);
  expect(member.lines).toMatchObject([{ level: "warn" }, { fields: { file: place.path } }]);
});

test("an unreadable index file fails start-up, and no file is renamed as damaged", async () => {
  const member = await openMember();
  await member.snapshot();
  await member.journal.close();
  const path = join(member.directory, member.list(".index")[0] ?? "");
  renameSync(path, `${path}.away`);
  mkdirSync(path);
  await expect(openMember({ directory: member.directory })).rejects.toThrow("cannot use");
  expect(member.list(".damaged")).toEqual([]);
});

test("a start from a snapshot that contains all values first deletes the value files of the previous start", async () => {
  const first = await openMember({ version: 2 });
  await first.put("a", makeValue("a"));
  const manifest = await first.capture();
  if (manifest === null) throw new Error("expected a snapshot");
  const snapshot = { ...manifest, state: await run(first.machine.capture()) };
  await first.journal.write([{ kind: "snapshot", snapshot, keepAfter: snapshot.at.index }]);
  await first.journal.close();
  const { path } = first.placeOf("a");
  const member = await openMember({ directory: first.directory });
  await expect.poll(() => existsSync(path)).toBe(false);
  expect(await member.read("a")).toBe(makeValue("a"));
});
