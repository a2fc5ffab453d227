import { chmodSync, existsSync, globSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { makeFolder, makePrivateFolder } from "../../node/src/folder.ts";
import { reasonOf } from "../../scripts/lib/failure.ts";
import { temporaryFolder } from "../support/folders.ts";

test("a folder is made with all that is missing above it, which is told", async () => {
  const top = join(temporaryFolder(), "some");
  const whole = join(top, "where");
  expect(await makeFolder(whole)).toEqual([top, whole]);
  expect(await makeFolder(whole)).toEqual([]);
  expect(existsSync(whole)).toBe(true);
});

test("a private folder is closed to others, also one that was open to them", async () => {
  const folder = join(temporaryFolder(), "new");
  const modeOf = () => statSync(folder).mode & 0o777;
  expect(await makePrivateFolder(folder)).toEqual([folder]);
  expect(modeOf()).toBe(0o700);
  chmodSync(folder, 0o755);
  expect(await makePrivateFolder(folder)).toEqual([]);
  expect(modeOf()).toBe(0o700);
});

test("a file is in the way", async () => {
  const file = join(temporaryFolder(), "file");
  writeFileSync(file, "");
  await expect(makeFolder(file)).rejects.toMatchObject({ code: "EEXIST" });
  await expect(makeFolder(join(file, "x"))).rejects.toMatchObject({ code: "ENOTDIR" });
});

test.runIf(process.platform === "linux")(
  "where the system makes no folders, it ends and says so",
  async () => {
    const reason = await makeFolder("/proc/x/y").catch(reasonOf);
    expect(reason).toBe(
      "/proc/x: the system lets nobody make a folder there; expected one on a disk",
    );
  },
);

test("no program has the system make a path at once, which may never end", () => {
  const makers = ["node/src", "scripts", "simulator/src"].flatMap((cwd) =>
    globSync("**/*.{ts,js}", { cwd })
      .map((file) => join(cwd, file))
      .filter((file) => /\bmkdir(?:Sync)?\([^;]*\brecursive\b/.test(readFileSync(file, "utf8"))),
  );
  expect(makers).toEqual([]);
});
