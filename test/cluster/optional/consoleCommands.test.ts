/**
 * Runs each command that the console prints in a shell, and expects its effect on the page. The command for Compose is
 * in `test/containers/console.test.ts`.
 */
import { execFile } from "node:child_process";
import { globSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { foundryProgram } from "../../../scripts/lib/foundry.ts";
import { developmentGovernanceCreation } from "../../../scripts/optional/contracts/governance.ts";
import { launchBrowser, noBrowser } from "../../support/browser.ts";
import { useCluster } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";

/** Stands in for npx, and for the user who agrees to each transaction. */
const prelude = `npx() {
  shift
  case "$1 $2" in governance\\ stake|governance\\ propose|governance\\ vote|governance\\ carry) set -- "$@" --yes ;; esac
  "${process.execPath}" "${resolve("scripts/dstack-cluster.js")}" "$@"
}`;
const developmentMnemonic = `${"test ".repeat(11)}junk`;

test("the console prints commands only in the files that these tests cover", () => {
  const folder = "node/src/console";
  const printing = globSync("*", { cwd: folder }).filter((name) => {
    const code = readFileSync(join(folder, name), "utf8").replaceAll(/^\s*(\/\*|\*|\/\/).*/gm, "");
    return /\b(npx|npm|etcdctl|curl|docker compose|dstack-cluster) [a-z$-]/.test(code);
  });
  expect(printing.toSorted().join(" ")).toBe(
    "deployments.js governance.js key.js market.js proposal.js settlement.js",
  );
});

describe.skipIf(noBrowser !== null).each(["local", "deployed"])("a %s cluster", (kind) => {
  const cluster = useCluster({
    nodeCount: 1,
    adaptNode: (_number, command) =>
      kind === "local" ? command : { ...command, env: { ...command.env, LOCAL_CLUSTER: "" } },
  });
  let browser: Browser;
  let page: Page;
  let folder: string;
  let variables: NodeJS.ProcessEnv = {};

  beforeAll(async () => {
    // This stands in for a clone, whose default data folder has no cluster.
    folder = join(cluster.layout.dataDir, "clone");
    mkdirSync(folder);
    for (const name of globSync("*", { exclude: ["*.key", "proof.json"] }))
      symlinkSync(resolve(name), join(folder, name));
    browser = await launchBrowser();
    page = await browser.newPage();
    page.setDefaultTimeout(patienceMs);
    if (kind === "local") return;
    const { contract } = cluster.deployment;
    writeFileSync(join(folder, "password"), "secret");
    variables = {
      HOME: folder,
      ETH_RPC_URL: cluster.rpcUrl,
      CONTRACT: contract,
      GOVERNANCE: developmentGovernanceCreation(contract).address,
    };
    const cast = `"${foundryProgram("cast")}" wallet import operator --unsafe-password secret`;
    await run(`${cast} --mnemonic "${developmentMnemonic}"`);
    variables = { ...variables, ETH_PASSWORD: "password" };
  });
  afterAll(() => browser?.close());

  async function run(commands: string): Promise<string> {
    const options = { cwd: folder, env: { ...process.env, ...variables } };
    return (await promisify(execFile)("bash", ["-c", `${prelude}\n${commands}`], options)).stdout;
  }
  const visit = (view: string) => page.goto(`${cluster.nodes[0]?.url}/#${view}`);
  const readCommand = (hasText: string) =>
    page.locator(".command:visible", { hasText }).innerText();

  test("the Jobs tab's commands post a job, run it, and pay for it", async () => {
    await visit("jobs");
    const commands = await readCommand("job post");
    await run(commands);
    await page.getByRole("table", { name: "Workers" }).getByText("0.0001 coins").waitFor();
    await visit("jobs/c1");
    await page.getByRole("cell", { name: /^paid on the chain, in 0x/ }).waitFor();

    // A second job is left unsettled.
    await run(commands.replaceAll(" c1 ", " c2 ").replace(/ &&\n.* settle .*/, ""));
    const escrow = page.locator(".tile", { hasText: "In escrow" }).locator(".value");
    const settle = await readCommand("job settle c2");
    await expect.poll(() => escrow.textContent()).toBe("0.0001 coins");
    await run(settle);
    await expect.poll(() => escrow.textContent()).toBe("nothing");
  });

  test("the Store tab's command verifies the downloaded proof", async () => {
    await visit("store/greeting");
    await page.getByLabel("Value").fill("hello");
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByText("Written.").waitFor();
    const download = page.waitForEvent("download");
    await page.getByRole("button", { name: "Download proof" }).click();
    await (await download).saveAs(join(folder, "proof.json"));
    const advice = await page.getByText("To check it").innerText();
    expect(await run(advice.slice(advice.indexOf("npx")))).toContain("hello");
  });

  test("the Governance tab's commands set it up, and pass a proposal", async () => {
    const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
    await visit("governance");
    await run(await readCommand("governance"));
    // The vote stays open on a slow machine: the chain's clock is ahead, and moves only with its blocks.
    await rpc.call("evm_increaseTime", [1_200]);
    await rpc.call("evm_mine", []);
    await rpc.call("anvil_setBlockTimestampInterval", [1]);
    const stakeAndPropose = await readCommand("governance stake");
    // A real chain has a new block by the time of the proposal. This one has a block only on demand.
    const mine = `&& "${foundryProgram("cast")}" rpc evm_mine &&`;
    await run(kind === "local" ? stakeAndPropose : stakeAndPropose.replace("&&", mine));
    async function passSeconds(count: number): Promise<void> {
      await rpc.call("anvil_mine", [count]);
      // Members learn the chain's time with the next event.
      await run(stakeAndPropose.replace(/ &&.*/s, ""));
    }
    await passSeconds(2);
    await run(await readCommand("governance vote"));
    await passSeconds(60);
    await run(await readCommand("governance carry"));
    await page.getByText("queued", { exact: true }).waitFor();
    await rpc.call("anvil_mine", [60]);
    // The page judges the timelock's delay by the browser's clock.
    await page.evaluate(`Date.now = () => ${Date.now() + 3_600_000}`);
    await run(await readCommand("governance carry"));
    await page.getByRole("row", { name: /^SUSPECT_AFTER_MS 3,000 How long/ }).waitFor();
  });
});
