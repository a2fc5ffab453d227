/**
 * Keys below dstack-cluster/, where services keep their data. `save` and `restore` leave them out unless --prefix names
 * them, and report that. Otherwise somebody would take a file without them for a whole backup.
 */
import { columns } from "../../lib/columns.ts";
import { shellWord } from "../../lib/shellWord.ts";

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
  const all = [...leftOut.values()].reduce((sum, count) => sum + count, 0);
  // Anybody may have written keys there, and there could be a line for each.
  const named = leftOut.size <= linesMax ? [...leftOut] : [[servicesPrefix, all] as const];
  const rows = named.map(([prefix, count]) => [
    `--prefix ${shellWord(prefix)}`,
    formatKeyCount(count),
  ]);
  const were = all === 1 ? "was" : "were";
  return [
    `${formatKeyCount(all)} below ${servicesPrefix}, where services keep their data, ${were} left out. ${command}:`,
    ...columns(rows).map((row) => `  ${row}`),
  ];
}

export function formatKeyCount(count: number): string {
  return count === 1 ? "1 key" : `${count} keys`;
}
