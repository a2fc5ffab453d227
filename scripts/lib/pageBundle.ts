/** The file that a site serves beside its page. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { projectRoot } from "./projectRoot.ts";

/** Also its path in `dist/`. */
export const pageBundleName = "dstack-cluster.js";

/** @returns the text of the file. A clone bundles its current sources, which takes about a second. */
export async function readPageBundle(): Promise<string> {
  const built = join(projectRoot, pageBundleName);
  if (existsSync(built)) return await readFile(built, "utf8");
  const program = join(projectRoot, "scripts/build/pageBundle.ts");
  return (await promisify(execFile)(process.execPath, [program])).stdout;
}
