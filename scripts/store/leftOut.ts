/**
 * Keys below dstack-cluster/, where services keep their data. `save` and `restore` leave them out unless --prefix names
 * them, and report that. Otherwise a user could mistake a file without them for a complete backup.
 */
import { columns } from "../lib/columns.ts";
import { shellWord } from "../lib/shellWord.ts";

export const servicesPrefix = "dstack-cluster/";
const linesMax = 20;

/** How many keys were left out, by the prefix that includes them. */
export type LeftOut = Map<string, number>;

/** @param key in base64, below dstack-cluster/ */
export function countLeftOut(leftOut: LeftOut, key: string): void {
  const [prefix = servicesPrefix] =
    /^dstack-cluster\/[^/]*\/?/.exec(Buffer.from(key, "base64").toString()) ?? [];
  leftOut.set(prefix, (leftOut.get(prefix) ?? 0) + 1);
}

/** @param command the command that includes them; each line below it completes that command */
export function formatLeftOut(leftOut: LeftOut, command: string): readonly string[] {
  if (leftOut.size === 0) return [];
  const totalCount = [...leftOut.values()].reduce((sum, count) => sum + count, 0);
  // The number of lines is capped, because anybody may have written keys there, each with a different prefix.
  const listedPrefixes =
    leftOut.size <= linesMax ? [...leftOut] : [[servicesPrefix, totalCount] as const];
  const rows = listedPrefixes.map(([prefix, count]) => [
    `--prefix ${shellWord(prefix)}`,
    formatKeyCount(count),
  ]);
  const were = totalCount === 1 ? "was" : "were";
  return [
    `${formatKeyCount(totalCount)} below ${servicesPrefix}, where services keep their data, ${were} left out. ${command}:`,
    ...columns(rows).map((row) => `  ${row}`),
  ];
}

export function formatKeyCount(count: number): string {
  return count === 1 ? "1 key" : `${count} keys`;
}
