import { readdirSync } from "node:fs";
import { join } from "node:path";

/** Types and manuals are many of the files in packages, and no program loads them. */
const unusedPattern = /\.(d\.[cm]?ts|ts\.map|md)$/;

/** The files in and below a folder, as sorted relative paths. Nested packages are left out. */
export function listFiles(folder: string): readonly string[] {
  const entries = readdirSync(folder, { withFileTypes: true });
  const files = entries.flatMap((entry) => {
    const { name } = entry;
    if (entry.isFile()) return unusedPattern.test(name) ? [] : [name];
    if (!entry.isDirectory() || name === "node_modules") return [];
    return listFiles(join(folder, name)).map((file) => `${name}/${file}`);
  });
  return files.toSorted();
}
