/** Without a login, `verify`, `doctor` and the console show a removed grant whose event the provider no longer reaches. */
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { get } from "../../scripts/clusterAccess/request.ts";
import { withinPlan } from "../../scripts/local/network/providers.ts";
import { findAccessibilityViolations, launchBrowser, noBrowser } from "../support/browser.ts";
import { useCluster } from "../support/cluster.ts";
import { runCli, tryCli } from "../support/commandLine.ts";
import { patienceMs } from "../support/patience.ts";
import { type RpcProxy, startRpcProxy, type Tamper } from "../support/rpcProxy.ts";

const appId = "a1".repeat(20);
const [oldHash, newHash] = ["c0".repeat(32), "c1".repeat(32)];
const patience = { timeout: patienceMs };
const cluster = useCluster({ production: true });
const run = (...args: string[]) => runCli([...args, "--data-dir", cluster.layout.dataDir]);
let provider: RpcProxy;

async function fetchRecord() {
  return JSON.parse(
    (await get(`${cluster.nodes[0]?.url}/@cluster/private/grants`, patienceMs)).text,
  );
}

beforeAll(async () => {
  for (const hash of [oldHash, newHash])
    await run("workload", `${appId}/${hash}`, "--role", "private", "--yes");
  await vi.waitFor(
    async () => expect(await fetchRecord()).toMatchObject({ grants: { length: 2 } }),
    patience,
  );
  await run("workload", `${appId}/${oldHash}`, "--remove", "--yes");
  await createRpcEndpoint(cluster.rpcUrl, 0, patienceMs).call("anvil_mine", [500, 0]);
  await vi.waitFor(
    async () => expect(await fetchRecord()).toMatchObject({ present: [`${appId}/${newHash}`] }),
    patience,
  );
  provider = await startRpcProxy(cluster.rpcUrl);
  provider.tamper(
    withinPlan({ callsPerSecond: 1_000_000, logBlocksMax: 10 }, async () => 0) as Tamper,
  );
});
afterAll(() => provider?.stop());

test("verify lists both grants through a provider that allows ten blocks in a query", async () => {
  const { contract } = await fetchRecord();
  const args = ["verify", contract, "--rpc", provider.url, "--root", "dev", "--timeout", "60"];
  const grants = [
    { composeHash: oldHash, standing: "removed" },
    { composeHash: newHash, standing: "present" },
  ];
  expect(JSON.parse((await run(...args, "--json")).stdout).privateGrants).toMatchObject({
    apps: [{ appId, grants }],
    isComplete: true,
    hasAllEvents: false,
  });
  expect((await run(...args)).stdout).toContain(
    `  app ${appId}\n    compose hash ${oldHash}: removed`,
  );
});

test("doctor lists both grants", async () => {
  const { stdout } = await tryCli(["doctor", "--data-dir", cluster.layout.dataDir]);
  expect(stdout).toContain(`app ${appId}, compose hash ${oldHash}: removed`);
  expect(stdout).toContain(`app ${appId}, compose hash ${newHash}: present`);
});

test.skipIf(noBrowser !== null)("the console lists both grants", async () => {
  const browser = await launchBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  await page.goto(`${cluster.nodes[0]?.url}/#store`);
  const rows = page.getByRole("table", { name: "Who may read private state" }).locator("tbody tr");
  await expect
    .poll(() => rows.allTextContents(), patience)
    .toEqual([
      expect.stringContaining(`${oldHash}removed`),
      expect.stringContaining(`${newHash}present`),
    ]);
  expect(await findAccessibilityViolations(page)).toEqual([]);
});
