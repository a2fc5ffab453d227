#!/usr/bin/env node
/**
 * `dstack-cluster`, for whichever Node.js runs it. An installed package has the program as JavaScript. A clone runs it with
 * the Node.js that `npm ci` brings.
 */
import { existsSync, realpathSync } from "node:fs";
import module from "node:module";
import { fileURLToPath } from "node:url";

const pathOf = (path) => fileURLToPath(new URL(path, import.meta.url));
const args = process.argv.slice(2);

if (existsSync(pathOf("main.ts"))) await runClone();
else await runPackage();

async function runClone() {
  const node = pathOf("../node_modules/node/bin/node");
  const hasOwnNode = existsSync(node);
  const canRunHere = hasOwnNode
    ? realpathSync(node) === realpathSync(process.execPath)
    : Boolean(process.features.typescript) && existsSync(pathOf("../node_modules/commander"));
  // npm scripts take this way. `start` ends with its parent, so no process may stand between them.
  if (canRunHere) await runMain();
  else if (hasOwnNode) await handOver(node, pathOf("dstack-cluster.js"));
  else fail(`the project's packages are not installed. Run \`npm ci\` in ${pathOf("..")} first.`);
}

async function runMain() {
  // Before any TypeScript is loaded, so that the type stripper need not be. The folder is that of lib/compileCache.ts.
  module.enableCompileCache(pathOf("../node_modules/.cache/compile"));
  await import("./main.ts");
}

async function runPackage() {
  const { isSupportedNodeVersion, ownNode } = await import("../dist/scripts/lib/ownNode.js");
  const main = "../dist/scripts/main.js";
  if (isSupportedNodeVersion()) return import(main);
  // Most commands work with older ones, too.
  const { commands } = await import("../dist/scripts/commands/table.js");
  const { runsNodes, locksFolder } = commands.get(args[0]) ?? {};
  const wantsHelp = args.find((arg) => arg === "--help" || arg === "--") === "--help";
  if (!(runsNodes || locksFolder?.(args.slice(1))) || wantsHelp) return import(main);
  await ownNode().then(
    (node) => handOver(node, pathOf(main)),
    ({ message }) => fail(message),
  );
}

async function handOver(node, program) {
  const { spawn } = await import("node:child_process");
  // SIGKILL cannot be passed on, so the child watches for this process's end (main.ts).
  const env = { ...process.env, DSTACK_CLUSTER_LAUNCHER: String(process.pid) };
  const child = spawn(node, [program, ...args], { stdio: "inherit", env });
  // A terminal sends Ctrl-C to the child as well. Signals to this process alone must be passed on.
  process.on("SIGINT", () => undefined);
  for (const signal of ["SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill(signal));
  child.on("error", (error) => fail(`${node} does not run: ${error.message}`));
  child.on("exit", (code) => {
    process.exitCode = code ?? 1;
  });
}

/** Reports an error as every command does. */
function fail(error) {
  if (args.includes("--json")) process.stdout.write(`${JSON.stringify({ error }, null, 2)}\n`);
  process.stderr.write(`error: ${error}\n`);
  process.exitCode = 1;
}
