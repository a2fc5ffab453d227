/**
 * Gives a program only those files of packages that it loads: `loadedPackages.ts FOLDER PROGRAM`, where the folder is an
 * output of `strip.ts` below one that has `node_modules`. It loads every module except the program's first, which would
 * run it. Then it copies what Node.js has read into the folder's own `node_modules`, and prints the paths.
 *
 * A second run finds the copies first. It changes nothing, and fails if a file is missing.
 */
import { cpSync, globSync, readFileSync } from "node:fs";
import { createRequire, registerHooks } from "node:module";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

/** Packages that our modules load on first use. */
const lazyImport = /\bimport\(\s*"([@a-z][^"]*)"/g;
const lazyRequire = /(?:\brequire|\(import\.meta\.url\))\("([@a-z][^"]*)"/g;

async function copyLoadedPackages(folder: string, program: string): Promise<readonly string[]> {
  const loaded = await loadModules(folder, program);
  const sources = new Set(loaded.flatMap((file) => [file, ...listMetadata(dirname(file))]));
  return [...sources].toSorted().map((source) => {
    const path = source.slice(source.indexOf("/node_modules/") + 1);
    if (join(folder, path) !== source) cpSync(source, join(folder, path));
    return path;
  });
}

/** @returns the files of packages that were loaded */
async function loadModules(folder: string, program: string): Promise<readonly string[]> {
  const programUrl = pathToFileURL(join(folder, program)).href;
  const loaded: string[] = [];
  registerHooks({
    // Packages are searched from the program, and not from this file.
    resolve(specifier, context, next) {
      const isFromHere = context.parentURL === import.meta.url;
      return next(specifier, isFromHere ? { ...context, parentURL: programUrl } : context);
    },
    load(url, context, next) {
      if (url.includes("/node_modules/")) loaded.push(fileURLToPath(url));
      return next(url, context);
    },
  });
  for (const module of globSync("**/*.js", { cwd: folder, exclude: ["node_modules", program] })) {
    const file = join(folder, module);
    await import(pathToFileURL(file).href);
    const code = readFileSync(file, "utf8");
    for (const [, name = ""] of code.matchAll(lazyImport)) await import(name);
    for (const [, name = ""] of code.matchAll(lazyRequire)) createRequire(file)(name);
  }
  return loaded;
}

/** The licences, and the `package.json` files by which Node.js finds a module and its format. */
function listMetadata(folder: string): readonly string[] {
  if (folder.endsWith("/node_modules")) return [];
  const names = globSync("{package.json,LICEN[CS]E*,licen[cs]e*,NOTICE*}", { cwd: folder });
  return [...names.map((name) => join(folder, name)), ...listMetadata(dirname(folder))];
}

if (import.meta.main) {
  const [folder, program] = process.argv.slice(2);
  if (folder === undefined || program === undefined)
    throw new Error("expected the folder that strip.ts has written, and the program in it");
  process.stdout.write(`${(await copyLoadedPackages(resolve(folder), program)).join("\n")}\n`);
}
