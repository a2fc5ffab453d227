import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { brotliCompressSync, constants } from "node:zlib";
import { expect, test } from "vitest";
import { unpackedBytesMax } from "../../../../../node/src/optional/deployments/files.ts";
import {
  removeFiles,
  writeFiles,
} from "../../../../../node/src/optional/deployments/member/fileMounts.ts";
import { deploymentSpec } from "../../../../../node/src/optional/deployments/spec.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

const file = (path: string, more: object = {}) => ({
  kind: "file",
  path,
  content: "text",
  ...more,
});
const folder = (path: string) => ({ kind: "folder", path });
const compress = (content: Buffer) => ({
  encoding: "brotli",
  content: brotliCompressSync(content, {
    params: { [constants.BROTLI_PARAM_QUALITY]: 4 },
  }).toString("base64"),
});
const readMode = async (path: string) => (await stat(path)).mode & 0o7777;

async function write(fields: object) {
  const parent = temporaryFolder();
  const socketFolder = join(parent, "replica");
  const spec = deploymentSpec.parse({ image: "web:1", ...fields });
  const openSecret = async () => Buffer.from("opened");
  const mounts = await writeFiles(socketFolder, { name: "web", spec }, [], openSecret);
  return { parent, socketFolder, mounts, root: `${socketFolder}.files` };
}

test("files are decoded into a private folder, read-only, and removed again", async () => {
  const { parent, socketFolder, mounts, root } = await write({
    files: [
      file("/a", { executable: true }),
      file("/b", { encoding: "base64", content: btoa("binary") }),
      file("/etc/c", compress(Buffer.from("unpacked"))),
      { kind: "secret", path: "/run/secrets/d", sealed: "abcd" },
    ],
  });
  const written = mounts.map(async ({ source, path }) => [
    path,
    await readFile(source, "utf8"),
    await readMode(source),
  ]);
  expect(await Promise.all(written)).toEqual([
    ["/a", "text", 0o555],
    ["/b", "binary", 0o444],
    ["/etc/c", "unpacked", 0o444],
    ["/run/secrets/d", "opened", 0o444],
  ]);
  expect(await readMode(root)).toBe(0o700);
  await removeFiles(socketFolder);
  expect(await readdir(parent)).toEqual([]);
});

test("a folder is mounted once, has mount points for writable folders, and files in those are mounted again", async () => {
  const { mounts, root } = await write({
    files: [folder("/app"), file("/app/lib/a"), file("/app/cache/b"), file("/application")],
    writable: ["/app/cache"],
    volumes: [{ name: "data", path: "/app/data" }],
  });
  expect(mounts.map(({ path }) => path)).toEqual(["/app", "/app/cache/b", "/application"]);
  expect((await readdir(join(root, "app"))).toSorted()).toEqual(["cache", "data", "lib"]);
  expect(await readMode(join(root, "app/lib"))).toBe(0o755);
});

test("the limit for decompressed bytes counts all files together", async () => {
  const half = compress(Buffer.alloc(unpackedBytesMax / 2 + 1));
  await expect(write({ files: [file("/a", half), file("/b", half)] })).rejects.toThrow(
    `/b: expected Brotli data, and at most ${unpackedBytesMax} bytes in all files`,
  );
});

test.each([
  [{ files: [file("etc/a")] }, "expected a path below the root"],
  [{ files: [folder("/")] }, "expected a path below the root"],
  [{ files: [file("/proc/a")] }, "expected a path below the root"],
  [{ files: [file("/run/dstack-cluster/member.sock")] }, "expected a path below the root"],
  [{ files: [folder("/run")] }, "holds the member's socket"],
  [{ files: [file("/../a")] }, "without //, /./ and /../"],
  [{ files: [folder("/a/..")] }, "without //, /./ and /../"],
  [{ files: [file("//proc/a")] }, "without //, /./ and /../"],
  [{ files: [file("/a"), folder("/a")] }, "expected each path once"],
  [{ files: [file("/a"), file("/a/b")] }, "/a is a file, so it cannot contain /a/b"],
  [{ files: [folder("/a")], writable: ["/a"] }, "either among the files or as a writable folder"],
  [{ files: [folder("/a")], writable: ["/a/"] }, "either among the files or as a writable folder"],
  [{ files: [file("/a", { encoding: "base64", content: "%" })] }, "in Base64"],
  [{ files: [file("/a", { content: "a".repeat(131_072) })] }, "at most 131072 bytes"],
])("invalid files are refused, case %#", (fields, message) => {
  const { error } = deploymentSpec.safeParse({ image: "web:1", ...fields });
  expect(error?.issues[0]?.message).toContain(message);
});
