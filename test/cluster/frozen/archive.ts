/** A frozen cluster's files are kept in one archive, because its members and its chain repeat much of their data. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";

/** It has a folder for each release, named by its version. */
export const releasesFolder = join(import.meta.dirname, "releases");

/** Logs, sockets, locks, and copies that `start` makes again. */
const leftOut = ["logs", "sockets", "lock", "lock.holder", "program-copies", "state.json.copy"];

export function pack(folder: string, archive: string): void {
  const recordFile = join(folder, ".cluster/cluster.json");
  const record = JSON.parse(readFileSync(recordFile, "utf8"));
  // It is the only absolute path, and every start replaces it.
  const portable = { ...record, socketDir: ".cluster/sockets" };
  writeFileSync(recordFile, `${JSON.stringify(portable, null, 2)}\n`);
  const options = ["--owner=0", "--group=0", "--numeric-owner"];
  options.push(...leftOut.map((name) => `--exclude=${name}`));
  const tar = execFileSync("tar", ["-cf", "-", ...options, "-C", folder, "."], {
    maxBuffer: Number.POSITIVE_INFINITY,
  });
  const params = { [constants.ZSTD_c_compressionLevel]: 19 };
  writeFileSync(archive, zstdCompressSync(tar, { params }));
}

export function unpack(archive: string, folder: string): void {
  const input = zstdDecompressSync(readFileSync(archive));
  execFileSync("tar", ["-xf", "-", "-C", folder], { input });
}
