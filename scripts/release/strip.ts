/**
 * Copies programs, and every module that they import, as JavaScript: `strip.ts [--core] OUTPUT PROGRAM...`,
 * from the root of the project. Files that no program imports are not copied, so untracked files do
 * not change the image. `--core` leaves out the optional services.
 *
 * Other files that a module names by a URL, such as pages and scripts for browsers, are copied as they are.
 *
 * Types become blanks, so lines and columns stay those of the source; only the endings of relative
 * imports change. A node that loads this needs neither the type stripper, which it would keep in
 * memory, nor V8's code cache, whose bytes differ from build to build.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { stripTypeScriptTypes } from "node:module";
import { dirname, join, normalize } from "node:path";

/**
 * Matches double quotes only, because Biome formats imports that way. It may break the line after a parenthesis. The
 * URL form is used for the programs of worker threads.
 */
const relativeImport =
  /(?<keyword>\b(?:from |import |import\(\s*|new URL\(\s*))"(?<path>\.{1,2}\/[^"\n]+)\.ts"/g;

/** Files that the module reads or runs, and never imports. */
const namedFile = /\bnew URL\(\s*"(\.{1,2}\/[^"\n]+\.(?:html|css|js|wasm|yaml))"/g;

/** For `--core`: modules, and the files whose code they get. */
const coreReplacements: ReadonlyMap<string, string> = new Map([
  ["node/src/services/optional.ts", "node/src/services/noOptional.ts"],
]);

export type StrippedModule = {
  readonly code: string;
  /** Paths relative to the root, with the ending `.ts`. */
  readonly imports: readonly string[];
  /** Paths relative to the root, of files that are copied as they are. */
  readonly files: readonly string[];
};

/** @param file relative to the root; imports are resolved against it */
export function stripModule(file: string, source: string): StrippedModule {
  const imports: string[] = [];
  const referencedFiles = [...source.matchAll(namedFile)].map(([, path = ""]) => path);
  const code = stripTypeScriptTypes(source).replaceAll(relativeImport, (...match) => {
    const { keyword, path } = match.at(-1) as { keyword: string; path: string };
    imports.push(normalize(join(dirname(file), `${path}.ts`)));
    return `${keyword}"${path}.js"`;
  });
  return {
    code,
    imports,
    files: referencedFiles.map((path) => normalize(join(dirname(file), path))),
  };
}

/**
 * @param replacements modules, each with another file of its folder whose code it gets
 * @returns the modules copied, in the order in which they were met
 * @throws Error if a module cannot be read, or is not plain TypeScript
 */
export async function stripPrograms(
  output: string,
  programs: readonly string[],
  replacements: ReadonlyMap<string, string> = new Map(),
): Promise<readonly string[]> {
  const importers = new Map(programs.map((program) => [normalize(program), "the command line"]));
  // The map grows during the loop. Each module is read once, so cycles end.
  for (const [file, importer] of importers) {
    const source = readSource(replacements.get(file) ?? file, importer);
    const { code, imports, files } = stripModule(file, source.toString("utf8"));
    for (const dependency of imports)
      if (!importers.has(dependency)) importers.set(dependency, file);
    await write(join(output, file.replace(/\.ts$/, ".js")), code);
    for (const dependency of files)
      await write(join(output, dependency), readSource(dependency, file));
  }
  return [...importers.keys()];
}

async function write(target: string, content: string | Buffer): Promise<void> {
  await mkdir(dirname(target), { recursive: true });
  writeFileSync(target, content);
}

function readSource(file: string, importer: string): Buffer {
  try {
    return readFileSync(file);
  } catch (error) {
    throw new Error(`${importer} names ${file}, which cannot be read`, { cause: error });
  }
}

if (import.meta.main) {
  const isCore = process.argv[2] === "--core";
  const [output, ...programs] = process.argv.slice(isCore ? 3 : 2);
  if (output === undefined || programs.length === 0) {
    process.stderr.write("error: expected the output's folder, and at least one program\n");
    process.exitCode = 2;
  } else {
    const modules = await stripPrograms(output, programs, isCore ? coreReplacements : undefined);
    process.stdout.write(`${modules.length} modules\n`);
  }
}
