import { chmodSync, existsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { makeFolder, makePrivateFolder } from "../../../node/src/lib/folder.ts";
import { describeError } from "../../../scripts/lib/failure.ts";
import { temporaryFolder } from "../../support/folders.ts";

test("makeFolder creates missing parents and returns the folders that it created", async () => {
  const top = join(temporaryFolder(), "some");
  const whole = join(top, "where");
  expect(await makeFolder(whole)).toEqual([top, whole]);
  expect(await makeFolder(whole)).toEqual([]);
  expect(existsSync(whole)).toBe(true);
});

test("a private folder is made inaccessible to other users, even if it already existed with open permissions", async () => {
  const folder = join(temporaryFolder(), "new");
  const readMode = () => statSync(folder).mode & 0o777;
  expect(await makePrivateFolder(folder)).toEqual([folder]);
  expect(readMode()).toBe(0o700);
  chmodSync(folder, 0o755);
  expect(await makePrivateFolder(folder)).toEqual([]);
  expect(readMode()).toBe(0o700);
});

test("makeFolder fails if a file is in the way", async () => {
  const file = join(temporaryFolder(), "file");
  writeFileSync(file, "");
  await expect(makeFolder(file)).rejects.toMatchObject({ code: "EEXIST" });
  await expect(makeFolder(join(file, "x"))).rejects.toMatchObject({ code: "ENOTDIR" });
});

test.runIf(process.platform === "linux")(
  "makeFolder fails with a reason in a file system that allows no new folders",
  async () => {
    const reason = await makeFolder("/proc/x/y").catch(describeError);
    expect(reason).toBe("/proc/x: folders cannot be created there; expected a path on a disk");
  },
);
