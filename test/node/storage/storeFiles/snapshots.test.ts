import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createStateMachine } from "../../../../node/src/stateMachine/stateMachine.ts";
import { realDisk } from "../../../../node/src/storage/disk.ts";
import { parseManifest } from "../../../../node/src/storage/storeFiles/manifest.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { StoredVersion } from "../../../../node/src/store/storedValues.ts";
import { storeOptions } from "../../../support/storeCommands.ts";
import { faultyDisk } from "../faultyDisk.ts";
import { flipBit, openTestJournal } from "../sample.ts";
import { makeDelete, makeValue, openMember, restart, run, type TestMember } from "./member.ts";

const key = fc.constantFrom("a", "b", "c", "d", "service/e");
const action = fc.oneof(
  { weight: 6, arbitrary: fc.record({ put: key, bytes: fc.constantFrom(0, 255, 256, 3_000) }) },
  { weight: 2, arbitrary: fc.record({ remove: key }) },
  { weight: 3, arbitrary: fc.constantFrom("snapshot" as const, "restart" as const) },
  { weight: 1, arbitrary: fc.record({ compactBack: fc.nat(3) }) },
);

test("a file-backed store equals an in-memory store, through snapshots, compactions and restarts", async () => {
  const property = fc.property(fc.array(action, { size: "medium" }), async (actions) => {
    let member = await openMember();
    const inMemory = createStateMachine(storeOptions);
    finish(inMemory.restore(await run(member.machine.capture()), 1));
    for (const [number, each] of [...actions, "restart" as const].entries()) {
      member.followers.splice(0, 1, inMemory);
      if (each === "snapshot") await member.snapshot();
      else if (each === "restart") member = await restart(member);
      else if ("put" in each)
        await member.put(each.put, makeValue(`${number}`).slice(0, each.bytes));
      else if ("remove" in each) await member.transact({ success: [makeDelete(each.remove)] });
      else {
        const { data, compacted } = inMemory.committed();
        if (data - each.compactBack > compacted) await member.compact(data - each.compactBack);
      }
    }
    expect(await run(member.machine.capture())).toEqual(finish(inMemory.capture()));
    expect(await run(member.machine.hash())).toBe(finish(inMemory.hash()));
    await member.journal.close();
  });
  await fc.assert(property, { numRuns: 12 });
});

test("values of 256 bytes or more are stored in files, unless services read them", async () => {
  const member = await openMember();
  await member.put("short", makeValue("s", 255));
  await member.put("long", makeValue("l", 256));
  await member.put("service/long", makeValue("l", 256));
  const stored = ["short", "long", "service/long"].map((name) => member.find(name));
  expect(stored.map((version) => version instanceof StoredVersion)).toEqual([false, true, false]);
});

async function fill(member: TestMember, count: number): Promise<void> {
  for (let at = 0; at < count; at += 1) await member.put(`k${at}`, makeValue(`${at}`, 10_000));
}

test("a snapshot rewrites no values, and only the changed part of the index", async () => {
  const member = await openMember();
  await fill(member, 100);
  const first = await member.snapshot();
  const [valueBytes, indexBytes] = [member.measure(".values"), member.measure(".index")];
  await member.put("k0", makeValue("new", 10_000));
  const second = await member.snapshot();
  expect(member.measure(".values") - valueBytes).toBe(10_016);
  expect(member.measure(".index") - indexBytes).toBeLessThan(400);
  expect(Math.max(first.state.length, second.state.length)).toBeLessThan(1_000);
});

test("the index is rewritten in full when its incremental changes have grown larger than it", async () => {
  const member = await openMember();
  const lengths: (number | undefined)[] = [];
  for (const count of [10, 5, 10, 1]) {
    await fill(member, count);
    lengths.push(parseManifest((await member.snapshot()).state)?.index.length);
  }
  expect(lengths).toEqual([1, 2, 3, 1]);
});

test("a manifest is refused with another key, at another position, or with any changed byte", async () => {
  const member = await openMember();
  await fill(member, 2);
  const snapshot = await member.snapshot();
  const unsealed = { fault: { code: "storage.unsealed" } };
  const moved = { ...snapshot, at: { ...snapshot.at, index: snapshot.at.index + 1 } };
  await expect(member.restore(moved)).rejects.toMatchObject(unsealed);
  for (let at = 0; at < snapshot.state.length; at += 1) {
    const state = Uint8Array.from(snapshot.state, (byte, place) => byte ^ Number(place === at));
    await expect(member.restore({ ...snapshot, state })).rejects.toThrow();
  }
  await member.journal.close();
  const stranger = openMember({ directory: member.directory, sealKey: new Uint8Array(32) });
  await expect(stranger).rejects.toMatchObject(unsealed);
});

test.each([
  ["a flipped bit", (path: string) => flipBit(path, readFileSync(path).length - 1)],
  ["a missing file", (path: string) => rmSync(path)],
])("%s in the index counts as a damaged snapshot", async (_, damage) => {
  const member = await openMember();
  await fill(member, 2);
  await member.snapshot();
  await member.journal.close();
  damage(join(member.directory, member.list(".index")[0] ?? ""));
  const { journal } = await openTestJournal(member.directory);
  expect(journal.recovered).toMatchObject({ snapshot: null, damage: { isAccepted: false } });
});

test("a snapshot that fails on a full disk is reported and leaves no file, and the next snapshot is complete", async () => {
  const disk = faultyDisk(realDisk("none"));
  const member = await openMember({ disk });
  await fill(member, 3);
  disk.fail({ code: "ENOSPC", arrivingBytes: 7, strikes: (path) => path.endsWith(".index") });
  expect(await member.capture()).toBeNull();
  expect(member.journal.health()).toMatchObject({ reason: expect.stringContaining("ENOSPC") });
  expect(readdirSync(member.directory).filter((name) => name.endsWith(".index"))).toEqual([]);
  disk.heal();
  await member.snapshot();
  expect(member.journal.health()).toEqual({ ok: true });
  expect(await (await restart(member)).read("k2")).toBe(makeValue("2", 10_000));
});

test("values that the disk refuses can be read meanwhile, and no manifest references them", async () => {
  const disk = faultyDisk(realDisk("none"));
  const member = await openMember({ disk });
  disk.fail({ code: "EIO", arrivingBytes: 100, strikes: (path) => path.endsWith(".values") });
  for (let at = 0; at < 20; at += 1) await member.put(`k${at}`, makeValue(`${at}`, 1_000_000));
  let isCaptured = false;
  const capturing = member.capture().finally(() => {
    isCaptured = true;
  });
  await expect.poll(() => member.journal.health().ok).toBe(false);
  expect(await member.read("k0")).toBe(makeValue("0", 1_000_000));
  expect([isCaptured, member.files.values.drained() === null]).toEqual([false, false]);
  disk.heal();
  expect(await capturing).not.toBeNull();
  expect(await (await restart(member)).read("k0")).toBe(makeValue("0", 1_000_000));
});
