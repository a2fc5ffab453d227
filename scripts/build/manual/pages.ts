/** Lists the generators of the manual's pages. */
import { generateCommandPages } from "./commands.ts";
import type { Pages } from "./files.ts";

type Generator = () => Pages | Promise<Pages>;

const generators: readonly Generator[] = [generateCommandPages];

export async function generatePages(): Promise<Pages> {
  const results = await Promise.all(generators.map((generate) => generate()));
  return new Map(results.flatMap((pages) => [...pages]));
}
