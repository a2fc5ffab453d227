/** Lists the generators of the manual's pages. */
import { generatePerformancePages } from "../performanceTables.ts";
import { generateAlertsPage } from "./alerts.ts";
import { generateCommandIndex } from "./commands.ts";
import type { Pages } from "./files.ts";
import { generateLlmsText } from "./llms.ts";
import { generateMetricsPage } from "./metrics.ts";
import { generateRoutesPage } from "./routes.ts";
import { generateVariablePages } from "./variables.ts";

const generators: readonly (() => Pages)[] = [
  generateCommandIndex,
  generateVariablePages,
  generateMetricsPage,
  generateAlertsPage,
  generateRoutesPage,
  generatePerformancePages,
];

export function generatePages(): Pages {
  const generated = new Map(generators.flatMap((generate) => [...generate()]));
  return new Map([...generated, ...generateLlmsText(generated)]);
}
