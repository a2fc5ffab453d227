import { readdir } from "node:fs/promises";
import { join } from "node:path";

/** Types and manuals are many of the files in packages, and no program loads them. */
const unusedPattern = /\.(d\.[cm]?ts|ts\.map|md)$/;

/** The files in and below a folder, as sorted relative paths. Nested packages are left out. */
export async function listFiles(folder: string): Promise<readonly string[]> {
  const entries = await readdir(folder, { withFileTypes: true });
  const lists = entries.map(async (entry) => {
    const { name } = entry;
    if (entry.isFile()) return unusedPattern.test(name) ? [] : [name];
    if (!entry.isDirectory() || name === "node_modules") return [];
    return (await listFiles(join(folder, name))).map((file) => join(name, file));
  });
  return (await Promise.all(lists)).flat().toSorted();
}
