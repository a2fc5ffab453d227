import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { createRetention } from "../../../../node/src/storage/storeFiles/retention.ts";
import type { OpenValueFile } from "../../../../node/src/storage/storeFiles/valueReader.ts";
import { noBytes } from "../../../../node/src/store/bytes.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { StoredVersion } from "../../../../node/src/store/storedValues.ts";

/** A directory of files of 64 MiB, with one value of 1 MB in each. */
function open() {
  let names: string[] = [];
  const retention = createRetention([], () => list());

  function list(): string[] {
    const unneeded = retention.selectUnneeded(names);
    names = names.filter((name) => !unneeded.includes(name));
    return names;
  }

  function write(name: string, offset = 0): StoredVersion {
    names.push(name);
    retention.markInUse(name);
    const file = { name, bytes: 2 ** 26, bytesAtOpen: 0 } as OpenValueFile;
    return new StoredVersion(
      {
        key: noBytes,
        createRevision: 1,
        modRevision: 1,
        version: 1,
        lease: noBytes,
        previous: null,
      },
      { file, offset, valueBytes: 1_000_000, valueHash: noBytes },
    );
  }

  function move(version: StoredVersion, name: string, offset: number): void {
    const from = version.file.name;
    Object.assign(version, { file: write(name).file, offset });
    retention.retire(from);
  }

  function read(versions: StoredVersion[], purpose: "response" | "backup" = "response") {
    const hold = retention.clients.open();
    finish(hold.narrow([versions], purpose));
    onTestFinished(hold.release);
    return hold;
  }

  return { retention, list, write, move, read };
}

test("a reader keeps only the files of its own values", async () => {
  const { retention, list, write, read } = open();
  write("earlier");
  const reader = read([write("own")]);
  write("later");
  for (const name of list()) retention.retire(name);
  await expect.poll(list).toEqual(["own"]);
  reader.release();
  await expect.poll(list).toEqual([]);
});

test("a value that is moved and then compacted stays readable for each of its readers", async () => {
  const { retention, list, write, move, read } = open();
  const version = write("a", 1);
  const first = read([version]);
  move(version, "b", 2);
  read([version]);
  move(version, "c", 3);
  move(version, "d", 4);
  await expect.poll(list).toEqual(["a", "b", "d"]);
  expect(version).toMatchObject({ file: { name: "d" }, offset: 4 });
  retention.retire("d");
  await expect.poll(list).toEqual(["a", "b"]);
  expect(version).toMatchObject({ file: { name: "a" }, offset: 1 });
  first.release();
  await expect.poll(list).toEqual(["b"]);
  expect(version).toMatchObject({ file: { name: "b" }, offset: 2 });
});

test("readers that begin one after another keep 128 MiB beyond a backup, and do not displace it", async () => {
  const { retention, list, write, read } = open();
  const stored = ["a", "b", "c", "d", "e"];
  read(
    stored.map((name) => write(name)),
    "backup",
  );
  for (let round = 0; round < 10; round += 1) {
    read([write(`${round}`)]);
    for (const name of [...retention.inUse()]) retention.retire(name);
    await nextTurn();
  }
  await expect.poll(list).toEqual([...stored, "8", "9"]);
});

test("a reader's files are kept for ten minutes, plus a second for each 100 kB", async () => {
  const { retention, list, write, read } = open();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  read([write("a")]);
  read([write("b"), write("c")]);
  for (const name of list()) retention.retire(name);
  vi.advanceTimersByTime(615_000);
  vi.useRealTimers();
  await expect.poll(list).toEqual(["b", "c"]);
});

test("a shortage of space ends the holds of clients, but not the member's own", async () => {
  const { retention, list, write, read } = open();
  read([write("a")], "backup");
  retention.retire("a");
  retention.clients.shrinkTo(0);
  await expect.poll(list).toEqual([]);
  const release = retention.hold();
  write("b");
  retention.retire("b");
  retention.clients.shrinkTo(0);
  await nextTurn();
  expect(list()).toEqual(["b"]);
  release();
  expect(list()).toEqual([]);
});
