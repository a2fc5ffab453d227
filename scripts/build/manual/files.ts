/** Compares generated pages with the files on disk, and writes them. */
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isGeneratedPage } from "./markdown.ts";

/** Maps each page's path from the repository's root to its whole text. */
export type Pages = ReadonlyMap<string, string>;

export const repositoryRoot = join(import.meta.dirname, "../../..");

export function readText(path: string, root = repositoryRoot): string {
  return readFileSync(join(root, path), "utf8");
}

/** @returns the paths of the pages that are missing, out of date, or no longer generated */
export function findStalePages(pages: Pages, root = repositoryRoot): readonly string[] {
  const outdated = [...pages.keys()].filter(
    (path) => !existsSync(join(root, path)) || readText(path, root) !== pages.get(path),
  );
  const leftOver = globSync("docs/**/*.md", { cwd: root }).filter(
    (path) => !pages.has(path) && isGeneratedPage(readText(path, root)),
  );
  return [...outdated, ...leftOver];
}

/** @returns the paths of the pages that were written or removed */
export async function updatePages(pages: Pages, root = repositoryRoot): Promise<readonly string[]> {
  const stale = findStalePages(pages, root);
  for (const path of stale) {
    const file = join(root, path);
    const text = pages.get(path);
    if (text === undefined) {
      rmSync(file);
    } else {
      await mkdir(dirname(file), { recursive: true });
      writeFileSync(file, text);
    }
  }
  return stale;
}
