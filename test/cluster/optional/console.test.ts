/** The console in a browser, on a real cluster while things happen to it. */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { Browser, Page, Route } from "playwright-core";
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { livePath } from "../../../node/src/http/routes/live.ts";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { developmentAccount } from "../../../scripts/contracts/outbox.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import { startCluster } from "../../../scripts/local/launch.ts";
import {
  type FaultInjectionHandle,
  openFaultInjection,
} from "../../../scripts/local/network/faultInjection.ts";
import { developmentGovernanceCreation } from "../../../scripts/optional/contracts/governance.ts";
import { computeJobAddresses } from "../../../scripts/optional/contracts/jobBook.ts";
import { main as governance } from "../../../scripts/optional/governance/main.ts";
import { main as workload } from "../../../scripts/owner/workload.ts";
import { findAccessibilityViolations, launchBrowser, noBrowser } from "../../support/browser.ts";
import { getJson, increment, leaderSeenBy } from "../../support/clients.ts";
import { createMarketClient } from "../../support/optional/market.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";

const positions = [0, 1, 2] as const;
const views = [
  ...["overview", "store", "leases", "users", "jobs", "deployments", "governance"],
  ...["services", "drills"],
] as const;
const patience = { timeout: 60_000 };
let cluster: Cluster;
let faultInjection: FaultInjectionHandle;
let dataDir: string;
let browser: Browser;

const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const headline = (page: Page) => page.locator("#main h1").first();

async function leader(): Promise<number> {
  const at = positions.find((position) => cluster.nodes[position]?.pid() !== null) ?? 0;
  const endpoint = await leaderSeenBy(url(at));
  return positions.findIndex((position) => url(position) === endpoint);
}

const pickFollower = (leading: number): number => (leading + 1) % positions.length;

async function open(position: number, hash = "", width = 1_200): Promise<Page> {
  const page = await browser.newPage({ viewport: { width, height: 800 } });
  await page.goto(`${url(position)}/${hash}`);
  return page;
}

beforeAll(async () => {
  if (noBrowser !== null) return;
  dataDir = await mkdtemp(join(tmpdir(), "dstack-cluster-"));
  faultInjection = await openFaultInjection(createLayout(dataDir), (line) =>
    expect.unreachable(line),
  );
  cluster = await startCluster({
    dataDir,
    nodeCount: 3,
    basePort: await findBasePort(3),
    nodeEnvironment: { SERVICES: resolve("test/support/services/spender.ts") },
    ...faultInjection,
  });
  browser = await launchBrowser();
});

beforeEach(({ skip }) => skip(noBrowser !== null, noBrowser ?? ""));

afterEach(async () => {
  await Promise.all((browser?.contexts() ?? []).map((context) => context.close()));
  await cluster?.waitUntilServing(60_000);
});

afterAll(async () => {
  await browser?.close();
  await cluster?.stop();
  await faultInjection?.close();
  if (noBrowser === null) await rm(dataDir, { recursive: true, force: true });
});

test("the overview shows each member's name, token and wallet, and that its quote is simulated", async () => {
  type Member = { readonly name: string; readonly tokenId: string; readonly wallet: string };
  const members = await getJson<readonly Member[]>(`${url(0)}/members`);
  const page = await open(0);
  const rows = page.locator(".members tbody tr");
  await expect
    .poll(() => rows.locator("th strong").allTextContents(), patience)
    .toEqual(["node1", "node2", "node3"]);
  for (const { name, tokenId, wallet } of members) {
    const row = rows.filter({ has: page.getByRole("rowheader", { name }) });
    expect(await row.locator('[data-name="Token"]').textContent()).toBe(`#${tokenId}`);
    expect(await row.locator('[data-name="Wallet"]').textContent()).toContain(wallet);
    await row.getByText("simulated", { exact: true }).waitFor();
    const picture = row.getByRole("img", { name: `Picture of token ${tokenId}` });
    const svg = await (await fetch((await picture.getAttribute("src")) ?? "")).text();
    expect(svg).toMatch(new RegExp(`>${name}<.*>Active<`));
  }
  await page.getByText(/^0x\w{40} holds 3 of the 3 members, which is a quorum\.$/).waitFor();
  const holders = await rows.locator('[data-name="Holder"]').allTextContents();
  expect(holders).toEqual(members.map(() => expect.stringMatching(/^0x/)));
  const holder = rows.locator('[data-name="Holder"]').first();
  await holder.locator("summary").click();
  await holder.getByText(/^0x\w{40}$/).waitFor();
  // This rejects if the browser blocked a picture, or could not parse it.
  await page.evaluate("Promise.all([...document.images].map((image) => image.decode()))");
  await page.getByText("simulated TEE").waitFor();
  const misleading = page.getByText(/verified|slot \d/i).filter({ visible: true });
  expect(await misleading.allTextContents()).toEqual([]);
});

