/** The modules and packages of the images, without building them. */
import { execFile } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { cp, symlink } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, test } from "vitest";
import { builtInNames, coreNames } from "../../../../node/src/services/catalog.ts";
import {
  type LockFile,
  packageLists,
  pruneLockFile,
} from "../../../../scripts/operations/release/imagePackages.ts";
import { sharedFolder } from "../../../support/folders.ts";

const execute = promisify(execFile);
const root = join(import.meta.dirname, "../../../..");
const folder = sharedFolder();
const [core, node] = [join(folder, "core"), join(folder, "node")];
const lock: LockFile = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));

beforeAll(async () => {
  const strip = (...args: readonly string[]) =>
    execute(
      process.execPath,
      ["scripts/operations/release/strip.ts", ...args, "node/src/main.ts"],
      { cwd: root },
    );
  await Promise.all([strip("--core", core), strip(node)]);
}, 120_000);

function listImportedPackages(image: string): readonly string[] {
  const imports =
    /(?:^import |\bfrom |\bimport\(\s*|\brequire\(|\.url\)\()"((?:@[\w-]+\/)?[a-z][\w-]*)[\w/.-]*"[;,)\n]/gm;
  const names = globSync("node/src/**/*.js", { cwd: image }).flatMap((file) =>
    [...readFileSync(join(image, file), "utf8").matchAll(imports)].map(([, name = ""]) => name),
  );
  return [...new Set(names)].toSorted();
}

test("the core has no module of an optional service", () => {
  const modules = globSync("*/**/*.js", { cwd: join(core, "node/src/services") });
  expect([...new Set(modules.map((path) => path.split("/")[0]))]).toEqual(coreNames);
});

test("each image lists exactly the packages that its modules import", () => {
  expect(listImportedPackages(core)).toEqual(packageLists.core.toSorted());
  expect(listImportedPackages(node)).toEqual(packageLists.node.toSorted());
});

test("the core has no package of an optional service, of the command line or of the tests", () => {
  const paths = Object.keys(pruneLockFile(lock, packageLists.core).packages);
  const others = ["ipfs-unixfs-importer", "multiformats", "pg", "hpke", "viem", "typescript"];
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
