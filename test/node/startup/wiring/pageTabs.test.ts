/** The bundle in Chromium, whose tabs share six connections to each host. */
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { readPageBundle } from "../../../../scripts/lib/pageBundle.ts";
import { launchBrowser, noBrowser } from "../../../support/browser.ts";
import { patienceMs } from "../../../support/patience.ts";
import { serveHttp } from "../../../support/servers.ts";
import { startPageBed } from "./pageBed.ts";
import { until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();

function createPage(options: object): string {
  return `<p id="offline" hidden>Reconnecting</p><p id="list"></p>
<script type="module">
  import { openCluster } from "./dstack-cluster.js";

  const board = (await openCluster(${JSON.stringify(options)})).service();
  window.post = (body) => board.call("POST /posts", { body, timeoutMs: ${patienceMs} });
  const onReconnecting = (isReconnecting) => (offline.hidden = !isReconnecting);
  for await (const { rows } of board.watch("GET /posts", { onReconnecting }))
    list.textContent = String(rows.size);
</script>`;
}

test("eight tabs stay live and can call, with three members, with two, and through one", async (context) => {
  if (noBrowser !== null) context.skip(noBrowser);
  const { options, gateway, stop } = await startPageBed(simulator, 3);
  const bundle = await readPageBundle();
  const site = await serveHttp(({ url }, response) => {
    response.setHeader("content-type", url === "/" ? "text/html" : "text/javascript");
    response.end(url === "/" ? createPage(options) : bundle);
  });
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const profile = await browser.newContext();
  const tabs: Page[] = [];
  const expectInAll = (expression: string, value: unknown) =>
    Promise.all(
      tabs.map((tab) => until(async () => expect(await tab.evaluate(expression)).toBe(value))),
    );
  let postCount = 0;
  async function postFromEachTab(): Promise<void> {
    await Promise.all(tabs.map((tab) => tab.evaluate("post('text')")));
    postCount += tabs.length;
    await expectInAll("list.textContent", `${postCount}`);
    await expectInAll("offline.hidden", true);
  }
  while (tabs.length < 8) {
    const tab = await profile.newPage();
    tabs.push(tab);
    await tab.goto(site, { waitUntil: "commit" });
  }
  await expectInAll("window.list?.textContent", "0");
  await expectInAll("document.visibilityState", "visible");
  await postFromEachTab();

  await stop(2);
  await postFromEachTab();

  gateway.cut(1);
  await postFromEachTab();

  gateway.cut(0);
  await expectInAll("offline.hidden", false);
  gateway.heal();
  await postFromEachTab();
});
