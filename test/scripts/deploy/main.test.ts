/** The checks that `deploy` makes before it contacts a chain, and its final output. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { lockDirectory } from "../../../node/src/storage/lock.ts";
import { main } from "../../../scripts/deploy/main.ts";
import { temporaryFolder } from "../../support/folders.ts";

test("only one deploy at a time can use a folder", async () => {
  const dir = temporaryFolder();
  const lock = lockDirectory(dir);
  const deploy = () => main(["--rpc", "http://127.0.0.1:1", "--dir", dir]);
  await expect(deploy()).rejects.toThrow(`${dir} is in use by process ${process.pid}`);
  lock.release();
  await expect(deploy()).rejects.toThrow(/ECONNREFUSED/);
});

test("a deploy that fails early leaves no folder behind", async () => {
  const parent = temporaryFolder();
  const deploy = main(["--rpc", "http://127.0.0.1:1", "--dir", join(parent, "new", "one")]);
  await expect(deploy).rejects.toThrow(/ECONNREFUSED/);
  expect(await readdir(parent)).toEqual([]);
});
