/** The modules and packages of the images, without building them. */
import { execFile } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { cp, mkdir, rm, symlink, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { build } from "rolldown";
import { beforeAll, expect, test } from "vitest";
import { builtInNames, coreNames } from "../../../node/src/services/catalog.ts";
import { packageLists, pruneLockFile } from "../../../scripts/release/imagePackages.ts";
import { sharedFolder } from "../../support/folders.ts";
import {
  expectStatedSize,
  listImportedPackages,
  listMemberPackageFiles,
  lock,
} from "./imageSizes.ts";

const execute = promisify(execFile);
const root = join(import.meta.dirname, "../../..");
const folder = sharedFolder();
const core = join(folder, "core");
const sidecar = join(folder, "sidecar/app");
/** The files of packages that the sidecar's image gets. */
let sidecarPackageFiles: readonly string[] = [];

beforeAll(async () => {
  const strip = (...args: readonly string[]) =>
    execute(process.execPath, ["scripts/release/strip.ts", ...args], { cwd: root });
  await Promise.all([
    strip("--core", core, "node/src/main.ts", "node/src/services/signed.ts"),
    strip(sidecar, "scripts/commands/connect/alone.ts"),
  ]);
  const installed = join(sidecar, "../node_modules");
  await installSidecarPackages(installed);
  await cp(join(root, "package.json"), join(sidecar, "package.json"));
  sidecarPackageFiles = await copyLoadedPackages();
  await rm(installed, { recursive: true });
}, 300_000);

/** As in the Dockerfile, viem becomes one file. */
async function installSidecarPackages(installed: string): Promise<void> {
  for (const name of packageLists.connect.filter((name) => name !== "viem")) {
    await mkdir(dirname(join(installed, name)), { recursive: true });
    await symlink(join(root, "node_modules", name), join(installed, name));
  }
  await build({
    input: join(root, "node_modules/viem/_esm/index.js"),
    platform: "node",
    output: { file: join(installed, "viem/bundle.js"), codeSplitting: false },
  });
  const manifest = JSON.stringify({ type: "module", exports: "./bundle.js" });
  await writeFile(join(installed, "viem/package.json"), manifest);
}

async function copyLoadedPackages(): Promise<readonly string[]> {
  const tool = "scripts/release/loadedPackages.ts";
  const args = [tool, sidecar, "scripts/commands/connect/alone.js"];
  const { stdout } = await execute(process.execPath, args, { cwd: root });
  return stdout.trim().split("\n").toSorted();
}

function canResolve(importer: string, name: string): boolean {
  try {
    createRequire(importer).resolve(name);
    return true;
  } catch {
    return false;
  }
}

test("the core has no module of an optional service", () => {
  const modules = globSync("*/**/*.js", { cwd: join(core, "node/src/services") });
  expect([...new Set(modules.map((path) => path.split("/")[0]))]).toEqual(coreNames);
  expect(globSync("node/src/optional", { cwd: core })).toEqual([]);
});

test("each image lists exactly the packages that its modules import", () => {
  expect(listImportedPackages(core)).toEqual(packageLists.core.toSorted());
  expect(listImportedPackages(sidecar)).toEqual(packageLists.connect.toSorted());
});

test("the sidecar has no module of the keyspace, of builds, or of the simulator", () => {
  const others = ["node/src/store/keyspace.js", "scripts/release/image.js", "simulator"];
  expect(globSync(others, { cwd: sidecar })).toEqual([]);
});

test("the sidecar gets the files of packages that it loads, also those that it loads on first use", async () => {
  const paths = sidecarPackageFiles;
  // This run finds only the copies.
  expect(await copyLoadedPackages()).toEqual(paths);
  for (const name of packageLists.connect)
    expect(paths).toContain(`node_modules/${name}/package.json`);
  expect(paths).toContain("node_modules/zod/LICENSE");
  expect(paths.filter((path) => /\.(map|ts)$|README/.test(path))).toEqual([]);

  // A package may load a file only inside a function, which importing the package does not reveal.
  const lazyLoad = /^(?!\s*(?:\*|\/[/*])).*\b(?:require|import)\(["']([^"']+)["']\)/gm;
  const missing = paths
    .filter((path) => /\.[cm]?js$/.test(path))
    // The Dockerfile bundles viem with everything that it could load.
    .filter((path) => !path.startsWith("node_modules/viem/"))
    .flatMap((path) => {
      const file = join(sidecar, path);
      const names = [...readFileSync(file, "utf8").matchAll(lazyLoad)].map(([, name = ""]) => name);
      return names.filter((name) => !canResolve(file, name));
    });
  // Only browsers load this one.
  expect(missing).toEqual(["./inherits_browser.js"]);
}, 300_000);

test.each([
  ["core image", core, () => listMemberPackageFiles(packageLists.core)],
  ["sidecar", sidecar, () => sidecarPackageFiles.map((path) => join(sidecar, path))],
])("docs/security/README.md states the size of the %s", (row, image, listFiles) => {
  expectStatedSize(row, image, listFiles());
});

test("scripts/README.md lists exactly the folders of which the sidecar has modules", () => {
  const page = readFileSync(join(root, "scripts/README.md"), "utf8");
  const [, section = ""] = /^## .*plaintext$([^#]*)/m.exec(page) ?? [];
  const listed = [...section.matchAll(/^\| `(.+?)\/` \|/gm)].map(([, path]) => path);
  const folders = globSync("**/*.js", { cwd: join(sidecar, "scripts") }).map(
    (path) => /^[^/]+/.exec(path)?.[0],
  );
  expect(new Set(listed)).toEqual(new Set(folders));
});

test("the core has no package of an optional service, of the command line or of the tests", () => {
  const paths = Object.keys(pruneLockFile(lock, packageLists.core).packages);
  const others = ["ipfs-unixfs-importer", "multiformats", "pg", "viem", "typescript"];
  expect(paths.filter((path) => others.some((name) => path.endsWith(`/${name}`)))).toEqual([]);
});

test("an image's lock file has the project's versions and hashes, also of nested packages", () => {
  const { packages } = pruneLockFile(lock, ["ox"]);
  for (const path of ["node_modules/ox", "node_modules/ox/node_modules/@noble/curves"]) {
    expect(packages[path]).toHaveProperty("integrity");
    expect(packages[path]).toEqual(lock.packages[path]);
  }
  expect(() => pruneLockFile(lock, ["left-pad"])).toThrow("does not depend on left-pad");
});

test("the core loads the counter, and guards the keys of the services that it lacks", async () => {
  await cp(join(root, "package.json"), join(core, "package.json"));
  await symlink(join(root, "node_modules"), join(core, "node_modules"));
  const program = `
    const { loadServices } = await import("./node/src/startup/services.js");
    const services = await loadServices([]);
    console.log(JSON.stringify(services.map(({ name, fields }) => [name, Object.keys(fields)])));`;
  const { stdout } = await execute(process.execPath, ["--eval", program], { cwd: core });
  const guarded = builtInNames.filter((name) => !["counter", "flags"].includes(name));
  expect(JSON.parse(stdout)).toEqual([
    ["counter", ["total"]],
    ["switched-off", [...guarded, "nonces"]],
  ]);
}, 60_000);
