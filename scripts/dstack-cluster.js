#!/usr/bin/env node
/**
 * `dstack-cluster`. A clone runs the program as TypeScript, and an installed package has it as JavaScript.
 *
 * An unsupported Node.js must be able to load this file, so that it can print the error.
 */
import { existsSync } from "node:fs";
import module from "node:module";
import { fileURLToPath } from "node:url";

const nodeMajorMin = 26;
const pathOf = (path) => fileURLToPath(new URL(path, import.meta.url));

if (Number.parseInt(process.versions.node, 10) < nodeMajorMin) {
  fail(
    `found Node.js ${process.versions.node}; expected ${nodeMajorMin} or newer. Install it from https://nodejs.org.`,
  );
} else if (existsSync(pathOf("main.ts"))) await runClone();
else await import("../dist/scripts/main.js");

async function runClone() {
  if (!existsSync(pathOf("../node_modules/commander"))) {
    fail(`the project's packages are not installed. Run \`npm ci\` in ${pathOf("..")} first.`);
    return;
  }
  // Before any TypeScript is loaded, so that the type stripper need not be. The folder is that of lib/compileCache.ts.
  module.enableCompileCache(pathOf("../node_modules/.cache/compile"));
  await import("./main.ts");
}

/** Reports an error as every command does. */
function fail(error) {
  if (process.argv.includes("--json"))
    process.stdout.write(`${JSON.stringify({ error }, null, 2)}\n`);
  process.stderr.write(`error: ${error}\n`);
  process.exitCode = 1;
}