test("the overview shows the store's size, and each member's version, disk and latency", async () => {
  const { node } = await getJson<{ node: { version: string } }>(`${url(0)}/status`);
  const page = await open(0);
  for (const title of ["Store in memory", "Store on disk"]) {
    const tile = page.locator(".tile", { hasText: title });
    await tile.getByText(/^\d+ % of the quota of [\d.,]+ .iB$/).waitFor();
  }
  const table = page.getByRole("table", { name: "Versions, disks and latency" });
  const readColumn = (name: string) => table.locator(`[data-name="${name}"]`).allTextContents();
  await expect.poll(() => readColumn("Version"), patience).toEqual(Array(3).fill(node.version));
  const readAfterWrite = async () => {
    await increment(url(0));
    const columns = ["Free disk space", "Disk sync", "Write latency"];
    return (await Promise.all(columns.map(readColumn))).map(([first]) => first).join("; ");
  };
  await expect.poll(readAfterWrite, patience).toMatch(/B of .*B(; [\d.,]+ ms, p99 [\d.,]+ ms){2}$/);
});

test("the overview shows the counter, and follows it", async () => {
  const page = await open(0);
  const shown = () => page.locator(".counter .value").textContent();
  await expect.poll(shown, patience).toMatch(/^\d/);
  await increment(url(1));
  const { value } = await getJson<{ value: number }>(`${url(1)}/counter`);
  await expect.poll(shown, patience).toBe(value.toLocaleString("en"));
});

test("the console shows the loss of a leader without a reload", async () => {
  const first = await leader();
  const page = await open(pickFollower(first));
  await expect.poll(() => headline(page).textContent(), patience).toMatch(/leads/);
  await page.evaluate("globalThis.isSame = true");
  await cluster.kill(first, "SIGKILL");
  const survivor = `node[${positions.flatMap((at) => (at === first ? [] : at + 1)).join("")}]`;
  await expect
    .poll(() => headline(page).textContent(), patience)
    .toMatch(new RegExp(`^1 of 3 down: one more failure stops writes ${survivor} leads$`));
  const votes = `${survivor} was voted in by ${survivor} and ${survivor}`;
  await expect
    .poll(() => page.locator(".changes li").first().textContent(), patience)
    .toMatch(new RegExp(`${votes}transaction .*0x[0-9a-f]{64}`));
  expect(await page.evaluate("globalThis.isSame")).toBe(true);
  await cluster.restart(first);
});

test("the console fails over to another member, and returns to its own node", async () => {
  const first = await leader();
  const page = await open(first);
  await expect.poll(() => headline(page).textContent(), patience).toMatch(/leads/);
  await cluster.kill(first, "SIGKILL");
  const source = () => page.locator("#source").textContent();
  await expect.poll(source, patience).toMatch(/is unreachable. Showing data from/);
  await expect.poll(() => headline(page).textContent(), patience).toMatch(/leads/);
  await cluster.restart(first);
  await expect.poll(source, patience).toBe(new URL(url(first)).host);
});

test.each([
  ["SIGKILL", "127.0.0.1"],
  ["SIGSTOP", "localhost"],
] as const)("all tabs work after the page's node gets %s, at %s", async (signal, host) => {
  const first = await leader();
  const other = url(pickFollower(first));
  const page = await browser.newPage();
  await page.goto(url(first).replace("127.0.0.1", host));
  const shown = page.locator(".counter .value", { hasText: /\d/ });
  await shown.waitFor();
  const { value } = await getJson<{ value: number }>(`${other}/counter`);
  await cluster.kill(first, signal);
  try {
    await page.getByRole("button", { name: "Increment" }).click();
    await expect.poll(() => shown.textContent(), patience).toBe(String(value + 1));
    await page.getByRole("heading", { name: /^1 of 3 down/ }).waitFor();
    await expect.poll(() => page.locator(".token img:visible").count(), patience).toBe(3);
    await page.evaluate(`location.hash = '#store/${signal}'`);
    await page.getByText("This key does not exist yet").waitFor();
    await page.getByLabel("Value").fill("saved elsewhere");
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByRole("link", { name: signal }).waitFor();
    const proof = page.getByRole("button", { name: "Download proof" });
    await Promise.all([page.waitForEvent("download"), proof.click()]);
    const loadedTexts = {
      leases: /no leases/i,
      users: /Permissions are off/,
      jobs: /There are no jobs yet/,
      deployments: /No member can run containers/,
      governance: /Governance is not set up/,
      services: /^2 routes$/,
    };
    for (const [view, text] of Object.entries(loadedTexts)) {
      await page.evaluate(`location.hash = '#${view}'`);
      await page.getByText(text).filter({ visible: true }).first().waitFor();
    }
    const link = await page.getByRole("link", { name: "Try them out" }).getAttribute("href");
    expect(link).toBe(`${await page.locator("#source a").getAttribute("href")}/docs`);
  } finally {
    await (signal === "SIGKILL" ? cluster.restart(first) : cluster.kill(first, "SIGCONT"));
  }
  await cluster.waitUntilServing(patienceMs);
  expect(await getJson(`${other}/counter`)).toMatchObject({ value: value + 1 });
});

