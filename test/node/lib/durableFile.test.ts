import { fstatSync, readdirSync, readFileSync, statSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { makeFolder } from "../../../node/src/lib/folder.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { listFileMovers } from "./fileMovers.ts";

test("the content is synced before the file has its name, and the folders afterwards", async () => {
  const outer = temporaryFolder();
  const [folder, path] = [join(outer, "new"), join(outer, "new/file")];
  const handle = await open(outer);
  await handle.close();
  const syncs: [inode: number, hasName: boolean][] = [];
  const spy = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, "sync");
  spy.mockImplementation(async function (this: FileHandle) {
    syncs.push([fstatSync(this.fd).ino, readdirSync(folder).includes("file")]);
  });
  onTestFinished(() => spy.mockRestore());
  await writeDurably(path, "text", { mode: 0o600, createdFolders: await makeFolder(folder) });
  expect(syncs).toEqual([path, folder, outer].map((each) => [statSync(each).ino, each !== path]));
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test("a failed write keeps the old content, and leaves nothing else", async () => {
  const folder = temporaryFolder();
  const path = join(folder, "file");
  async function* failing() {
    yield "new";
    throw new Error("cut off");
  }
  await writeDurably(path, "old", { mustBeNew: true });
  await expect(writeDurably(path, failing())).rejects.toThrow("cut off");
  await expect(writeDurably(path, "new", { mustBeNew: true })).rejects.toThrow("EEXIST");
  await expect(writeDurably(join(folder, "no/file"), "")).rejects.toThrow("no/file");
  expect([readdirSync(folder), readFileSync(path, "utf8")]).toEqual([["file"], "old"]);
});

test("no other code renames, links or syncs files, except for these reasons", () => {
  const reasons = {
    "node/src/lib/durableFile.ts": "is the one function",
    "node/src/storage/damagedFiles.ts": "moves a damaged file aside",
    "node/src/storage/disk.ts": "serves the journal, which writes into open files",
    "node/src/telemetry/logFile.ts": "rotates a log",
    "scripts/build/package.ts": "moves a folder",
    "scripts/lab/processes/agents.ts": "hides a socket",
    "scripts/lab/processes/processes.ts": "moves a folder",
    "scripts/lib/npmProgram.ts": "moves a folder",
    "scripts/local/chain/chainState.ts": "moves a damaged file aside",
    "scripts/local/programCopies/copyProgram.ts": "moves a folder, and checks it before each use",
    "scripts/local/recovery/machines.ts": "moves folders aside",
    "scripts/release/oci.ts": "links a file that another program wrote",
    "scripts/release/serviceImage.ts": "moves folders in an image that is being built",
  };
  const found = listFileMovers().filter((file) => !file.includes("/optional/"));
  expect(found).toEqual(Object.keys(reasons));
});
