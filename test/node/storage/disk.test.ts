import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { realDisk } from "../../../node/src/storage/disk.ts";
import { temporaryFolder } from "../../support/folders.ts";

const text = (words: string): Uint8Array => new TextEncoder().encode(words);

test.for(["fsync", "none"] as const)(
  "opening a file keeps or empties it, as requested (%s)",
  async (durability) => {
    const path = join(temporaryFolder(), "file");
    const disk = realDisk(durability);
    writeFileSync(path, "what was there");
    const kept = await disk.open(path, "keep");
    await kept.write(text("THAT"), 0);
    await kept.close();
    expect(readFileSync(path, "utf8")).toBe("THAT was there");

    const emptied = await disk.open(path, "empty");
    await emptied.write(text("this is new"), 0);
    await emptied.truncate(4);
    await emptied.close();
    expect(readFileSync(path, "utf8")).toBe("this");
  },
);

test("a file is created, renamed over another, and removed", async () => {
  const directory = temporaryFolder();
  const [from, to] = [join(directory, "new"), join(directory, "old")];
  const disk = realDisk("fsync");
  writeFileSync(to, "old");
  const file = await disk.open(from, "keep");
  await file.write(text("new"), 0);
  await file.close();
  await disk.rename(from, to);
  expect(readFileSync(to, "utf8")).toBe("new");
  expect(existsSync(from)).toBe(false);
  await disk.remove(to);
  expect(existsSync(to)).toBe(false);
});

test("a failed system call rejects with its error", async () => {
  const disk = realDisk("fsync");
  const path = join(temporaryFolder(), "missing", "file");
  await expect(disk.open(path, "keep")).rejects.toMatchObject({ code: "ENOENT", path });
});

test("files and directories are private to their owner", async () => {
  const directory = join(temporaryFolder(), "new");
  const disk = realDisk("none");
  await disk.makeDirectory(directory);
  await (await disk.open(join(directory, "file"), "keep")).close();
  const modes = [directory, join(directory, "file")].map((path) => statSync(path).mode & 0o777);
  expect(modes).toEqual([0o700, 0o600]);
});

test("a directory is created with all missing parents", async () => {
  const path = join(temporaryFolder(), "some", "where", "else");
  for (const durability of ["fsync", "none"] as const)
    await realDisk(durability).makeDirectory(path);
  expect(existsSync(path)).toBe(true);
});

test("writes stay on the event loop after one slow write, and move to the thread pool after several", async () => {
  const file = await realDisk("none").open(join(temporaryFolder(), "file"), "empty");
  let [nowMs, stepMs] = [0, 0];
  const clock = vi.spyOn(performance, "now").mockImplementation(() => {
    nowMs += stepMs;
    return nowMs;
  });
  onTestFinished(() => clock.mockRestore());
  /** The thread pool never responds before the next microtask. */
  async function findWriteThread(takesMs: number): Promise<string> {
    stepMs = takesMs;
    const writing = file.write(text("entry"), 0).then(() => "loop");
    const place = await Promise.race([writing, Promise.resolve().then(() => "pool")]);
    await writing;
    return place;
  }
  for (let count = 0; count < 20; count += 1) await findWriteThread(0.25);
  expect([await findWriteThread(4), await findWriteThread(0.25)]).toEqual(["loop", "loop"]);
  for (let count = 0; count < 3; count += 1) await findWriteThread(4);
  expect(await findWriteThread(0.25)).toBe("pool");
  await findWriteThread(2_000);
  nowMs += 3_600_000;
  expect([await findWriteThread(0.25), await findWriteThread(0.25)]).toEqual(["pool", "loop"]);
  await file.close();
});
