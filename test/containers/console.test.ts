/** The commands that the console of a Compose cluster prints. */
import { exec } from "node:child_process";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { launchBrowser, noBrowser } from "../support/browser.ts";
import { runCli } from "../support/commandLine.ts";
import { patienceMs } from "../support/patience.ts";
import { openProject } from "./project.ts";

test.skipIf(noBrowser !== null)("the console's commands select its Compose project", async () => {
  const project = await openProject();
  onTestFinished(() => project.remove());
  await project.compose("up", "--build", "--wait");
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ permissions: ["local-network-access"] });
  page.setDefaultTimeout(patienceMs);
  // Chromium aborts its own requests whenever a container starts, because the network interfaces change.
  await page.route("**", async (route) => {
    const response = await route.fetch().catch(() => null);
    await (response === null ? route.abort() : route.fulfill({ response }));
  });
  onTestFinished(() => page.unrouteAll({ behavior: "ignoreErrors" }));

  await page.goto(`${project.urls[0]}/#governance`);
  const commands = await page.locator(".command:visible", { hasText: "stake" }).innerText();
  const [, stake = ""] = /^npx dstack-cluster (.*) &&/.exec(commands) ?? [];
  await runCli([...stake.split(" "), "--yes"]);
  await page.locator(".tile", { hasText: "Staked" }).getByText("100,000").waitFor();

  await page.goto(`${project.urls[0]}/#deployments`);
  const hint = await page.getByText("No member can run containers").innerText();
  expect(hint).toContain(project.name);
  const env = { ...process.env, ...project.variables, COMPOSE_PROJECT_NAME: undefined };
  await promisify(exec)(hint.slice(hint.indexOf("docker compose")), { env });
  await page.getByRole("form", { name: "Deploy" }).waitFor();
});
