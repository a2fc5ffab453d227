import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { flipBit } from "../sample.ts";
import { makeValue, openMember, restart, type TestMember } from "./member.ts";

/** A member that has restarted, and has checked its values since. */
async function startChecked() {
  const [before, other] = [await openMember(), await openMember()];
  before.followers.push(other.machine);
  for (const key of ["a", "b"]) await before.put(key, makeValue(key));
  const member = await restart(before);
  expect(member.files.integrity().uncheckedBytes).toBe(2 * 1_016);
  await expect.poll(() => maintain(member).uncheckedBytes).toBe(0);
  return { member, other };
}

function maintain(member: TestMember) {
  member.files.maintain(member.machine.store());
  return member.files.integrity();
}

function skipToNextRound(member: TestMember): void {
  const now = performance.now.bind(performance);
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + 60_000);
  onTestFinished(() => clock.mockRestore());
  maintain(member);
}

test("the periodic check repairs a value that no client reads, and reports it until then", async () => {
  const { member, other } = await startChecked();
  const { path, offset } = member.placeOf("b");
  const intact = readFileSync(path);
  const response = Promise.withResolvers<void>();
  member.others.push((request) => response.promise.then(() => other.answer(request)));
  flipBit(path, offset + 100);
  skipToNextRound(member);
  await expect
    .poll(member.files.integrity)
    .toMatchObject({ damagedValues: 1, missingValues: 0, uncheckedBytes: 2 * 1_016 });
  response.resolve();
  await expect.poll(() => maintain(member)).toMatchObject({ damagedValues: 0, uncheckedBytes: 0 });
  expect(readFileSync(path)).toEqual(intact);
});

test("the periodic check saves a deleted file that is still open, without any other member", async () => {
  const { member } = await startChecked();
  const { path } = member.placeOf("a");
  const intact = readFileSync(path);
  rmSync(path);
  skipToNextRound(member);
  await expect.poll(() => readFileSync(path)).toEqual(intact);
});

test.each([".index", "snapshot"])(
  "the periodic check has a damaged %s written again",
  async (suffix) => {
    const { member } = await startChecked();
    flipBit(join(member.directory, member.list(suffix)[0] ?? ""), 30);
    skipToNextRound(member);
    await expect.poll(member.files.wantsSnapshot).toBe(true);
    const restarted = await restart(member);
    expect(restarted.journal.recovered.damage).toBeUndefined();
    expect(await restarted.read("a")).toBe(makeValue("a"));
  },
);

test("the reported size counts files that the store no longer uses", async () => {
  const { member } = await startChecked();
  await member.put("c", makeValue("c"));
  await member.compact();
  await member.capture();
  expect(member.files.usage().bytes).toBe(member.measure(".values") + member.measure(".index"));
});
