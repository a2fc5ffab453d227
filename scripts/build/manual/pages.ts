/** Lists the generators of the manual's pages. */
import { generatePerformancePages } from "../performanceTables.ts";
import { generateAlertsPage } from "./alerts.ts";
import { generateCommandPages } from "./commands.ts";
import type { Pages } from "./files.ts";
import { generateLlmsText } from "./llms.ts";
import { generateMetricsPage } from "./metrics.ts";
import { generateRoutesPage } from "./routes.ts";
import { generateVariablePages } from "./variables.ts";

type Generator = () => Pages | Promise<Pages>;

const generators: readonly Generator[] = [
  generateCommandPages,
  generateVariablePages,
  generateMetricsPage,
  generateAlertsPage,
  generateRoutesPage,
  generatePerformancePages,
];

export async function generatePages(): Promise<Pages> {
  const results = await Promise.all(generators.map((generate) => generate()));
  const generated = new Map(results.flatMap((pages) => [...pages]));
  return new Map([...generated, ...generateLlmsText(generated)]);
}
