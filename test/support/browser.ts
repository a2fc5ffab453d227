/** A browser for tests of pages: Debian's Chromium, if it is installed. */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { type Browser, chromium, type Page } from "playwright-core";

/** The first takes half as much processor time. */
const programs = ["/usr/bin/chromium-headless-shell", "/usr/bin/chromium"] as const;
const executablePath = programs.find((path) => existsSync(path)) ?? programs[0];

/** Why tests that need a browser are skipped, or null if they run. */
export const noBrowser = existsSync(executablePath) ? null : `there is no ${executablePath}`;

export function launchBrowser(args: readonly string[] = []): Promise<Browser> {
  return chromium.launch({ executablePath, args: ["--no-sandbox", "--disable-gpu", ...args] });
}

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

type Violation = {
  readonly id: string;
  readonly impact: string;
  readonly nodes: readonly { readonly html: string }[];
};

/** The problems that axe-core rates serious or critical, each with its elements. */
export async function findAccessibilityViolations(page: Page): Promise<readonly string[]> {
  await page.evaluate(axe);
  const { violations } = await page.evaluate<{ readonly violations: readonly Violation[] }>(
    "axe.run({ resultTypes: ['violations'] })",
  );
  return violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html).join(" ")}`);
}
