/** The console's panes in a browser: the store's editor, quotes, and proposals with a wallet. */
import type { Browser, Page, Route } from "playwright-core";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { LiveReport } from "../../node/src/runtime/api/liveReport.ts";
import { developmentAccount } from "../../scripts/contracts/outbox.ts";
import { findAccessibilityViolations, launchBrowser, noBrowser } from "../support/browser.ts";
import { useCluster } from "../support/cluster.ts";
import { runInProcess } from "../support/inProcess.ts";
import { patienceMs } from "../support/patience.ts";
import { hasQuotes, verify } from "../support/realQuotes.ts";

const cluster = useCluster({ nodeCount: 1 });
let browser: Browser;
let page: Page;

beforeAll(async () => {
  if (noBrowser === null) browser = await launchBrowser();
});
beforeEach(async ({ skip }) => {
  skip(noBrowser !== null, noBrowser ?? "");
  page = await browser.newPage({ viewport: { width: 1_200, height: 800 } });
  page.setDefaultTimeout(patienceMs);
});
afterEach(() => page?.close());
afterAll(() => browser?.close());

const visit = (path: string) => page.goto(`${cluster.nodes[0]?.url}/${path}`);
const openKey = (key: string) => visit(`#store/${encodeURIComponent(key)}`);
const button = (name: string) => page.getByRole("button", { name, exact: true });
const editor = () => page.getByLabel("Value");
const expectText = (text: string) => expect.poll(() => editor().inputValue()).toBe(text);
const hasFocusInPane = () => page.evaluate("document.activeElement.closest('.key') !== null");

test("the editor offers nothing while a key loads, and deletes the key that it has asked about", async () => {
  await callStore("txn", {
    success: ["pair/a", "pair/b"].map((key) => ({ request_put: toPut(key, key) })),
  });
  await openKey("pair/a");
  await expectText("pair/a");
  const held = await holdNext("range", (body) => body.key === btoa("pair/b"));
  await page.getByRole("link", { name: "pair/b" }).click();
  const read = await held.route;
  const pane = page.getByRole("region", { name: "Key" });
  expect(await pane.innerText()).toMatch(/^pair\/b\s+Reload\s+Loading…$/);
  await read.continue();

  const dialog = page.getByRole("dialog", { name: "Delete pair/b?" });
  await button("Delete").click();
  await dialog.getByRole("button", { name: "Cancel" }).click();
  expect(await readValue("pair/b")).toBe("pair/b");
  await button("Delete").click();
  await dialog.getByRole("button", { name: "Delete" }).click();
  await pane.getByText("Deleted.").waitFor();
  expect([await readValue("pair/a"), await readValue("pair/b")]).toEqual(["pair/a", null]);
  expect(await hasFocusInPane()).toBe(true);
});

test("unsaved text is kept beside other keys and after a conflict, until it is discarded", async () => {
  await put("draft", "first");
  await openKey("draft");
  await editor().fill("mine");
  await openKey("other");
  await expectText("");
  await put("draft", "theirs");
  await openKey("draft");
  await expectText("mine");
  await button("Save").click();
  await page.getByText("the key has changed since it was read").waitFor();
  await button("Reload").click();
  await page.getByRole("table", { name: "History" }).getByText("theirs").waitFor();
  await button("Save").click();
  await page.getByText("Written.").waitFor();
  expect(await readValue("draft")).toBe("mine");

  await editor().fill("mistake");
  expect(await page.getByText("Written.").count()).toBe(0);
  const question = page.waitForEvent("dialog");
  await page.evaluate("setTimeout(() => location.reload())");
  await (await question).dismiss();
  await button("Discard").click();
  await expectText("mine");
});

test("text that is typed during a slow save is kept, and a double click saves once", async () => {
  await openKey("slow");
  await editor().fill("one");
  const held = await holdNext("txn");
  await button("Save").dblclick();
  await editor().fill("one, two");
  await (await held.route).continue();
  await page.getByText("written once").waitFor();
  expect(await page.locator(".key p:visible").allTextContents()).toEqual([
    expect.stringContaining("written once"),
    "Your text is not saved.",
  ]);
  await button("Save").dblclick();
  await page.getByText("Written.").waitFor();
  expect(await readValue("slow")).toBe("one, two");
  await page.getByText("written 2 times").waitFor();
});

