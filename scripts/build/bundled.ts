/**
 * Runs tests with bundled programs: `node scripts/build/bundled.ts vitest run --project cluster`.
 *
 * The cluster tests start a few thousand processes, and each would spend a third of its start-up time finding and
 * loading modules. Without this wrapper the tests run the sources, as `npm start` does. The node is the bundle that the
 * npm package ships. The simulator and the command line are bundled only for tests.
 */
import { spawnSync } from "node:child_process";
import { dirname, join, relative, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { rolldown } from "rolldown";
import { writeDurably } from "../../node/src/lib/durableFile.ts";
import { makeFolder } from "../../node/src/lib/folder.ts";
import { bundleName } from "../lib/bundles.ts";

const root = join(import.meta.dirname, "../..");
/** Always the same folder, so that Node.js's compile cache stays valid. */
const folder = join(root, "node_modules/.cache/bundles");
const programs = ["simulator/src/main.ts", "scripts/main.ts"];

/**
 * Each program is bundled separately. Otherwise it would load the code that it shares with other programs from many
 * small chunks.
 */
async function bundle(program: string): Promise<void> {
  const build = await rolldown({
    cwd: root,
    input: program,
    platform: "node",
    // `sim` patches the core's source files as it loads them. `pg` imports a package that is not installed.
    external: [/\/test\/simulation\//, "pg-native"],
    makeAbsoluteExternalsRelative: false,
    checks: { ineffectiveDynamicImport: false, pluginTimings: false },
    plugins: [
      {
        name: "rewrite-module-urls",
        transform: { filter: { code: "import.meta" }, handler: rewriteModuleUrls },
      },
    ],
  });
  const { output } = await build.generate({
    entryFileNames: bundleName(program),
    chunkFileNames: "[name]-[hash].mjs",
    comments: false,
  });
  await build.close();
  // Another test run may be reading these files.
  const chunks = output.filter((file) => file.type === "chunk");
  await Promise.all(chunks.map(({ fileName, code }) => writeDurably(join(folder, fileName), code)));
}

/**
 * Rewrites `import.meta`, so that a module finds its data files beside its source and starts other programs from their
 * bundles.
 */
function rewriteModuleUrls(code: string, path: string): string {
  const toUrlLiteral = (file: string) => JSON.stringify(pathToFileURL(file).href);
  const programUrl = (file: string) => {
    const program = relative(root, file);
    return toUrlLiteral(programs.includes(program) ? join(folder, bundleName(program)) : file);
  };
  return code
    .replaceAll("fileURLToPath(import.meta.url)", `fileURLToPath(${programUrl(path)})`)
    .replaceAll(/new URL\(\s*"([^"]+\.ts)",\s*import\.meta\.url,?\s*\)/g, (_, target: string) => {
      return `new URL(${programUrl(resolve(dirname(path), target))})`;
    })
    .replaceAll("import.meta.url", toUrlLiteral(path))
    .replaceAll("import.meta.dirname", JSON.stringify(dirname(path)))
    .replaceAll("import.meta.main", "false");
}

const [command, ...args] = process.argv.slice(2);
if (command === undefined) throw new Error("expected the command that runs the tests");
await import("./package.ts");
await makeFolder(folder);
for (const program of programs) await bundle(program);
const env = { ...process.env, DSTACK_CLUSTER_BUNDLES: folder };
const { status, error } = spawnSync(command, args, { stdio: "inherit", env });
if (error !== undefined) throw error;
process.exitCode = status ?? 1;
