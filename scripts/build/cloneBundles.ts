/**
 * Bundles the command line and the simulator for a clone (`lib/bundles.ts`). Each module still finds its data files and
 * other programs beside its source, so these bundles are not part of the npm package.
 */
import { basename, dirname, join } from "node:path";
import { type Plugin, rolldown } from "rolldown";
import { bundles } from "../lib/bundles.ts";
import { projectRoot } from "../lib/projectRoot.ts";
import { includeQuoteLibrary, keepModuleUrls } from "../operations/release/bundle.ts";

/**
 * Each of these modules forms one chunk with what it imports. Most commands need what `status` does, which would
 * otherwise be spread over seventy chunks.
 */
const groups = [
  { name: "command", test: /\/scripts\/lib\/command\.ts$/, priority: 1 },
  { name: "common", test: /\/scripts\/commands\/status\.ts$/ },
];

/** @param folder becomes `dist/` */
export async function bundleForClone(folder: string): Promise<void> {
  // Bundled together, the programs would load their common code from many small chunks.
  for (const program of ["scripts/program.ts", "simulator/src/main.ts"] as const)
    await bundle(program, join(folder, bundles[program]));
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