test("the history has whole values, says which versions it lacks, and fits a phone", async () => {
  const lines = "a line of the configuration\n".repeat(15);
  const values = Array.from({ length: 15 }, (_, index) => `${lines}version ${15 - index}`);
  values[1] = lines.repeat(10);
  for (const value of values.toReversed()) await put("long", value);
  await page.setViewportSize({ width: 360, height: 800 });
  await openKey("long");
  await page.getByText("History: the newest 12 of 15 versions").waitFor();
  await button("Show older versions").click();
  const cells = page.locator(".history td:last-child");
  await expect.poll(() => cells.count()).toBe(15);
  await cells.getByText("4,200 characters").click();
  const shown = await cells.allInnerTexts();
  expect(shown).toEqual(values.map((value) => expect.stringContaining(value)));
  expect((await cells.first().boundingBox())?.width).toBeGreaterThan(300);
  for (const tab of await page.locator("#views a").all()) {
    const box = await tab.boundingBox();
    expect(box && box.x + box.width).toBeLessThanOrEqual(360);
  }
  expect(await findAccessibilityViolations(page)).toEqual([]);

  const { header } = await put("long", "newest");
  await callStore("compaction", { revision: header.revision, physical: true });
  await button("Reload").click();
  await page.getByText("History: the newest 1 of 16 versions").waitFor();
  await page.getByText("Older versions are compacted").waitFor();
});

test("the list stays with the submitted prefix, and the keyboard reaches that field from the editor", async () => {
  const keys = Array.from({ length: 50 }, (_, index) => `z/${index}`);
  await callStore("txn", { success: keys.map((key) => ({ request_put: toPut(key, "") })) });
  await visit("#store");
  await page.getByLabel("Prefix").fill("z/");
  await button("Browse").click();
  await page.getByText("50 keys", { exact: true }).waitFor();
  await page.getByLabel("Prefix").fill("a/");
  await put("z/new", "");
  await page.getByRole("link", { name: "z/7" }).click();
  await page.getByText("51 keys", { exact: true }).waitFor();
  await button("Save").and(page.locator(":visible")).focus();
  for (let step = 0; step < 5; step += 1) await page.keyboard.press("Shift+Tab");
  expect(await page.locator(":focus").inputValue()).toBe("a/");
});

test("the API's documentation can be filtered by service", async () => {
  await visit("docs");
  await page.getByPlaceholder("Filter by tag").fill("counter");
  await expect
    .poll(() => page.locator(".opblock-summary-path").allInnerTexts())
    .toEqual(["/increment", "/counter"]);
});

// No real quote names a wallet of this cluster. So the node's verifier judges the quotes here, and two members with its
// verdicts are added to the node's report.
test.skipIf(!hasQuotes)(
  "a real quote is shown as verified, or as refused with the reason",
  async () => {
    const judge = (name: string, at: string) =>
      verify(`dcap-qvl/${name}`, `dcap-qvl/${name}_collateral.json`, at);
    const { tcbStatus } = await judge("tdx_quote", "2025-06-19T11:32:27Z");
    const reason = await judge("tdx_quote_outdated", "2026-02-18T11:58:51Z").then(
      () => expect.unreachable(),
      (error: Error) => error.message,
    );
    const measured = { composeHash: "c0".repeat(32), osImageHash: null, deviceId: "d0".repeat(32) };
    const others = [
      { name: "node2", attestation: "verified", attested: { ...measured, tcbStatus, agoMs: 0 } },
      { name: "node3", attestation: "refused", attested: { reason, agoMs: 0 } },
    ].map((other, index) => ({
      ...other,
      role: "follower",
      slot: index + 1,
      wallet: `0x${String(index + 2).repeat(40)}`,
    }));
    function rewrite(text: string): string {
      const { status, members, ...rest } = JSON.parse(text) as LiveReport;
      const all = members?.flatMap((own) => [
        own,
        ...others.map((other) => ({ ...own, ...other })),
      ]);
      return JSON.stringify({
        ...rest,
        status: { ...status, attestationRoot: "intel" },
        members: all,
      });
    }
    await page.route("**/ws/metrics*", (route) => route.abort());
    await page.routeWebSocket("**/ws/metrics", (socket) =>
      socket.connectToServer().onMessage((message) => socket.send(rewrite(String(message)))),
    );
    await visit("");
    const cells = page.locator('[data-name="Attestation"]');
    await cells.nth(1).getByText("verified, UpToDate").click();
    await cells.nth(1).getByText("Accepted by node1").waitFor();
    await cells.nth(2).getByText("refused by node1").click();
    await cells.nth(2).getByText(reason).waitFor();
    await page.getByText(`The quote of node3 is refused: ${reason}`).waitFor();
    expect(
      await page
        .getByText(/simulated/)
        .filter({ visible: true })
        .count(),
    ).toBe(0);
  },
);

