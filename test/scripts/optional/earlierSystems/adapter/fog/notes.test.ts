import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openNotes } from "../../../../../../scripts/optional/earlierSystems/adapter/fog/notes.ts";

async function createPath(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "notes-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  return join(folder, "adapter.key.fog.json");
}

test("notes of format 1 are read, and survive a restart together with new ones", async () => {
  const file = await createPath();
  await writeFile(
    file,
    '{"format":1,"jobs":[{"id":"j1","createdMs":5,"name":"sums","sla":"silver"}],"devices":[]}',
  );
  const phone = { id: "p1", address: "0xab", type: "ios", battery: 40 };
  await openNotes(file, expect.fail).setDevice(phone);
  const notes = openNotes(file, expect.fail);
  expect([notes.findDevice("p1"), notes.findDevice("0xAB")]).toEqual([phone, phone]);
  expect(notes.findJob("j1", 5)).toMatchObject({ name: "sums", sla: "silver" });
  // A new cluster gives out the same ids again.
  expect(notes.findJob("j1", 6)).toBeUndefined();
});

test("notes of another format are refused instead of being overwritten", async () => {
  const file = await createPath();
  await writeFile(file, '{"format":2}');
  expect(() => openNotes(file, expect.fail)).toThrow("expected notes of format 1");
});
