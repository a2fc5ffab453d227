/** The bundles that `scripts/build/bundled.ts` builds for tests. A bundle starts faster than the program's sources. */
import { join } from "node:path";
import { projectRoot } from "./projectRoot.ts";

/** @param program the path of the program's source file, relative to the project's root */
export const bundleName = (program: string): string =>
  program.replaceAll("/", "-").replace(/\.ts$/, ".mjs");

/** @returns null unless tests run with bundles */
export function findBundle(program: string): string | null {
  const { DSTACK_CLUSTER_BUNDLES: folder } = process.env;
  if (folder === undefined) return null;
  const isNode = program === "node/src/main.ts";
  return isNode ? join(projectRoot, "dist/node/src/main.js") : join(folder, bundleName(program));
}
