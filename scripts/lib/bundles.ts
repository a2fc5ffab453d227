/**
 * In a clone, `npm ci` bundles the programs into `dist/`, because loading a thousand modules one by one is half of a start.
 * The bundles run only while every source file is as it was then. After an edit the sources run, until the next build.
 */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "./projectRoot.ts";

/** The paths in `dist/`. The node is the one that the npm package ships. */
export const bundles = {
  "node/src/main.ts": "node/src/main.js",
  "scripts/program.ts": "clone/program.js",
  "simulator/src/main.ts": "clone/simulator.js",
} as const;

/** In `dist/`. It has a pair of path and stamp for each source file. */
export const stampsFile = "clone/stamps.json";

/** @returns null if the program's sources must run, as they do in the npm package and in the images */
export function findBundle(program: keyof typeof bundles, root = projectRoot): string | null {
  return isBuildCurrent(root) ? join(root, "dist", bundles[program]) : null;
}

/** Whether this is a clone whose sources have changed since its build. */
export function isBuildOutdated(): boolean {
  return existsSync(join(projectRoot, "dist", stampsFile)) && !isBuildCurrent(projectRoot);
}

/** Changes whenever the file is saved. To read and hash all sources would take longer than most commands. */
export function readStamp(file: string): string {
  const { size, mtimeMs } = statSync(file);
  return `${size} ${mtimeMs}`;
}

/** A new file needs no stamp, because it has no effect until another file imports it. */
function isBuildCurrent(root: string): boolean {
  try {
    const text = readFileSync(join(root, "dist", stampsFile), "utf8");
    const stamps: readonly (readonly [string, string])[] = JSON.parse(text);
    return stamps.every(([file, stamp]) => readStamp(`${root}/${file}`) === stamp);
  } catch {
    // There is no build, or a source file is gone.
    return false;
  }
}
