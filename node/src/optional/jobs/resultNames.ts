/** Validates the paths that a result's files had in `/output`. Workers send these paths, and workers are untrusted. */
import { z } from "../../framework/service.ts";

const forbiddenCharacters = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}\\]/u;

/**
 * Whether the path stays inside the folder that it is written to, and contains no characters that could control a
 * terminal.
 */
export function isPlainPath(path: string): boolean {
  const parts = path.split("/");
  return !forbiddenCharacters.test(path) && parts.every((part) => !["", ".", ".."].includes(part));
}

/**
 * Whether all paths can be written into one folder: no path appears twice, and no path is a parent folder of another.
 */
function areDisjoint(paths: readonly string[]): boolean {
  const sorted = paths.map((path) => `${path}/`).sort();
  return sorted.every((path, index) => sorted[index + 1]?.startsWith(path) !== true);
}

export const resultPaths = z
  .array(
    z
      .string()
      .max(255, { abort: true })
      .refine(isPlainPath, "expected a relative path, such as frames/1.png"),
  )
  .max(256, { abort: true })
  .refine(areDisjoint, "expected each path once, and none that is the folder of another");
