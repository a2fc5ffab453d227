import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";
import { openTestJournal } from "./sample.ts";

const lockModule = new URL("../../../node/src/storage/lock.ts", import.meta.url).href;

/** Another process that holds the lock of the directory. */
async function startLockHolder(directory: string): Promise<ChildProcess> {
  const program = `
    const { lockDirectory } = await import(${JSON.stringify(lockModule)});
    lockDirectory(${JSON.stringify(directory)});
    gc();
    console.log("held");
    setInterval(() => undefined, 1000);
  `;
  const holder = spawn(
    process.execPath,
    ["--expose-gc", "--input-type=module", "--eval", program],
    {
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  onTestFinished(() => void holder.kill("SIGKILL"));
  const [line] = (await once(createInterface({ input: holder.stdout }), "line")) as [string];
  expect(line).toBe("held");
  return holder;
}

test("a second process is refused with the lock holder's pid and host, and kill -9 releases the lock", async () => {
  const directory = temporaryFolder();
  const holder = await startLockHolder(directory);
  await expect(openTestJournal(directory)).rejects.toMatchObject({
    message: expect.stringMatching(
      new RegExp(`^${directory} is in use by process ${holder.pid} on host .+: stop it, or choose`),
    ),
    fault: { code: "storage.locked", directory },
  });

  holder.kill("SIGKILL");
  await once(holder, "exit");
  const { journal } = await openTestJournal(directory);
  expect(journal.recovered.entries).toEqual([]);
});

test("one process cannot open a directory twice, and can after closing it", async () => {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory);
  await expect(openTestJournal(directory)).rejects.toMatchObject({
    fault: { code: "storage.locked", holder: expect.stringContaining(`process ${process.pid} `) },
  });
  await journal.close();
  const again = await openTestJournal(directory);
  await again.journal.close();
  expect(existsSync(join(directory, "lock.holder"))).toBe(false);
});

test("a lock file that is not empty is refused, and the error gives its path", async () => {
  const directory = temporaryFolder();
  writeFileSync(join(directory, "lock"), "x".repeat(5000));
  await expect(openTestJournal(directory)).rejects.toThrow(
    `cannot lock ${join(directory, "lock")}, which should be an empty file`,
  );
});

test("a directory that cannot be created fails with an error that names it", async () => {
  const file = join(temporaryFolder(), "file");
  writeFileSync(file, "");
  await expect(openTestJournal(join(file, "data"))).rejects.toMatchObject({
    fault: { code: "storage.unusable", path: join(file, "data") },
  });
});
