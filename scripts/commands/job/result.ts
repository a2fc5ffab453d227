/** Writes the files of a result into a folder. Their names come from a worker, whom nobody has to trust. */
import { readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { makeFolder } from "../../../node/src/folder.ts";
import { resultPaths } from "../../../node/src/services/jobs/resultNames.ts";
import type { Content } from "../work/content.ts";

type Named = {
  readonly result: readonly string[];
  readonly resultNames?: readonly string[] | null;
};

/** A file keeps its CID as its name if it has no other, or a hidden one: programs obey files such as `.git/config`. */
export function pathsOf({ result, resultNames }: Named) {
  const names = resultPaths.safeParse(resultNames).data ?? [];
  return result.map((cid, at) => {
    const name = names[at];
    return { cid, path: name === undefined || /(^|\/)\./.test(name) ? cid : name };
  });
}

/** @throws Error rather than replace a file that holds something else */
export async function writeResult(content: Content, job: Named, dir: string): Promise<void> {
  await makeFolder(dir);
  const { signal } = new AbortController();
  for (const { cid, path } of pathsOf(job)) {
    const bytes = await content.fetch(cid, signal);
    const file = join(dir, path);
    await makeFolder(dirname(file));
    await writeFile(file, bytes, { flag: path === cid ? "w" : "wx" }).catch(async (error) => {
      if (error.code !== "EEXIST") throw error;
      if ((await readFile(file).catch(() => null))?.equals(bytes)) return;
      throw new Error(`${file} holds something else: expected another --dir, or --by-cid`);
    });
  }
}
