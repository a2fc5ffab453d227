/**
 * Deletes files that no row lists, and that no quota counts. A member leaves one behind if it stops between writing a
 * file and reporting it, or while it writes.
 */
import { rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { listFiles } from "../../lib/folderSize.ts";
import { maskedSuffix } from "./files.ts";
import type { MemberContext } from "./table.ts";

/** A restore may bring a file long before its row. */
export const strayMsMax = 86_400_000;

/** @returns a function that must be called from time to time, with a monotonic clock */
export function createStrayCollector(
  context: Pick<MemberContext, "folder" | "read" | "catchUp">,
): (nowMs: number) => Promise<void> {
  let straySinceMs = new Map<string, number>();
  const isStray = (name: string) =>
    !context.read(({ files }) => files.has(basename(name, maskedSuffix)));
  return async (nowMs) => {
    const names = (await listFiles(context.folder)).filter(isStray);
    straySinceMs = new Map(names.map((name) => [name, straySinceMs.get(name) ?? nowMs]));
    for (const [name, sinceMs] of straySinceMs) {
      if (nowMs - sinceMs < strayMsMax) continue;
      // A member that lags may only lack the row.
      await context.catchUp();
      if (isStray(name)) await rm(join(context.folder, name), { force: true });
    }
  };
}
