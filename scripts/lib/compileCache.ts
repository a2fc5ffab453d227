/**
 * The folder in which Node.js caches compiled code, with the types already stripped. Without the cache, every process
 * strips and compiles every file at each start, and keeps the type stripper in memory. That was measured at an extra
 * 0.5 s and 25 MB per node.
 */
import { fileURLToPath } from "node:url";

/**
 * The cache is inside node_modules, so it can be trusted as much as the installed packages. A shared temporary folder
 * could not be trusted.
 */
export const compileCacheDir = fileURLToPath(
  new URL("../../node_modules/.cache/compile", import.meta.url),
);

export const compileCacheEnvironment = { NODE_COMPILE_CACHE: compileCacheDir } as const;