test("the first screen has the leader, the button, the members and the votes, even after a failover", async () => {
  const first = await leader();
  const page = await open(first);
  await page.getByRole("button", { name: "Increment" }).waitFor();
  await cluster.kill(first, "SIGKILL");
  await page.getByRole("heading", { name: /^1 of 3 down/ }).waitFor();
  for (const size of [
    { width: 1_280, height: 720 },
    { width: 390, height: 664 },
  ]) {
    await page.setViewportSize(size);
    for (const selector of ["h1", ".counter button", ".members", ".changes li"]) {
      const box = await page.locator(selector).first().boundingBox();
      expect(box && box.y + box.height, selector).toBeLessThan(size.height);
    }
  }
  await page.getByRole("button", { name: "Details" }).first().click();
  expect(await page.locator('.members [data-name="Wallet"]:visible').count()).toBe(1);
  await cluster.restart(first);
});

test("the overview has no button if the node reports no counter", async () => {
  const page = await open(0);
  const button = page.getByRole("button", { name: "Increment" });
  await button.waitFor();
  await page.route("**/status", (route) => route.fulfill({ json: {} }));
  await expect.poll(() => button.count(), patience).toBe(0);
});

test("characters that reverse text are shown as escapes, and an edit keeps them", async () => {
  const encode = (text: string) => Buffer.from(text).toString("base64");
  const [key, value] = ["bill\u202efdp.exe", "a\u2067b \\u202e"];
  await postV3("kv/put", { key: encode(key), value: encode(value) });
  const page = await open(0, "#store");
  await page.getByRole("link", { name: "bill\\u202efdp.exe" }).click();
  const editable = "a\\u2067b \\u005cu202e";
  await expect.poll(() => page.getByLabel("Value").inputValue(), patience).toBe(editable);
  await page.getByLabel("Value").fill(`${editable}!`);
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Written.").waitFor();
  expect(await page.content()).not.toMatch(/\p{Bidi_Control}/u);
  const body = JSON.stringify({ key: encode(key) });
  const stored = await fetch(`${url(0)}/v3/kv/range`, { method: "POST", body });
  expect(await stored.json()).toMatchObject({ kvs: [{ value: encode(`${value}!`) }] });
});

test("leadership can be transferred from the leader's console", async () => {
  // On a busy machine, another member may lead before the page has loaded.
  const [first, page] = await vi.waitFor(async () => {
    const at = await leader();
    const opened = await open(at, "#drills");
    await opened.getByRole("button", { name: "Hand over" }).click({ timeout: 10_000 });
    return [at, opened] as const;
  }, patience);
  await page.getByText(/leads, \d+ ms after the request/).waitFor();
  expect(await leader()).not.toBe(first);
  await page.getByText("Only the leader can hand over").waitFor();
});

test("a benchmark shows its results, and can be stopped early", async () => {
  const page = await open(0, "#drills");
  const panel = page.getByRole("region", { name: "Benchmark" });
  await panel.getByRole("button", { name: "Start" }).click();
  await panel.getByText("Done.").waitFor();
  expect(await panel.locator("dl").textContent()).toMatch(/^Writes per second[\d,.]+Write latency/);
  await panel.getByRole("button", { name: "Start" }).click();
  await panel.getByRole("button", { name: "Stop" }).click();
  await panel.getByText("Done.").waitFor();
  const { running } = await getJson<{ running: unknown }>(`${url(0)}/api/v1/benchmark`);
  expect(running).toBeNull();
});

test("the console reports that its node is starting, and shows all members once the node is ready", async () => {
  const follower = pickFollower(await leader());
  await cluster.signalAgents("SIGKILL");
  await cluster.kill(follower, "SIGKILL");
  await cluster.restart(follower);
  await expect
    .poll(
      () =>
        fetch(url(follower)).then(
          ({ ok }) => ok,
          () => false,
        ),
      patience,
    )
    .toBe(true);
  const page = await open(follower);
  await expect.poll(() => headline(page).textContent(), patience).toMatch(/is starting/);
  expect(await page.locator(".concerns").textContent()).toMatch(/waits for the guest agent/);
  await cluster.startAgents();
  await expect.poll(() => headline(page).textContent(), patience).toMatch(/leads/);
  expect(await page.locator(".members tbody tr").count()).toBe(3);
});

test("the console reports a lost quorum and the unreachable members", async () => {
  const [first, second] = [await leader(), pickFollower(await leader())];
  const page = await open((second + 1) % positions.length);
  await expect.poll(() => headline(page).textContent(), patience).toMatch(/leads/);
  await Promise.all([first, second].map((position) => cluster.kill(position, "SIGKILL")));
  await expect
    .poll(() => headline(page).textContent(), patience)
    .toMatch(/^2 of 3 down: writes have stopped/);
  await expect
    .poll(() => page.locator(".tile").first().textContent(), patience)
    .toMatch(/1 member missing/);
  expect(await page.getByText("unreachable", { exact: true }).count()).toBe(2);
  await Promise.all([first, second].map((position) => cluster.restart(position)));
});

