/** The figures of "How much code you trust" in docs/security/README.md: as the page states them, and as its command measures them. */

import { globSync, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { expect } from "vitest";
import { type LockFile, pruneLockFile } from "../../../scripts/release/imagePackages.ts";

const root = join(import.meta.dirname, "../../..");
export const lock: LockFile = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));

type ImageSize = {
  readonly lines: number;
  readonly packages: number;
  readonly mebibytes: number;
};

export function expectStatedSize(
  row: string,
  image: string,
  packageFiles: readonly string[],
): void {
  const stated = readStatedSize(readFileSync(join(root, "docs/security/README.md"), "utf8"), row);
  const measured = measureImage(image, packageFiles);
  const advice = `update the page, because the image has ${JSON.stringify(measured)}`;
  expect(Math.abs(stated.lines / measured.lines - 1), advice).toBeLessThanOrEqual(0.02);
  expect(stated.packages, advice).toBe(measured.packages);
  expect(Math.abs(stated.mebibytes - measured.mebibytes), advice).toBeLessThanOrEqual(1);
}

export function listMemberPackageFiles(names: readonly string[]): readonly string[] {
  const folders = Object.keys(pruneLockFile(lock, names).packages).filter((path) => path !== "");
  const pages = ["LICENSE", "swagger-ui.css", "swagger-ui-bundle.js"];
  return [
    ...folders.flatMap((path) => listPackageFiles(join(root, path))),
    ...pages.map((file) => join(root, "node_modules/swagger-ui-dist", file)),
  ];
}

export function listImportedPackages(image: string): readonly string[] {
  const imports =
    /(?:^import |\bfrom |\bimport\(\s*|\brequire\(|\.url\)\()"((?:@[\w-]+\/)?[a-z][\w-]*)[\w/.-]*"[;,)\n]/gm;
  const names = globSync("{node,scripts}/**/*.js", { cwd: image }).flatMap((file) =>
    [...readFileSync(join(image, file), "utf8").matchAll(imports)].map(([, name = ""]) => name),
  );
  return [...new Set(names)].toSorted();
}

/** @param row a part of the row's first cell */
function readStatedSize(page: string, row: string): ImageSize {
  const pattern = `^\\|[^|]*${row}[^|]*\\| ([\\d,]+) \\| (\\d+)[^|]*\\| (\\d+) MiB \\|$`;
  const [, lines, packages, mebibytes] = new RegExp(pattern, "m").exec(page) ?? [];
  if (lines === undefined)
    throw new Error(`docs/security/README.md has no row of figures for "${row}"`);
  return {
    lines: Number(lines.replaceAll(",", "")),
    packages: Number(packages),
    mebibytes: Number(mebibytes),
  };
}

/**
 * @param image an output of `strip.ts`
 * @param packageFiles the paths of the files in the image's `node_modules`
 */
function measureImage(image: string, packageFiles: readonly string[]): ImageSize {
  const bundles = ["runNode.js", "quoteSignaturesMain.js"];
  const modules = globSync("{node,scripts}/**/*.js", { cwd: image })
    .filter((file) => !bundles.includes(basename(file)))
    .map((file) => readFileSync(join(image, file), "latin1"));
  const manifest = /node_modules\/(@[^/]+\/)?[^/]+\/package\.json$/;
  return {
    lines: modules.reduce((sum, code) => sum + code.split("\n").length - 1, 0),
    packages: packageFiles.filter((file) => manifest.test(file)).length,
    mebibytes: packageFiles.reduce((sum, file) => sum + statSync(file).size, 0) / 2 ** 20,
  };
}

/** Leaves out the packages that are nested in this one, because a lock file lists them separately. */
function listPackageFiles(folder: string): readonly string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => name !== "node_modules")
    .flatMap((entry) => {
      const path = join(folder, entry.name);
      return entry.isDirectory() ? listPackageFiles(path) : [path];
    });
}
