/** Writes the files of a result into a folder. Their names come from a worker, and are not trusted. */
import { constants, copyFile, lstat, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { resultPaths } from "../../../node/src/optional/jobs/resultNames.ts";
import { describeError } from "../../lib/failure.ts";
import type { Content } from "./worker/content.ts";

type ResultFiles = {
  readonly result: readonly string[];
  readonly resultNames: readonly string[] | null;
};

/**
 * A file is named by its CID if it has no name, or if its path is hidden. Hidden files such as `.git/config` could
 * configure other programs.
 */
export function resolveResultPaths({ result, resultNames }: ResultFiles) {
  const names = resultPaths.safeParse(resultNames).data ?? [];
  return result.map((cid, index) => {
    const name = names[index];
    return { cid, path: name === undefined || /(^|\/)\./.test(name) ? cid : name };
  });
}

/** A path from `/output` that could not be written. Its file is there under its CID. */
export type UnwrittenPath = { readonly path: string; readonly reason: string };

/** Writes each file under its CID, and a copy under its path. So every file is written even if its path is unusable. */
export async function writeResult(
  content: Content,
  job: ResultFiles,
  dir: string,
): Promise<readonly UnwrittenPath[]> {
  await mkdir(dir, { recursive: true });
  const { signal } = new AbortController();
  // Write the files named by CID first, because one file's path may equal another file's CID.
  for (const cid of new Set(job.result)) {
    await writeFile(join(dir, cid), await content.fetch(cid, signal));
  }
  const unwritten: UnwrittenPath[] = [];
  for (const { cid, path } of resolveResultPaths(job)) {
    await copyInside(dir, cid, path).catch((error: unknown) => {
      unwritten.push({ path, reason: describeError(error) });
    });
  }
  return unwritten;
}

/** @throws Error instead of following a link, or of replacing a file that has different content */
async function copyInside(dir: string, cid: string, path: string): Promise<void> {
  if (path === cid) return;
  let folder = dir;
  for (const segment of path.split("/").slice(0, -1)) {
    folder = join(folder, segment);
    const stats = await lstat(folder).catch(() => null);
    if (stats === null) await mkdir(folder, { recursive: true });
    else if (!stats.isDirectory()) throw new Error(`${folder} is a file or a link, not a folder`);
  }
  const [from, to] = [join(dir, cid), join(dir, path)];
  await copyFile(from, to, constants.COPYFILE_EXCL).catch(async (error) => {
    if (error.code !== "EEXIST") throw error;
    const isSame = (await lstat(to)).isFile() && (await readFile(to)).equals(await readFile(from));
    if (!isSame) throw new Error(`${to} holds something else: expected another --dir`);
  });
}
