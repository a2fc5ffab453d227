/** The figures of "How much code you trust" in docs/security/README.md: as the page states them, and as its command measures them. */
import { globSync, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, join } from "node:path";

export type ImageSize = {
  readonly lines: number;
  readonly packages: number;
  readonly mebibytes: number;
};

/** @param row a part of the row's first cell */
export function readStatedSize(page: string, row: string): ImageSize {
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
export function measureImage(image: string, packageFiles: readonly string[]): ImageSize {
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
export function listPackageFiles(folder: string): readonly string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => name !== "node_modules")
    .flatMap((entry) => {
      const path = join(folder, entry.name);
      return entry.isDirectory() ? listPackageFiles(path) : [path];
    });
}
