/** The console with attested TLS and permissions, while the member that it talks to fails. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { createRequester } from "../node/startup/wiring/request.ts";
import { launchBrowser, noBrowser } from "../support/browser.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";
import { freePort } from "../support/processes.ts";

const patience = { timeout: patienceMs };
const SERVICES = resolve("test/support/services/lots.ts");

describe.skipIf(noBrowser !== null)("the console in the production shape", () => {
  const cluster = useCluster({
    production: true,
    adaptNode: (_number, command) => ({ ...command, env: { ...command.env, SERVICES } }),
  });
  let browser: Browser;

  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterEach(async () => {
    await Promise.all(browser.contexts().map((context) => context.close()));
    for (const [position, node] of cluster.nodes.entries()) {
      if (node.pid() === null) await cluster.restart(position);
    }
    await cluster.waitUntilServing(patienceMs);
  });
  afterAll(() => browser.close());

  /** The browser accepts all certificates, so only the page decides where its token goes. */
  async function openPage() {
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    const tokenOrigins = new Set<string>();
    page.on("request", (request) => {
      if ("authorization" in request.headers()) tokenOrigins.add(new URL(request.url()).origin);
    });
    return { page, tokenOrigins };
  }

  async function signInAt(page: Page, url: string): Promise<void> {
    await page.goto(url);
    await page.getByRole("button", { name: "Increment" }).click();
    await page.locator("dialog").getByLabel("User").fill("root");
    await page.getByLabel("Password").fill(cluster.rootPassword ?? "");
    await page.keyboard.press("Enter");
    await expectIncrement(page);
  }

  /** @returns its origin */
  async function startConnect(): Promise<string> {
    const port = await freePort();
    const options = ["--root", "dev", "--data-dir", cluster.layout.dataDir, "--port", `${port}`];
    const tunnel = spawn(process.execPath, ["scripts/dstack-cluster.js", "connect", ...options]);
    onTestFinished(() => void tunnel.kill());
    await once(tunnel.stdout, "data");
    return `http://127.0.0.1:${port}`;
  }

  test("behind `connect`, the page asks no other address, and shows each member's report", async () => {
    for (const { url } of cluster.nodes)
      expect((await createRequester(url)("GET /mistakes/raw")).status).toBe(500);
    const origin = await startConnect();
    const page = await browser.newPage();
    const origins = new Set<string>();
    page.on("request", (request) => origins.add(new URL(request.url()).origin));
    await page.goto(origin);
    await expect
      .poll(() => page.locator('.figures [data-name="Version"]').allTextContents(), patience)
      .toEqual(cluster.nodes.map(() => expect.stringMatching(/^\d+\.\d+\.\d+/)));
    await expect.poll(() => page.locator(".ring line.up").count(), patience).toBe(3);
    const warning = await page.getByText("The service lots has failures").textContent();
    for (const { name } of cluster.nodes)
      expect(warning).toContain(`GET /mistakes/raw (1 at ${name})`);
    expect(await page.getByText("no response").count()).toBe(0);
    expect([...origins]).toEqual([origin]);
  });

  test("a session behind `connect` survives a failover, and stays with `connect`", async () => {
    const origin = await startConnect();
    const { page, tokenOrigins } = await openPage();
    await signInAt(page, origin);
    const name = await page
      .locator(".members tr", { hasText: "this node" })
      .locator("strong")
      .textContent();
    await cluster.kill(
      cluster.nodes.findIndex((node) => node.name === name),
      "SIGKILL",
    );
    await page.getByRole("heading", { name: /^1 of 3 down/ }).waitFor();
    await expectIncrement(page);
    expect([...tokenOrigins]).toEqual([origin]);
  });

  test("a session continues at another member of the same machine", async () => {
    const { page } = await openPage();
    await signInAt(page, cluster.nodes[0]?.url ?? "");
    await cluster.kill(0, "SIGKILL");
    await page.getByText("Showing data from").waitFor();
    await expectIncrement(page);
    await page.getByRole("link", { name: "Users" }).click();
    await page.getByRole("rowheader", { name: "root" }).first().waitFor();
  });

  test("a token goes to another machine only after the user has accepted its address", async () => {
    const { page, tokenOrigins } = await openPage();
    // This spelling of the loopback address is another host name for the page.
    const home = cluster.nodes[0]?.url.replace("127.0.0.1", "[::ffff:7f00:1]") ?? "";
    await signInAt(page, home);
    await cluster.kill(0, "SIGKILL");
    await page.locator(".counter").getByText("sign in to see it").waitFor();
    await page.getByRole("button", { name: "Continue as root" }).click();
    await page.getByText(/The page now talks to 127\.0\.0\.1:\d+/).waitFor();
    expect([...tokenOrigins]).toEqual([home]);
    await page.getByRole("button", { name: "Continue", exact: true }).click();
    await page.locator(".counter .value", { hasText: /\d/ }).waitFor();
  });
});

async function expectIncrement(page: Page): Promise<void> {
  const value = page.locator(".counter .value", { hasText: /\d/ });
  const before = Number(await value.textContent());
  await page.getByRole("button", { name: "Increment" }).click();
  await expect.poll(() => value.textContent(), patience).toBe(String(before + 1));
}
