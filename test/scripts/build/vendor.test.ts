import { spawnSync } from "node:child_process";
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { vendorPackages } from "../../../scripts/build/vendor.ts";
import { stripPrograms } from "../../../scripts/release/strip.ts";

/** It is outside the project, so no package can be resolved from it. */
const build = mkdtempSync(join(tmpdir(), "dstack-cluster-"));
const [hpke = ""] = globSync("node/src/**/hpke.ts");
const docs = "node/src/http/routes/docs.ts";

beforeAll(async () => {
  await stripPrograms(build, [hpke, docs]);
  writeFileSync(join(build, "package.json"), '{"type": "module"}');
  vendorPackages(build);
});
afterAll(() => rmSync(build, { recursive: true }));

/** Evaluates an expression in a new process, with the module as `built`. Returns all output. */
function evaluate(module: string, expression: string): string {
  const path = JSON.stringify(join(build, module.replace(/\.ts$/, ".js")));
  const program = `import * as built from ${path}; console.log(${expression});`;
  const args = ["--input-type=module", "--eval", program];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8", cwd: build });
  return (stdout + stderr).trim();
}

test("the bundled build decrypts without resolving a package by name, and prints no warning", () => {
  const roundTrip = `await built.generateKeyPair().then(async ({ privateKey, publicKey }) => {
    const binding = { info: new Uint8Array(), aad: new Uint8Array() };
    const sealed = await built.seal(publicKey, Uint8Array.of(7), binding);
    return (await built.open(privateKey, sealed, binding)).join();
  })`;
  expect(evaluate(hpke, roundTrip)).toBe("7");
});

test("the build serves Swagger UI although its package is not installed", () => {
  const statuses = ["swagger-ui.js", "swagger-ui.css"].map(
    (name) => `(await built.docsFile("${name}")).status`,
  );
  expect(evaluate(docs, statuses.join())).toBe("200 200");
});

test("no package that users install has an install script", () => {
  type Locked = { readonly dev?: boolean; readonly hasInstallScript?: boolean };
  const lock = readFileSync("package-lock.json", "utf8");
  const { packages } = JSON.parse(lock) as { readonly packages: Record<string, Locked> };
  const withScripts = Object.entries(packages)
    .filter(([path, { dev, hasInstallScript }]) => path !== "" && !dev && hasInstallScript)
    .map(([path]) => path);
  expect(withScripts).toEqual([]);
});
