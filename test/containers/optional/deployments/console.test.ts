/**
 * Deployments on the console: a person starts them, sees one member fail, and ends them.
 *
 * `PICTURE=docs/console-deployments.png` saves the picture for the README.
 */
import type { Browser, Page, Route } from "playwright-core";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { findAccessibilityViolations, launchBrowser, noBrowser } from "../../../support/browser.ts";
import { docker } from "../../project.ts";
import {
  buildImage,
  listContainers,
  type Members,
  noRegistry,
  openMembers,
  patience,
  unique,
} from "./members.ts";

const resources = { cpu: 0.1, memoryMb: 32 };
const { PICTURE: picture } = process.env;
const shop = picture === undefined ? unique("shop") : "shop";
let members: Members;
let image: string;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  if (noBrowser !== null) return;
  const dockerfile = `FROM debian:bookworm-slim
    LABEL for="the console"
    COPY server.pl /
    CMD ["perl", "/server.pl"]`;
  [members, image, browser] = await Promise.all([
    openMembers(),
    buildImage(dockerfile),
    launchBrowser(),
  ]);
  page = await browser.newPage({
    viewport: { width: 1_160, height: 800 },
    // For the WebSocket. Chromium does not know that a routed page comes from this machine.
    permissions: ["local-network-access"],
  });
  page.setDefaultTimeout(patience.timeout);
  await page.route("**", sendFromNode);
  await page.goto(`${members.cluster.nodes[0]?.url}/#deployments`);
});

/** Chromium aborts its own waiting requests whenever a container starts, because the network interfaces change. */
async function sendFromNode(route: Route): Promise<void> {
  const response = await route.fetch({ timeout: patience.timeout }).catch(() => null);
  await (response === null ? route.abort() : route.fulfill({ response }));
}

beforeEach(({ skip }) => skip(noBrowser !== null, noBrowser ?? ""));

afterAll(async () => {
  await page?.unrouteAll({ behavior: "ignoreErrors" });
  await browser?.close();
  await members?.remove();
  if (image) await docker(["image", "rm", "--force", image]);
});

const section = (name: string) => page.getByRole("region", { name: new RegExp(`^${name} `) });
const getRows = (name: string) =>
  section(name)
    .getByRole("row")
    .filter({ has: page.getByRole("cell") });

async function deploy(replicas: number, extraFields: object): Promise<void> {
  const form = page.getByRole("form", { name: "Deploy" });
  await form.getByLabel("Image").fill(image);
  await form.getByLabel("Replicas").fill(String(replicas));
  await form.getByLabel("Port").fill("8000");
  const more = form.getByLabel("POST /deploy");
  if (!(await more.isVisible())) await form.getByText("More, as JSON").click();
  await more.fill(JSON.stringify({ resources, ...extraFields }));
  await form.getByRole("button", { name: "Deploy" }).click();
}

test("a deployment runs on all members, and a lost replica is replaced", async () => {
  const health = { kind: "http", port: 8000, everyMs: 300 };
  await members.ask("PUT", "/api/v1/placement", { containers: "pareto" });
  await deploy(3, { name: shop, health });
  await section(shop).getByText("3 of 3 healthy").waitFor();
  expect(await getRows(shop).count()).toBe(3);
  const [link] = await section(shop).getByRole("link").all();
  expect((await fetch((await link?.getAttribute("href")) ?? "")).ok).toBe(true);

  await members.cluster.kill(2, "SIGKILL");
  await getRows(shop).getByText("lost", { exact: true }).waitFor();
  await section(shop).getByText("3 of 3 healthy").waitFor();
  await expect.poll(() => getRows(shop).getByText("healthy").count(), patience).toBe(3);
  await page.getByRole("table", { name: "Machines" }).getByText("unreachable").waitFor();
  if (picture !== undefined) await page.screenshot({ path: picture, fullPage: true });
  await members.cluster.restart(2);
  await expect.poll(() => getRows(shop).count(), patience).toBe(3);
});

test("each replica shows the strategy that placed it", async () => {
  await section(shop).getByText("Reasons for the placement").click();
  const reasons = section(shop).getByText(/ at node\d: pareto: /i);
  await expect.poll(() => reasons.count(), patience).toBe(3);
});

test("the Deployments view shows members by the same names as the other views", async () => {
  for (const name of [`Replicas of ${shop}`, "Machines"]) {
    const heads = page.getByRole("table", { name }).getByRole("rowheader");
    expect(await heads.allTextContents()).toEqual(Array(3).fill(expect.stringMatching(/^node\d$/)));
  }
});

