/** Reads the parts of the manual that tests follow. */
import { readFileSync } from "node:fs";

/** @returns the text under this second-level heading, or the whole page if no heading is given */
export function readPage(path: string, heading?: string): string {
  const page = readFileSync(path, "utf8");
  if (heading === undefined) return page;
  const section = page.split(/^## /m).find((each) => each.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${path} has no heading "${heading}"`);
  return section;
}
