/**
 * Bundles the node: `bundle.ts FOLDER`, where the folder is an output of `strip.ts` in or below the one that has
 * `node_modules`. Loading a thousand modules one by one would be half of a restart.
 *
 * Two modules are replaced by bundles of everything that they import. All other files stay, because helper programs and
 * users' services load them by their paths. The bundles have no chunks, so a running node never loads a part of itself
 * from a newer installation. They contain no absolute path, and keep the names of functions. Their source maps
 * give the lines of a crash (`sourceLines.ts`).
 */
import { globSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, dirname, join, relative, resolve } from "node:path";
import { type Plugin, rolldown } from "rolldown";

const nodeModule = "node/src/runNode.js";
const verifierModule = "node/src/tee/quote/quoteSignaturesMain.js";

/**
 * Users' services import these files through `dstack-cluster/service`. They have a symbol and a class that the node must
 * recognise, so it loads the same files. Zod recognises the schemas of another copy.
 */
const sharedModules = ["node/src/framework/tables.js", "node/src/framework/refusal.js"];

async function bundleNode(folder: string): Promise<void> {
  // The node imports the verifier's module, so nothing is written before both are read.
  const bundles = await Promise.all([
    bundle(folder, nodeModule, [omitSharedModules(folder)]),
    bundle(folder, verifierModule, [includeQuoteLibrary()]),
  ]);
  for (const [path, content] of bundles.flat()) await writeFile(path, content);
}

/** @returns the paths and contents of the bundle, its source map, and the licences of the packages in it */
async function bundle(folder: string, module: string, plugins: readonly Plugin[]) {
  const path = join(folder, module);
  const build = await rolldown({
    cwd: folder,
    input: path,
    platform: "node",
    // Comments name each module by its path, which must not depend on where a linked `node_modules` really is.
    resolve: { symlinks: false },
    tsconfig: false,
    makeAbsoluteExternalsRelative: true,
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    plugins: [...plugins, keepModuleUrls(path), omitLazyPackages()],
  });
  const { output } = await build.generate({
    dir: dirname(path),
    entryFileNames: basename(path),
    codeSplitting: false,
    comments: false,
    sourcemap: true,
    sourcemapExcludeSources: true,
    sourcemapPathTransform: (source) =>
      source.includes("node_modules/") ? source : source.replace(/\.js$/, ".ts"),
  });
  await build.close();
  const files = output.map((file) => {
    const content = file.type === "chunk" ? toAscii(file.code) : file.source;
    return [join(dirname(path), file.fileName), content] as const;
  });
  return [...files, [`${path}.LICENSE.txt`, readLicences(output[0].moduleIds)] as const];
}

export function readLicences(modules: readonly string[]): string {
  const folders = modules.flatMap(
    (path) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [],
  );
  const notices = [...new Set(folders)].toSorted().map((folder) => {
    const read = (file: string) => readFileSync(join(folder, file), "utf8");
    const { name, version, license } = JSON.parse(read("package.json"));
    const texts = globSync("{LICEN[CS]E,licen[cs]e,NOTICE}*", { cwd: folder }).toSorted().map(read);
    return [`${name} ${version} (${license})`, ...texts].join("\n\n");
  });
  return `${notices.join("\n\n---\n\n")}\n`;
}

/** V8 keeps a program's text in memory, with two bytes for every character if a single one needs them. */
function toAscii(code: string): string {
  const toEscape = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return code.replaceAll(/[\u0080-\uffff]/g, toEscape);
}

function omitSharedModules(folder: string): Plugin {
  return {
    name: "omit-shared-modules",
    resolveId: {
      filter: { id: /^\./ },
      handler(id, importer = "") {
        const path = resolve(dirname(importer), id);
        return sharedModules.includes(relative(folder, path)) ? { id: path, external: true } : null;
      },
    },
  };
}

/** Gives each module the `import.meta` of its own file, beside which it finds data files and programs. */
export function keepModuleUrls(bundlePath: string): Plugin {
  function handler(code: string, path: string) {
    const fromBundle = `./${relative(dirname(bundlePath), path)}`;
    const changed = code
      .replaceAll("import.meta.url", `new URL("${fromBundle}", import.meta.url).href`)
      .replaceAll("import.meta.dirname", `(import.meta.dirname + "/${dirname(fromBundle)}")`);
    return { code: changed, map: null };
  }
  // The bundler's own helpers have no file.
  const filter = { id: /^\//, code: "import.meta" };
  return { name: "keep-module-urls", transform: { filter, handler } };
}

/** Few nodes use the packages that are imported on first use, such as `pg`, so these stay in `node_modules`. */
function omitLazyPackages(): Plugin {
  return {
    name: "omit-lazy-packages",
    resolveId: {
      filter: { id: /^[@a-z]/ },
      handler: (id, _, { kind }) => (kind === "dynamic-import" ? { id, external: true } : null),
    },
  };
}

/** The bundler does not follow `createRequire`, with which `quoteLibrary.ts` loads dcap-qvl and that library's parser. */
export function includeQuoteLibrary(): Plugin {
  const parserImport = /createRequire\(require\.resolve\("(.+?)"\)\)\("(.+?)"\)/;
  return {
    name: "include-quote-library",
    transform: {
      filter: { id: /\/quoteLibrary\.[jt]s$/ },
      async handler(code, path) {
        const [call = "", library = "", parser = ""] = parserImport.exec(code) ?? [];
        const options = { kind: "require-call" } as const;
        const libraryFile = await this.resolve(library, path, options);
        const parserFile = libraryFile && (await this.resolve(parser, libraryFile.id, options));
        if (!parserFile) throw new Error(`${path} does not load its parser as ${parserImport}`);
        const changed = code
          .replace("const require = createRequire(import.meta.url);", "")
          .replace(call, () => `require(${JSON.stringify(parserFile.id)})`);
        return { code: changed, map: null };
      },
    },
  };
}

if (import.meta.main) {
  const [folder] = process.argv.slice(2);
  if (folder === undefined) throw new Error("expected the folder that strip.ts has written");
  await bundleNode(resolve(folder));
}