test("the counter shows that it waits for a quorum, and its error ends with the outage", async () => {
  const first = await leader();
  const paused = [first, pickFollower(first)];
  const page = await open(pickFollower(pickFollower(first)));
  await page.getByRole("heading", { name: /leads/ }).waitFor();
  await Promise.all(paused.map((position) => cluster.kill(position, "SIGSTOP")));
  try {
    await page.getByRole("button", { name: "Increment" }).click();
    await page.getByText("Waiting for the members…").waitFor();
    await page.locator(".counter .problem").waitFor(patience);
  } finally {
    await Promise.all(paused.map((position) => cluster.kill(position, "SIGCONT")));
  }
  await expect.poll(() => page.locator(".counter > p").allTextContents()).toEqual(["", ""]);
});

test("the console distinguishes a partitioned member from a cluster without a leader", async () => {
  const follower = pickFollower(await leader());
  const page = await open(follower);
  await expect.poll(() => headline(page).textContent(), patience).toMatch(/leads/);
  await faultInjection.faultInjection.applyFault({
    kind: "partition",
    numbers: [follower + 1],
    oneWay: false,
  });
  await expect.poll(() => headline(page).textContent(), patience).toMatch(/^This node is cut off/);
  const channels = page.getByRole("table", { name: "Round trips between the members" });
  const cutOff = channels.getByRole("cell", { name: /^cut off .*(now|ago)$/ });
  // Both directions between it and each of the others.
  await expect.poll(() => cutOff.count(), patience).toBe(4);
  expect(await page.locator(".ring .cut").count()).toBe(2);
  await faultInjection.faultInjection.clearFaults();
  await expect.poll(() => headline(page).textContent(), patience).toMatch(/leads/);
  await expect.poll(() => channels.getByRole("cell", { name: / ms$/ }).count(), patience).toBe(6);
});

test("the console reports an unreachable chain while writes continue", async () => {
  const page = await open(0);
  await cluster.stopChain();
  await expect
    .poll(() => page.locator(".concerns").textContent(), { timeout: 90_000 })
    .toMatch(/The chain is unreachable for node\d.* since .*: apps lose their access/);
  await increment(url(0));
  await cluster.startChain();
});

test("the console saves a key only if nobody else has changed it, and shows the key's history", async () => {
  const page = await open(0, "#store/shop%2Fanna");
  await page.getByLabel("Value").fill("one");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByText("Written.").waitFor();
  const other = await open(1, "#store/shop%2Fanna");
  await expect.poll(() => other.getByLabel("Value").inputValue()).toBe("one");
  await page.getByLabel("Value").fill("two");
  await page.getByRole("button", { name: "Save" }).click();
  await expect.poll(() => page.locator(".history tbody tr").count()).toBe(2);
  await other.getByLabel("Value").fill("three");
  await other.getByRole("button", { name: "Save" }).click();
  await other.getByText("the key has changed since it was read").waitFor();
  const [file] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "Download proof" }).click(),
  ]);
  expect(file.suggestedFilename()).toBe("proof.json");
});

test("the console cannot save a value whose line endings the text field would change", async () => {
  const body = JSON.stringify({ key: btoa("shop/windows"), value: btoa("one\r\ntwo") });
  expect((await fetch(`${url(0)}/v3/kv/put`, { method: "POST", body })).status).toBe(200);
  const page = await open(0, "#store/shop%2Fwindows");
  await page.getByText("editing would change its line ends").waitFor();
  expect(await page.getByLabel("Value").isEditable()).toBe(false);
  expect(await page.getByRole("button", { name: "Save" }).isDisabled()).toBe(true);
});

test("a slow response does not replace the key that was opened after it", async () => {
  await postV3("kv/put", { key: btoa("shop/slow"), value: btoa("late") });
  await postV3("kv/put", { key: btoa("shop/quick"), value: btoa("early") });
  const page = await open(0, "#store");
  const held = Promise.withResolvers<Route>();
  const isSlow = (route: Route) => route.request().postDataJSON().key === btoa("shop/slow");
  await page.route("**/kv/range", (route) =>
    isSlow(route) ? held.resolve(route) : route.continue(),
  );
  await page.evaluate("location.hash = '#store/shop%2Fslow'");
  const slow = await held.promise;
  await page.evaluate("location.hash = '#store/shop%2Fquick'");
  await expect.poll(() => page.getByLabel("Value").inputValue()).toBe("early");
  await slow.continue();
  await (await slow.request().response())?.finished();
  // The page has handled that response by the time a later one arrives.
  await page.evaluate("fetch('status').then((response) => response.json())");
  expect(await page.getByLabel("Value").inputValue()).toBe("early");
});

