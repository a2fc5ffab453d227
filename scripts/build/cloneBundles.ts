/**
 * Bundles the command line and the simulator for a clone (`lib/bundles.ts`). Each module still finds its data files and
 * other programs beside its source, so these bundles are not part of the npm package.
 */
import { cpSync, globSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type Plugin, rolldown } from "rolldown";
import { bundles } from "../lib/bundles.ts";
import { projectRoot } from "../lib/projectRoot.ts";
import { includeQuoteLibrary, keepModuleUrls } from "../release/bundle.ts";

/**
 * Each of these modules forms one chunk with what it imports. Most commands need what `status` does, which would
 * otherwise be spread over seventy chunks.
 */
const groups = [
  { name: "command", test: /\/scripts\/lib\/command\.ts$/, priority: 1 },
  { name: "common", test: /\/scripts\/lab\/status\.ts$/ },
];

/** Those of four builds or more. */
const earlierChunksMax = 2_000;

/** @param folder becomes `dist/` */
export async function bundleForClone(folder: string): Promise<void> {
  // Bundled together, the programs would load their common code from many small chunks.
  for (const program of ["scripts/program.ts", "simulator/src/main.ts"] as const)
    await bundle(program, join(folder, bundles[program]));
  keepEarlierChunks(folder);
}

/** A command that is still running, such as `deploy` or `work`, may yet load a chunk of its own build. */
function keepEarlierChunks(folder: string): void {
  const earlier = join(projectRoot, "dist");
  const chunks = globSync("clone/*-*.js", { cwd: earlier })
    .map((file) => ({ file, builtMs: statSync(join(earlier, file)).mtimeMs }))
    .toSorted((a, b) => b.builtMs - a.builtMs);
  for (const { file } of chunks.slice(0, earlierChunksMax))
    cpSync(join(earlier, file), join(folder, file), { force: false, preserveTimestamps: true });
}

async function bundle(program: string, path: string): Promise<void> {
  const build = await rolldown({
    cwd: projectRoot,
    input: program,
    platform: "node",
    // `sim` patches the core's source files as it loads them. Its imports still fit, because a bundle is as deep in the
    // clone as `commands/sim.ts`. `pg` imports a package that is not installed.
    external: [/\/test\/simulation\//, "pg-native"],
    makeAbsoluteExternalsRelative: false,
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    plugins: [includeQuoteLibrary(), keepModuleUrls(path), loadBuiltInsLazily()],
  });
  await build.write({
    dir: dirname(path),
    entryFileNames: basename(path),
    comments: false,
    // For the reports of `deploy`.
    sourcemap: true,
    sourcemapExcludeSources: true,
    codeSplitting: { groups },
  });
  await build.close();
}

/**
 * `import` reads every export of a module of Node.js, and some exports load further modules when they are read. For
 * `node:http` that is a whole second HTTP client. From a CommonJS module, a bundle reads only the exports that it uses.
 */
function loadBuiltInsLazily(): Plugin {
  return {
    name: "load-built-ins-lazily",
    resolveId: {
      filter: { id: /^node:(crypto|http|tls|util)$/ },
      handler: (id, _importer, { kind }) => (kind === "require-call" ? null : `lazy:${id}`),
    },
    load: {
      filter: { id: /^lazy:/ },
      handler: (id) => `module.exports = require("${id.slice("lazy:".length)}");`,
    },
  };
}
