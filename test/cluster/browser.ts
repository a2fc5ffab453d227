/** A web page that uses the client, as the package has it, without a bundler or an import map. */
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Page } from "playwright-core";
import { onTestFinished } from "vitest";
import { launchBrowser } from "../support/browser.ts";
import { serveHttp } from "../support/servers.ts";

/** @returns a page, and the origin from which it can import the client, whatever its own origin is */
export async function openPage(): Promise<{ page: Page; origin: string }> {
  // This does nothing if the build is up to date.
  await promisify(execFile)(process.execPath, ["scripts/build/package.ts"]);
  const origin = await serveHttp(async ({ url = "" }, response) => {
    const isScript = url.endsWith(".js");
    const type = isScript ? "text/javascript" : "text/html";
    response.setHeader("content-type", type).setHeader("access-control-allow-origin", "*");
    response.end(isScript ? await readFile(join("dist/node", url)) : "<!doctype html>");
  });
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  return { page: await browser.newPage(), origin };
}