test("the console shows leases with their keys, and a lock's holder and queue", async () => {
  // The lease with the higher id asks first. Neither is on the first page of leases.
  const [holder, waiter] = [0xbb, 0xaa];
  const ids = [...Array.from({ length: 20 }, (_, index) => index + 1), holder, waiter];
  await Promise.all(ids.map((ID) => postV3("lease/grant", { ID, TTL: 3_600 })));
  await postV3("kv/put", { key: btoa("session/anna"), lease: holder });
  await postV3("lock/lock", { name: btoa("orders"), lease: holder });
  await postV3("kv/put", { key: btoa("orders/aa"), lease: waiter });
  const page = await open(0, "#leases");
  const lock = page.getByRole("table", { name: "Locks" }).getByRole("row", { name: /^orders/ });
  const readLock = () => lock.getByRole("cell").allTextContents();
  await expect.poll(readLock, patience).toEqual(["bb", "aa"]);
  const leases = page.getByRole("region", { name: "Leases", exact: true });
  await leases.getByRole("button", { name: "Next" }).click();
  await leases.getByRole("row", { name: /^bb .* of 1 hr orders\/bb session\/anna/ }).waitFor();
  await leases.getByRole("link", { name: "session/anna" }).click();
  const keys = page.getByRole("table", { name: "Keys", exact: true });
  await keys
    .getByRole("row", { name: /^session/ })
    .getByRole("link", { name: "leased" })
    .click();
  await page.getByRole("table", { name: "Keys of the lease" }).getByText("session/anna").waitFor();
  await postV3("lease/revoke", { ID: holder });
  await page.getByText("This lease has ended").waitFor();
  await expect.poll(readLock, patience).toEqual(["aa", "nobody"]);
});

test("the console shows users and workloads with their roles and permissions", async () => {
  const perm = { permType: "READWRITE", key: btoa("shop/"), range_end: btoa("shop0") };
  await postV3("auth/role/add", { name: "shop" });
  await postV3("auth/role/grant", { name: "shop", perm });
  await postV3("auth/user/add", { name: "anna", password: "secret" });
  await postV3("auth/user/grant", { user: "anna", role: "shop" });
  const name = `${"4f".repeat(20)}/${"9a".repeat(32)}`;
  const chain = ["--contract", cluster.deployment.contract, "--rpc", cluster.rpcUrl];
  await workload([name, "--role", "shop", ...chain, "--unlocked", developmentAccount, "--yes"]);
  const page = await open(0, "#users");
  for (const row of [
    "anna password or certificate shop",
    `${developmentAccount} wallet root, from the contract`,
    `${name} quote (a workload) shop, from the contract`,
    "shop read and write shop/*",
  ]) {
    await page.getByRole("row", { name: row }).waitFor(patience);
  }
});

test("the overview warns of a failing effect, and links to its error and its service's wallet", async () => {
  const body = JSON.stringify({ to: `0x${"ab".repeat(20)}`, value: "7" });
  expect((await fetch(`${url(0)}/spend`, { method: "POST", body })).ok).toBe(true);
  const page = await browser.newPage();
  // A browser cannot reach the other members if it does not accept their certificates.
  await page.route("**/ws/metrics", (route) => route.abort());
  await page.goto(url(pickFollower(await leader())));
  await page.getByRole("link", { name: /of spender (is|are) failing/ }).click(patience);
  const effect = page.getByRole("row", { name: /^spender: pay/ });
  expect(await effect.locator('[data-name="Last error"]').textContent()).toMatch(/\w+ \w+/);
  await page.getByRole("row", { name: /^spender 0x[0-9a-f]{40} 0 coins/ }).waitFor();
});

