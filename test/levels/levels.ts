/** Which test files run at which level: `npm test`, `.ci/run` or `.ci/run --all`. See CONTRIBUTING.md. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const slowUnitFiles = readList("slowUnit.txt");
export const coreFiles = readList("core.txt");

const { TEST_LEVEL: level } = process.env;
/** True in `.ci/run` without `--all`. A core file may then leave out further variants of a test. */
export const isCoreRun = level === "core";
export const omittedUnitFiles = isCoreRun ? readList("slowestUnit.txt") : [];

/** @throws Error for a missing file, because a test that is renamed would silently change its level */
function readList(name: string): string[] {
  const lines = readFileSync(join(import.meta.dirname, name), "utf8").split(/\r?\n/);
  const paths = lines.filter((line) => line !== "" && !line.startsWith("#"));
  const missing = paths.filter((path) => !existsSync(join(import.meta.dirname, "../..", path)));
  if (missing.length === 0) return paths;
  throw new Error(`test/levels/${name} lists files that do not exist: ${missing.join(", ")}`);
}
