/** The paths that a result's files had in `/output`. Workers send them, and nobody has to trust a worker. */
import { z } from "../../framework/service.ts";

const forbidden = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}\\]/u;

/** Stays inside the folder that it is written to, and cannot control a terminal. */
export function isPlainPath(path: string): boolean {
  const parts = path.split("/");
  return !forbidden.test(path) && parts.every((part) => !["", ".", ".."].includes(part));
}

/** Whether all can be written into one folder: no path is there twice, or is also a folder of another. */
function areDisjoint(paths: readonly string[]): boolean {
  const sorted = paths.map((path) => `${path}/`).sort();
  return sorted.every((path, at) => sorted[at + 1]?.startsWith(path) !== true);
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