/** As EIP-1193 says: `request` is a method, and it rejects with errors that have a code. */
const walletScript = `globalThis.ethereum = new (class extends EventTarget {
  #ask = askWallet;
  async request(call) {
    const { result, error } = await this.#ask(call);
    if (error) throw Object.assign(new Error(error.message), error);
    return result;
  }
})();`;

test("a proposal shows its whole text, and a wallet's refusals leave the vote open", async () => {
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const local = ["--data-dir", cluster.layout.dataDir];
  const why = `A slow network\n\n${"It is slow at night. ".repeat(40)}\n\nSo let us wait longer.`;
  await runInProcess(["governance", ...local]);
  // The vote stays open, however slow this machine is: the chain's clock is ahead, and moves only with its blocks.
  await rpc.call("evm_increaseTime", [1_200]);
  await rpc.call("evm_mine", []);
  await rpc.call("anvil_setBlockTimestampInterval", [1]);
  for (const words of [
    ["stake", "1000"],
    ["propose", "SUSPECT_AFTER_MS=3000", "--why", why],
  ])
    await runInProcess(["governance", ...words, "--yes", ...local]);
  await rpc.call("anvil_mine", [2]);
  // Members learn the time with the next event.
  await runInProcess(["governance", "stake", "1", "--yes", ...local]);

  type Call = { readonly method: string; readonly params?: readonly unknown[] };
  let overrides: Readonly<Record<string, object>> = {};
  const sent: Call[] = [];
  await page.exposeFunction("askWallet", async (call: Call) => {
    const { method, params = [] } = call;
    if (method in overrides) return overrides[method];
    if (method === "eth_requestAccounts") return { result: [developmentAccount] };
    if (method === "eth_sendTransaction") sent.push(call);
    return rpc.call(method, params).then(
      (result) => ({ result }),
      ({ message, revertData: data }) => ({ error: { code: 3, message, data } }),
    );
  });
  await page.addInitScript(walletScript);
  await visit("#governance");
  const proposal = page.getByRole("region", { name: "A slow network" });
  await proposal.getByText("So let us wait longer.").waitFor();
  expect(await proposal.locator("blockquote").innerText()).toBe(why.replace(/^.*\n\n/, ""));
  expect(await proposal.getByText("only the start").isVisible()).toBe(false);

  const refusals = [
    ["eth_requestAccounts", 4001, "The user rejected the connection."],
    ["eth_chainId", 4900, "The wallet is disconnected."],
    ["eth_sendTransaction", 4100, "The account is not authorized."],
    ["eth_sendTransaction", 4001, "The user rejected the transaction."],
  ] as const;
  for (const [method, code, message] of refusals) {
    overrides = { [method]: { error: { code, message } } };
    await button("Vote for").click();
    await proposal.getByText(message).waitFor();
  }
  overrides = { eth_chainId: { result: "0x1" } };
  await button("Vote for").click();
  await proposal.getByText("The wallet is on chain 1: expected 31337.").waitFor();
  expect(sent).toEqual([]);

  overrides = {};
  await button("Vote for").dblclick();
  await proposal.getByText("1,000 tokens", { exact: true }).waitFor();
  await button("Vote against").click();
  await proposal.getByText("this account has voted already").waitFor();
  expect(sent).toHaveLength(1);
});

/** Holds the page's next matching call of the store, until the test continues it. */
async function holdNext(call: string, matches = (_body: { key?: string }) => true) {
  const { promise, resolve } = Promise.withResolvers<Route>();
  let isHeld = false;
  await page.route(`**/v3/kv/${call}`, (route) => {
    if (isHeld || !matches(route.request().postDataJSON())) return route.continue();
    isHeld = true;
    return resolve(route);
  });
  return { route: promise };
}

const toPut = (key: string, value: string) => ({ key: btoa(key), value: btoa(value) });
const put = (key: string, value: string) => callStore("put", toPut(key, value));

async function readValue(key: string): Promise<string | null> {
  const { kvs: [stored] = [] } = await callStore("range", { key: btoa(key) });
  return stored === undefined ? null : atob(stored.value);
}

async function callStore(call: string, body: object) {
  const url = `${cluster.nodes[0]?.url}/v3/kv/${call}`;
  const response = await fetch(url, { method: "POST", body: JSON.stringify(body) });
  expect(response.status).toBe(200);
  return (await response.json()) as { header: { revision: string }; kvs?: { value: string }[] };
}