test("replacing a deployment's image needs confirmation, and keeps its other settings", async () => {
  const name = unique("site");
  const tag = (version: number | string) => `${noRegistry}/${name}:${version}`;
  await Promise.all([1, 2].map((version) => docker(["tag", image, tag(version)])));
  const form = page.getByRole("form", { name: "Deploy" });
  const deployVersion = async (version: number) => {
    await form.getByLabel("Image").fill(tag(version));
    await form.getByRole("button", { name: "Deploy" }).click();
  };
  const fetchImage = async () => (await members.show(name)).spec.image;
  const dialog = page.getByRole("dialog", { name: `${name} already exists. Replace its image?` });
  await form.getByLabel("Replicas").fill("2");
  await deployVersion(1);
  await section(name).getByText("2 of 2 healthy").waitFor();

  await deployVersion(2);
  await dialog.getByRole("button", { name: "Cancel" }).click();
  expect(await fetchImage()).toBe(tag(1));
  await form.getByRole("button", { name: "Deploy" }).click();
  await dialog.getByRole("button", { name: "Replace" }).click();
  await dialog.waitFor({ state: "hidden" });
  await expect.poll(fetchImage, patience).toBe(tag(2));
  await members.untilHealthy(name, 2);

  await section(name).getByRole("textbox", { name: "Image" }).fill(tag("none"));
  await section(name).getByRole("button", { name: "Replace" }).click();
  const stuck =
    "Replicas of the newest generation: 0 of 2. Replicas of the previous generation: 2.";
  await section(name).getByText(stuck).waitFor();
  await section(name).getByText("2 of 2 healthy").waitFor();

  await section(name).getByRole("button", { name: "Roll back" }).click();
  const back = page.getByRole("dialog", { name: `Roll back ${name}?` });
  await back.getByText(`The deployment returns to ${image}`).waitFor();
  await back.getByRole("button", { name: "Roll back" }).click();
  await back.waitFor({ state: "hidden" });
  await expect.poll(fetchImage, patience).toBe(tag(2));
  expect((await members.show(name)).image).toBe(image);
  await section(name).getByText(stuck).waitFor({ state: "detached" });
  await members.ask("DELETE", `/api/v1/deployments/${name}`);
});

test("a failing replica shows its reason and its logs", async () => {
  const failing = unique("failing");
  await deploy(1, { name: failing, command: ["sh", "-c", "echo no database; exit 3"] });
  await getRows(failing).getByText("it ended with 3: no database").waitFor();
  await getRows(failing).getByText("exited, exit code 3").waitFor();
  expect(await section(failing).getByRole("button", { name: "Roll back" }).isVisible()).toBe(false);
  await section(failing).getByText("Recent logs").click();
  await section(failing).getByRole("region").getByText("no database").waitFor();
});

test("a double click deploys once, and the logs follow each running replica", async () => {
  const name = unique("ticker");
  const script = String.raw`$| = 1; for (1 .. 600) { print "\e[32m<b>tick $_</b>\e[0m\n"; sleep 1 }`;
  const form = page.getByRole("form", { name: "Deploy" });
  await form.getByLabel("Image").fill(image);
  await form.getByLabel("Replicas").fill("2");
  await form.getByText("More, as JSON").click();
  await form
    .getByLabel("POST /deploy")
    .fill(JSON.stringify({ name, resources, command: ["perl", "-e", script] }));
  await form.getByRole("button", { name: "Deploy" }).dblclick();
  await section(name).getByText("2 of 2 healthy").waitFor();
  expect(await page.getByRole("dialog").count()).toBe(0);
  await section(name).getByText("Recent logs").click();
  const logs = page.getByRole("region", { name: `Logs of ${name}` });
  const countLines = async () => {
    const replicas = ((await logs.textContent()) ?? "").split(/^==> .* at node\d <==$/m).slice(1);
    return replicas.map((text) => text.match(/^<b>tick \d+<\/b>$/gm)?.length ?? 0);
  };
  await expect.poll(countLines, patience).toHaveLength(2);
  const most = Math.max(...(await countLines()));
  await expect.poll(async () => Math.min(...(await countLines())), patience).toBeGreaterThan(most);
  await members.ask("DELETE", `/api/v1/deployments/${name}`);
});

test("a finished task shows as done, and an unhealthy replica shows its reason", async () => {
  const [task, deaf] = [unique("task"), unique("deaf")];
  await deploy(1, { name: task, command: ["true"], policy: { restart: "never" } });
  await section(task).getByText("1 of 1 done").waitFor();
  const state = getRows(task).getByText("done, exit code 0");
  expect(await state.getAttribute("data-tone")).toBe("good");
  await deploy(1, { name: deaf, command: ["sleep", "600"], health: { kind: "tcp", port: 8000 } });
  await getRows(deaf).getByText("not healthy yet: port 8000: no response").waitFor();
});

test.each(["light", "dark"] as const)(
  "the page has no serious accessibility problem in the %s theme",
  async (colorScheme) => {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width: 360, height: 800 });
    expect(await findAccessibilityViolations(page)).toEqual([]);
    expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(360);
  },
);

test("a deployment can be scaled, and is removed after confirmation", async () => {
  await page.setViewportSize({ width: 1_160, height: 800 });
  await section(shop).getByRole("spinbutton", { name: "Replicas" }).fill("1");
  await section(shop).getByRole("button", { name: "Scale" }).click();
  await section(shop).getByText("1 of 1 healthy").waitFor();
  await expect.poll(() => listContainers(shop), patience).toHaveLength(1);
  const remove = section(shop).getByRole("button", { name: "Remove" });
  const dialog = page.getByRole("dialog");
  await remove.click();
  await dialog.getByRole("button", { name: "Cancel" }).click();
  expect((await members.show(shop)).spec.replicas).toBe(1);
  await remove.click();
  await dialog.getByRole("button", { name: "Remove" }).click();
  await dialog.waitFor({ state: "hidden" });
  await section(shop).waitFor({ state: "detached" });
  await expect.poll(() => listContainers(shop), patience).toEqual([]);
});
