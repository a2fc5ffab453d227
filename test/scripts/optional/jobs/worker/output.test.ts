import { execFileSync } from "node:child_process";
import { mkdir, symlink, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  appendFileList,
  outputMax,
  readOutput,
} from "../../../../../scripts/optional/jobs/worker/output.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

test("a job's result consists of the regular files, including those in folders, sorted by path", async () => {
  const [folder, elsewhere] = [temporaryFolder(), temporaryFolder()];
  await mkdir(join(folder, "frames/empty"), { recursive: true });
  const paths = ["Bericht März.txt", "frames/a.txt", "z"];
  for (const path of paths) await writeFile(join(folder, path), path);
  await writeFile(join(elsewhere, "secret"), "secret");
  await symlink(join(elsewhere, "secret"), join(folder, "link"));
  await symlink(elsewhere, join(folder, "frames/folder"));
  execFileSync("mkfifo", [join(folder, "pipe")]);
  const output = await readOutput(folder);
  expect(output.files.map(({ bytes }) => Buffer.from(bytes).toString())).toEqual(paths);
  expect(appendFileList("done", output, ["c1", "c2", "c1"]).split("\n")).toEqual([
    "done",
    "The worker submitted these files from /output:",
    "c1  Bericht März.txt",
    "c2  frames/a.txt",
    "c1  z",
    "Skipped entries that are not regular files, such as links: 3",
    "",
  ]);
});

test("a job's output text is unchanged for one result file, and stays within its limit for the maximum number of files", () => {
  const file = { path: "a\n".repeat(1_000), bytes: new Uint8Array() };
  expect(appendFileList("4", { files: [file], leftOut: 0 }, ["c1"])).toBe("4");
  const files = Array.from({ length: outputMax.files }, () => file);
  const cids = files.map(() => "c".repeat(59));
  const text = appendFileList("x".repeat(65_536), { files, leftOut: 0 }, cids);
  expect(text).toHaveLength(65_536);
  expect(text.match(/^c{59} /gm)).toHaveLength(outputMax.files);
});

test("folders count towards the limit on entries", async () => {
  const folder = temporaryFolder();
  for (let each = 0; each <= outputMax.entries; each++) await mkdir(join(folder, `${each}`));
  await expect(readOutput(folder)).rejects.toThrow("too many entries: expected at most 1024");
});

test("the total size of the files is limited", async () => {
  const folder = temporaryFolder();
  await writeFile(join(folder, "a"), "a");
  await writeFile(join(folder, "b"), "");
  await truncate(join(folder, "b"), outputMax.bytes);
  await expect(readOutput(folder)).rejects.toThrow("too large");
});

test("the number of files is limited", async () => {
  const folder = temporaryFolder();
  for (let each = 0; each <= outputMax.files; each++) await writeFile(join(folder, `${each}`), "");
  await expect(readOutput(folder)).rejects.toThrow("257 files: expected at most 256");
});