test("the Store tab shows the size and limit of private state", async () => {
  const owner = `apps/${"4f".repeat(20)}`;
  const body = JSON.stringify({ owner, limit: 2_048 });
  const setLimit = () => fetch(`${url(0)}/@cluster/private/limit`, { method: "PUT", body });
  await expect.poll(async () => (await setLimit()).status, patience).toBe(200);
  // The counter is a key of the cluster that is not private.
  expect((await fetch(`${url(0)}/increment`, { method: "POST" })).status).toBe(200);
  const page = await open(0, "#store");
  await page.getByRole("row", { name: `${owner} 0 0 B 2.0 KiB, 0 % used` }).waitFor();
  await page.getByLabel("Prefix").fill("dstack-cluster/");
  await page.getByRole("button", { name: "Browse" }).click();
  await page
    .getByRole("link", { name: /^dstack-cluster\// })
    .first()
    .waitFor();
  await page.getByLabel("Prefix").fill("dstack-cluster/.private/");
  await page.getByRole("button", { name: "Browse" }).click();
  await page.getByText("This is private state").waitFor();
});

test("the routes are folded by service, and can be searched", async () => {
  const page = await open(0, "#services");
  const paths = page.locator(".services tbody th:visible");
  await page.locator(".services summary", { hasText: /^counter 2 routes$/ }).click();
  expect(await paths.allTextContents()).toEqual(["/increment", "/counter"]);
  await page.getByRole("searchbox", { name: "Route" }).fill("post spender");
  await expect.poll(() => paths.allTextContents(), patience).toEqual(["/spend"]);
});

test("the console shows a job from its funding until its settlement by proof", async () => {
  const page = await open(0, "#jobs");
  await page.getByText("There are no jobs yet").waitFor();
  await page.evaluate("globalThis.isSame = true");
  const { contract, chainId } = cluster.deployment;
  const { jobBook } = computeJobAddresses(contract);
  const market = createMarketClient({
    chainId,
    contract,
    url: url(1),
    rpcUrl: cluster.rpcUrl,
    jobBook,
  });
  const [creator, worker] = [`0x${"c1".repeat(32)}`, `0x${"a1".repeat(32)}`];
  const job = {
    kind: "wasm",
    module: `bafkrei${"a".repeat(52)}`,
    deadline: 0,
    requirements: { cpu: 1, memoryMb: 256 },
  };
  await market.follow();
  const headers = { accept: "text/event-stream" };
  const stream = await fetch(`${url(0)}/api/v1/jobs/live`, { headers });
  job.deadline = Math.floor(Date.now() / 1_000) + 3_600;
  expect(await market.fund(creator, job, 10n ** 18n)).toBe("c1");
  const row = page.getByRole("table", { name: "Jobs" }).getByRole("row", { name: /^c1 / });
  await row.getByText("1 coin").waitFor();
  await market.call("POST /api/v1/jobs/c1/description", job);
  const capabilities = { cpu: 2, memoryMb: 1_024, docker: false, wasm: true };
  await market.say(worker, "POST /api/v1/workers/register", { capabilities });
  const { fence } = await market.say<{ fence: number }>(worker, "POST /api/v1/jobs/c1/claim");
  const beat = { fence, state: "running", progress: 40 };
  await market.say(worker, "POST /api/v1/jobs/c1/heartbeat", beat);
  await row.getByText("40 %").waitFor();
  await row.getByRole("link", { name: "c1" }).click();
  await page.getByRole("heading", { name: "Job c1" }).waitFor();
  const done = { fence, result: [job.module], exitCode: 0, output: "three words" };
  await market.say(worker, "POST /api/v1/jobs/c1/complete", done);
  await page.getByRole("link", { name: job.module }).waitFor();
  await page.getByText("Output", { exact: true }).click();
  await page.getByText("three words").waitFor();
  await market.say(creator, "POST /api/v1/jobs/c1/confirm", { quality: 90 });
  await row.getByText("confirmed").waitFor();
  expect(await readUntil(stream, '"event":"confirmed"')).toMatch(/"c1\/000001".*"event":"funded"/);
  const proof = page.getByRole("button", { name: "Download proof of c1" });
  const [file] = await Promise.all([page.waitForEvent("download"), proof.click()]);
  expect(file.suggestedFilename()).toBe("proof.json");
  await row.getByRole("link", { name: /^0x/ }).click();
  await page.getByRole("cell", { name: "confirmed, quality 90" }).waitFor();
  expect(await page.evaluate("globalThis.isSame")).toBe(true);
});

test("a confirmed job's reward is in escrow, and an unknown job or worker shows only an error", async () => {
  const page = await open(0, "#jobs/c1");
  await page
    .locator(".tile", { hasText: "In escrow" })
    .getByText("1 coin", { exact: true })
    .waitFor();
  const opened = page.locator(".opened:visible");
  const worker = await opened.getByRole("link", { name: /^0x/ }).first().getAttribute("href");
  for (const [known, unknown] of [
    ["#jobs/c1", "#jobs/c99"],
    [worker, `#jobs/0x${"99".repeat(20)}`],
  ]) {
    await page.evaluate(`location.hash = '${known}'`);
    await opened.waitFor();
    await page.locator(".problem:visible").waitFor({ state: "detached" });
    await page.evaluate(`location.hash = '${unknown}'`);
    await page.locator(".problem:visible").waitFor();
    expect(await opened.count()).toBe(0);
  }
});

test("a vote is cast by the browser's wallet, and counted", async () => {
  const page = await browser.newPage({ viewport: { width: 1_200, height: 800 } });
  const { contract } = cluster.deployment;
  const { address } = developmentGovernanceCreation(contract);
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const chain = ["--rpc", cluster.rpcUrl];
  await page.goto(`${url(0)}/#governance`);
  await page.getByText("Governance is not set up for this cluster.").waitFor();
  await governance([address, "--cluster", url(0), ...chain]);
  const signing = ["--governance", address, "--unlocked", developmentAccount, "--yes", ...chain];
  await governance(["stake", "200000", ...signing]);
  await page.getByRole("rowheader", { name: "SUSPECT_AFTER_MS" }).waitFor();
  await rpc.call("evm_increaseTime", [1]);
  await rpc.call("evm_mine", []);
  await governance(["propose", "SUSPECT_AFTER_MS=3000", "--why", "More patience", ...signing]);
  const proposal = page.getByRole("region", { name: "More patience" });
  await proposal.getByText('Sets "SUSPECT_AFTER_MS" to 3,000').waitFor();
  await proposal.getByText("npx dstack-cluster governance vote").waitFor();

  // Replaces a browser extension: the chain signs for its accounts.
  const [, stranger] = (await rpc.call("eth_accounts", [])) as readonly string[];
  let account = stranger;
  await page.exposeFunction("askWallet", (method: string, params: readonly unknown[] = []) =>
    method === "eth_requestAccounts" ? [account] : rpc.call(method, params),
  );
  const request = "({ method, params }) => askWallet(method, params)";
  await page.addInitScript(`globalThis.ethereum = { request: ${request} };`);
  await page.reload();
  await proposal.getByRole("button", { name: "Vote for" }).click();
  await proposal.getByText("had no votes when the vote began").waitFor();
  account = developmentAccount;
  await proposal.getByRole("button", { name: "Vote for" }).click();
  await proposal.getByText("Sent. It counts once").waitFor();
  await proposal.getByText("200,000 tokens").waitFor();
  await proposal.getByText("100,000 tokens").waitFor();

  await rpc.call("evm_increaseTime", [60]);
  // Members learn the time with the next event.
  await governance(["stake", "1", ...signing]);
  await proposal.getByRole("button", { name: "Queue it" }).click();
  await proposal.getByText("queued", { exact: true }).waitFor();
  // The proposal is due by the chain's clock, which is ahead of this machine's.
  const block = (await rpc.call("eth_getBlockByNumber", ["latest", false])) as {
    readonly timestamp: string;
  };
  // Playwright's clock would also set `performance.now()` back, by which the tab times its refreshes.
  await page.evaluate(`Date.now = () => ${Number(block.timestamp) * 1_000 + 30_000}`);
  await proposal.getByRole("button", { name: "Execute" }).click();
  await proposal.getByText("executed", { exact: true }).waitFor();
});

test("the Deployments tab shows a setup hint if no member has Docker", async () => {
  const page = await open(0, "#deployments");
  await page.getByText(/^No member can run containers.* DOCKER_SOCKET=/).waitFor();
  const view = page.locator("#main > div:visible");
  expect(await view.locator("h2:visible, table:visible, form:visible").count()).toBe(0);
});

test.each(["light", "dark"] as const)(
  "the page has no serious accessibility problem in the %s theme",
  async (colorScheme) => {
    const page = await browser.newPage({ colorScheme, viewport: { width: 360, height: 800 } });
    for (const view of [...views, "jobs/c1"]) {
      await page.goto(`${url(0)}/#${view}`);
      await expect.poll(() => page.locator("#main h1:visible").count()).toBe(1);
      if (view === "jobs/c1") await page.getByRole("heading", { name: "Job c1" }).waitFor();
      expect(await findAccessibilityViolations(page)).toEqual([]);
      expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(360);
    }
  },
);

test("while permissions are off, a page of another site can neither read nor change the cluster", async () => {
  const { port } = new URL(url(0));
  const mapped = await launchBrowser(["--host-resolver-rules=MAP *.example 127.0.0.1"]);
  onTestFinished(() => mapped.close());
  const page = await mapped.newPage();
  const site = await serveHttp((_request, response) => void response.end("<!doctype html>"));
  const tryReading = () =>
    page.evaluate(`Promise.all([
      fetch("${url(0)}/log").then(({ ok }) => ok, () => false),
      new Promise((resolve) => {
        const socket = new WebSocket("ws://127.0.0.1:${port}${livePath}");
        socket.onmessage = () => resolve(true);
        socket.onerror = () => resolve(false);
      }),
    ])`);
  await page.goto(site);
  expect(await tryReading()).toEqual([true, true]);

  await page.goto(site.replace("127.0.0.1", "other.example"));
  expect(await tryReading()).toEqual([false, false]);
  const refusal = page.waitForResponse(`${url(0)}/increment`);
  await page.evaluate(
    `fetch("${url(0)}/increment", { method: "POST", mode: "no-cors" }).catch(() => null)`,
  );
  expect((await refusal).status()).toBe(403);

  // The page's own name leads to the node, as after DNS rebinding.
  await page.goto(`http://rebound.example:${port}/status`);
  const disguises = [{}, { "accept-language": "", "user-agent": "curl", "sec-fetch-mode": "cors" }];
  for (const headers of disguises) {
    const read = `fetch("/log", ${JSON.stringify({ headers })}).then(({ status }) => status)`;
    expect(await page.evaluate(read)).toBe(403);
  }
});

test("the console asks for a sign-in when authentication is enabled", async () => {
  const page = await open(0, "#store");
  await postV3("auth/user/add", { name: "root", password: "secret" });
  await postV3("auth/user/grant", { user: "root", role: "root" });
  await postV3("auth/enable", {});
  await page.reload();
  await page.getByText("Permissions are on: sign in").waitFor();
  const jobs = await open(1, "#jobs");
  await jobs.getByRole("table", { name: "Jobs" }).getByRole("link", { name: "c1" }).waitFor();
  await jobs.getByText("pays when anyone submits the proof").waitFor();
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.locator("dialog").getByLabel("User").fill("root");
  await page.getByLabel("Password").fill("wrong");
  await page.locator("dialog").getByRole("button", { name: "Sign in" }).click();
  await page
    .getByRole("alert")
    .getByText(/authentication failed/)
    .waitFor();
  await page.getByLabel("Password").fill("secret");
  await page.locator("dialog").getByRole("button", { name: "Sign in" }).click();
  await page.getByText("Sign out root").waitFor();
  await page.getByLabel("Prefix").fill("shop/");
  await page.getByRole("button", { name: "Browse" }).click();
  await page.getByRole("link", { name: "shop/anna" }).waitFor();
});

test("the console shows each user only what the user may read, and nothing after a sign-out", async () => {
  const page = await open(0);
  const visit = (name: string) => page.locator("#views").getByRole("link", { name }).click();
  await page.locator(".counter").getByText("sign in to see it").waitFor();
  await page.getByRole("link", { name: /of spender (is|are) failing/ }).waitFor(patience);
  await visit("Services");
  await page.getByText("Sign in as root to see failing effects").waitFor();
  await visit("Users");
  await page.getByText("sign in to see users").waitFor();
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.locator("dialog").getByLabel("User").fill("anna");
  await page.getByLabel("Password").fill("secret");
  await page.locator("dialog").getByRole("button", { name: "Sign in" }).click();
  await page.getByText("Only root sees the other users").waitFor();
  expect(await page.getByRole("rowheader").allTextContents()).toEqual(["anna", "shop"]);
  await page.evaluate("location.hash = '#store/shop%2Fanna'");
  await expect.poll(() => page.getByLabel("Value").inputValue(), patience).toBe("two");
  await page.evaluate("location.hash = '#store/dstack-cluster%2F.private%2Fapps'");
  await page.getByText("This is private state").waitFor();
  expect(await page.getByLabel("Value").isVisible()).toBe(false);
  await page.evaluate("location.hash = '#leases/aa'");
  await page.locator(".opened").getByText("permission denied").waitFor();
  await page.getByRole("button", { name: "Sign out anna" }).click();
  await page.getByText("sign in to see leases").waitFor();
  expect(await page.getByRole("table").count()).toBe(0);
});

test("signing out asks first if the editor has unsaved text", async () => {
  const page = await open(0, "#store/shop%2Fanna");
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.locator("dialog").getByLabel("User").fill("anna");
  await page.getByLabel("Password").fill("secret");
  await page.keyboard.press("Enter");
  await page.getByLabel("Value").fill("unsaved");
  await page.getByRole("button", { name: "Sign out anna" }).click();
  await page.getByRole("button", { name: "Discard and sign out" }).click();
  await page.getByText("sign in to see the store").first().waitFor();
});

test.each(["a sign-out", "the end of the session"])(
  "after %s, no pane of the console keeps what the user saw",
  async (ending) => {
    const root = { name: "root", password: "secret" };
    const { token } = await postV3("auth/authenticate", root);
    await postV3("kv/put", { key: btoa("vault/db"), value: btoa("hunter2") }, token);
    const page = await open(0, "#users");
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.locator("dialog").getByLabel("User").fill("root");
    await page.getByLabel("Password").fill("secret");
    await page.keyboard.press("Enter");
    await page.getByRole("rowheader", { name: "anna" }).waitFor();
    await page.evaluate("location.hash = '#store/vault%2Fdb'");
    await expect.poll(() => page.getByLabel("Value").inputValue(), patience).toBe("hunter2");

    if (ending === "a sign-out") await page.getByRole("button", { name: "Sign out root" }).click();
    else {
      await postV3("auth/user/changepw", root, token);
      await page.getByText("The session has ended").waitFor();
    }
    await page.getByText("sign in to see the store").first().waitFor();
    const values = "[...document.querySelectorAll('input, textarea')].map(({ value }) => value)";
    const kept = [page.url(), await page.content(), await page.evaluate(values)].join();
    expect(kept).not.toMatch(/hunter2|vault|anna/);
  },
);

/** @returns the stream's text so far */
async function readUntil({ body }: Response, awaited: string): Promise<string> {
  let text = "";
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk;
    if (text.includes(awaited)) break;
  }
  return text;
}

async function postV3(path: string, body: object, token?: string): Promise<{ token?: string }> {
  const response = await fetch(`${url(0)}/v3/${path}`, {
    method: "POST",
    headers: token === undefined ? {} : { authorization: token },
    body: JSON.stringify(body),
  });
  const result = (await response.json()) as { token?: string };
  expect(result).not.toHaveProperty("error");
  return result;
}
