/** `dstack-cluster COMMAND`: sets up Node.js's code cache, and then loads `program.ts` or its bundle. */
import module from "node:module";
import { pathToFileURL } from "node:url";
import { findBundle } from "./lib/bundles.ts";
import { compileCacheDir } from "./lib/compileCache.ts";

endWithLauncher();
module.enableCompileCache(compileCacheDir);
const { runAndFlush } = (await loadBundle()) ?? (await import("./program.ts"));
const exitCode = await runAndFlush(process.argv.slice(2));
// A cancelled command may still wait for an answer on which nothing depends.
process.exit(exitCode);

/** @returns null if the sources must run */
async function loadBundle(): Promise<typeof import("./program.ts") | null> {
  const bundle = findBundle("scripts/program.ts");
  if (bundle === null) return null;
  const program = await import(pathToFileURL(bundle).href).catch(() => ({}));
  if ("runAndFlush" in program) return program;
  const { printError } = await import("./lib/terminal.ts");
  printError(`warning: ${bundle} cannot be loaded; \`npm run prepare\` rebuilds it`);
  return null;
}

/** A rehearsal starts its sidecar with this variable. If the rehearsal is killed, the sidecar must not go on unseen. */
function endWithLauncher(): void {
  const { DSTACK_CLUSTER_LAUNCHER: launcher } = process.env;
  if (launcher === undefined) return;
  // Programs that this one starts have another parent.
  Reflect.deleteProperty(process.env, "DSTACK_CLUSTER_LAUNCHER");
  const timer = setInterval(() => {
    if (process.ppid === Number(launcher)) return;
    clearInterval(timer);
    process.kill(process.pid, "SIGTERM");
  }, 250).unref();
}
