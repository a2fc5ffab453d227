/** Searches the data directory of a running member. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** @throws if a file is deleted or renamed meanwhile, so poll it */
export function listFilesWith(directory: string, text: string): readonly string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((path) => readFileSync(path).includes(text));
}
