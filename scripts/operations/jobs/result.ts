/** Writes the files of a result into a folder. Their names come from a worker, whom nobody has to trust. */
import { constants, copyFile, lstat, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { makeFolder } from "../../../node/src/folder.ts";
import { resultPaths } from "../../../node/src/services/jobs/resultNames.ts";
import { describeError } from "../../lib/failure.ts";
import type { Content } from "../worker/content.ts";

type ResultFiles = {
  readonly result: readonly string[];
  readonly resultNames?: readonly string[] | null;
};

/** A file keeps its CID as its name if it has no other, or a hidden one: programs obey files such as `.git/config`. */
export function resolveResultPaths({ result, resultNames }: ResultFiles) {
  const names = resultPaths.safeParse(resultNames).data ?? [];
  return result.map((cid, at) => {
    const name = names[at];
    return { cid, path: name === undefined || /(^|\/)\./.test(name) ? cid : name };
  });
}

/** A path from `/output` that could not be written. Its file is there under its CID. */
export type UnwrittenPath = { readonly path: string; readonly reason: string };

/** Writes each file under its CID, and a copy under its path. No path can keep a file from being written. */
export async function writeResult(
  content: Content,
  job: ResultFiles,
  dir: string,
): Promise<readonly UnwrittenPath[]> {
  await makeFolder(dir);
  const { signal } = new AbortController();
  // These come first, because a path may be the CID of another file.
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

/** @throws Error rather than follow a link, or replace a file that holds something else */
async function copyInside(dir: string, cid: string, path: string): Promise<void> {
  if (path === cid) return;
  let folder = dir;
  for (const part of path.split("/").slice(0, -1)) {
    folder = join(folder, part);
    const found = await lstat(folder).catch(() => null);
    if (found === null) await makeFolder(folder);
    else if (!found.isDirectory()) throw new Error(`${folder} is a file or a link, not a folder`);
  }
  const [from, to] = [join(dir, cid), join(dir, path)];
  await copyFile(from, to, constants.COPYFILE_EXCL).catch(async (error) => {
    if (error.code !== "EEXIST") throw error;
    const isSame = (await lstat(to)).isFile() && (await readFile(to)).equals(await readFile(from));
    if (!isSame) throw new Error(`${to} holds something else: expected another --dir`);
  });
}
