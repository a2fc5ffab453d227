/** Follows docs/build/contracts.md#example-a-sealed-bid-auction in Chromium, against root, the gateway and all hosts. The tests continue one history. */
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createPublicClient, http, parseAbiItem, parseEther } from "viem";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import packageJson from "../../package.json" with { type: "json" };
import { buildReservationMs, findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { localDisks } from "../../scripts/lab/processes/processes.ts";
import { foundryProgram } from "../../scripts/lib/foundry.ts";
import { shellWord } from "../../scripts/lib/shellWord.ts";
import {
  fetchCluster,
  openChain,
  readRunningRehearsal,
} from "../../scripts/local/rehearsal/running.ts";
import { launchBrowser, noBrowser } from "../support/browser.ts";
import { sharedFolder } from "../support/folders.ts";
import { type Bidder, openBidder } from "./guides/bidder.ts";
import { openClock, prepareClock } from "./guides/clock/clock.ts";
import { readGatewayRecord, recordGateway } from "./guides/gatewayRecord.ts";
import { openTerminal, prepareClone, type Terminal } from "./guides/terminals.ts";

const guide = readFileSync("docs/build/contracts.md", "utf8");
const unused = new Set([...guide.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block = ""]) => block));
const folder = sharedFolder();
const [clone, project] = [join(folder, "clone"), join(folder, "auction-house")];
const gatewayRecord = join(folder, "gateway");
const clockOptions = prepareClock(folder).join(" ");
const connectPort = await findBasePort(1, buildReservationMs);
const browser = noBrowser ? null : await launchBrowser();
const terminals: Terminal[] = [];
const patience = { timeout: 240_000, interval: 500 };
const stepMs = 900_000;
vi.setConfig({ testTimeout: stepMs, hookTimeout: stepMs });

const bids = { ada: "7.135792", bob: "3.246813", cy: "9.864213" };
const lotMinutes = 10;
const paidEvent = parseAbiItem(
  "event Paid(string lot, address indexed winner, address indexed seller, uint256 price)",
);
let pageUrl: string;
let seller: Bidder;
let ada: Bidder;
let bob: Bidder;
let cy: Bidder;

afterAll(async () => {
  await browser?.close();
  for (const terminal of terminals.toReversed()) await terminal.pressCtrlC();
});

describe.skipIf(noBrowser)("the example auction in a rehearsal", () => {
  beforeAll(startRehearsal);
  test("three bidders deposit, and two bid around the leader's death", depositAndBid);
  test("root finds no bid", searchAsRoot);
  test("hosts that put all disks back cannot close the lot without the last bid", rollBack);
  test("the seller is paid once, and the contract accepts only the true proof", proveSale);
  test("every bidder gets the rest of the deposit back", withdraw);
  test("the gateway has seen no bid, and every block of the guide was used", () => {
    const seen = readGatewayRecord(gatewayRecord).toLowerCase();
    expect(seen).toContain("post /sealed");
    const secrets = [...Object.values(bids), ada.address.slice(2), "/me/bids"];
    expect(secrets.filter((secret) => seen.includes(secret))).toEqual([]);
    expect([...unused]).toEqual([]);
  });
});

async function startRehearsal(): Promise<void> {
  prepareClone(clone);
  // With this project's lock file, npm finds all packages in its cache.
  const install = `cp ${shellWord(resolve("package-lock.json"))} .
    npm pkg set dependencies.viem=${packageJson.dependencies.viem}
    npm install --offline=false --prefer-offline --no-audit`;
  const create = take("new ../").replace("npm install viem", install);
  expect(await open(create, clone).ended).toMatch(/ fail 0$/m);
  // A regular anchor would protect the bids even if their command were not anchored.
  const rehearse = take("rehearse").replace("--keep", "--keep ANCHOR_EVERY_MS=3600000");
  const options = `${clockOptions} --import=${recordGateway(gatewayRecord)}`;
  const rehearsal = open(`export NODE_OPTIONS=${shellWord(options)}\n${rehearse}`);
  await rehearsal.waitFor(/enter\.sh/);
  [, pageUrl = ""] = await rehearsal.waitFor(/Page: (\S+)\n/);
}

async function depositAndBid(): Promise<void> {
  const openUser = () => openBidder(browser ?? expect.unreachable(), pageUrl);
  [seller, ada, bob, cy] = await Promise.all([openUser(), openUser(), openUser(), openUser()]);
  const fund = take("anvil_setBalance");
  await run([ada, bob, cy].map(({ address }) => `ACCOUNT=${address}\n${fund}`).join(""));
  const deposit = (bidder: Bidder) => bidder.press("deposit", { ether: "10" });
  // The service may still be deploying its contract.
  await expect.poll(() => deposit(ada), patience).not.toContain("escrow.undeployed");
  expect([await deposit(bob), await deposit(cy)]).toEqual(["Done", "Done"]);
  for (const bidder of [ada, bob, cy]) await expect.poll(bidder.readBalance, patience).toBe("10");
  const offer = { item: "<b>Vase</b>", ether: "1", minutes: `${lotMinutes}` };
  expect(await seller.press("sell", offer)).toBe("Done");
  expect(await bid(ada, "10.000001")).toContain("deposit.tooLow");
  expect(await bid(ada, bids.ada)).toBe("Done");
  await run(take("fault kill"));
  expect(await bid(bob, bids.bob)).toBe("Done");
  expect(await bob.list("My bids")).toEqual([expect.stringMatching(/^<b>Vase<.*my bid 3.246813$/)]);
  expect(await cy.list("My bids")).toEqual([]);
  await run("npx dstack-cluster fault heal");
}

async function searchAsRoot(): Promise<void> {
  const proxy = open(
    `. deployment/rehearsal/enter.sh\nnpx dstack-cluster connect --port ${connectPort} "$CONTRACT"`,
  );
  const url = `http://127.0.0.1:${connectPort}`;
  await expect.poll(async () => (await fetch(`${url}/health`)).status, patience).toBe(200);
  const post = (path: string, body: object, headers = {}) =>
    fetch(url + path, { method: "POST", headers, body: JSON.stringify(body) });
  const password = readFileSync(join(project, "deployment/rehearsal/root-password"), "utf8").trim();
  const login = await post("/v3/auth/authenticate", { name: "root", password });
  const headers = { authorization: `Bearer ${Object(await login.json()).token}` };
  const readKeys = (key: string, end: string) =>
    post("/v3/kv/range", { key: btoa(key), range_end: btoa(end) }, headers);
  // A wider range leaves the tables of services out.
  const tables = await readKeys("dstack-cluster/auction/", "dstack-cluster/auction0");
  const { kvs } = (await tables.json()) as { kvs: { value?: string }[] };
  const rows = kvs.map(({ value = "" }) => atob(value)).join();
  const log = await (await fetch(`${url}/log?limit=1000`, { headers })).text();
  expect(rows).toContain("Vase");
  expect(log).toContain('"put":"private/');
  for (const amount of [bids.ada, bids.bob]) expect(rows + log).not.toContain(amount);
  const table = "dstack-cluster/.private/tables/auction/bids";
  expect((await readKeys(`${table}/`, `${table}0`)).status).toBe(403);
  expect((await fetch(`${url}/me/bids`, { headers })).status).toBe(401);
  await proxy.pressCtrlC();
}

async function rollBack(): Promise<void> {
  const { members } = await fetchCluster(readRehearsal());
  const nodeDir = (name: string) =>
    members.find(({ number }) => name === `node${number}`)?.cvm?.dataDir ?? expect.unreachable();
  const trueDisks = localDisks({ savedDir: join(folder, "disks"), nodeDir }, () => undefined);
  const killAll = "npx dstack-cluster fault --no-wait kill all";
  const readStatus = () => run("npx dstack-cluster status --json || true");
  const chain = createChainClient();

  await run("npx dstack-cluster fault save all");
  expect(await bid(cy, bids.cy)).toBe("Done");
  await run(killAll);
  for (const { number } of members) await trueDisks.save(number);
  await run("npx dstack-cluster fault --no-wait rollback all");
  await expect.poll(readStatus, patience).toContain("before the anchor");
  await openClock(folder, openChain(readRehearsal())).hop(lotMinutes);
  const block = await chain.getBlockNumber();
  await expect.poll(() => chain.getBlockNumber(), patience).toBeGreaterThan(block + 10n);
  expect(await readStatus()).toContain("before the anchor");
  expect(await listPayments()).toEqual([]);

  await run(killAll);
  for (const { number } of members) await trueDisks.restore(number);
  await run("npx dstack-cluster fault --no-wait restart all");
  const sale = { winner: cy.address, seller: seller.address, price: parseEther(bids.ada) };
  await expect.poll(listPayments, patience).toEqual([sale]);
}

async function proveSale(): Promise<void> {
  expect(await seller.list("Open lots")).toEqual([]);
  expect(await seller.list("My lots")).toEqual([
    `<b>Vase</b>: ${bids.ada} ether, won by ${cy.address}`,
  ]);
  const [lot, proof = ""] = (await seller.press("prove")).split(" ");
  const block = take("settle(");
  const settle = (text: string) =>
    run(`ESCROW=${ada.payments[0]?.to} LOT=${lot} PROOF=${text}\n${block}`);
  const toRowText = ({ address }: Bidder) => Buffer.from(address.slice(2)).toString("hex");
  expect(proof).toContain(toRowText(seller));
  const forged = proof.replaceAll(toRowText(seller), toRowText(bob));
  await expect(settle(forged)).rejects.toThrow("reverted");
  expect(await settle(proof)).toMatch(/^status +1/m);
  expect(await listPayments()).toHaveLength(1);
  expect(await createChainClient().getBalance(seller)).toBe(parseEther(bids.ada));
}

async function withdraw(): Promise<void> {
  const chain = createChainClient();
  for (const bidder of [ada, bob, cy]) {
    const rest = parseEther("10") - (bidder === cy ? parseEther(bids.ada) : 0n);
    const before = await chain.getBalance(bidder);
    expect(await bidder.press("out")).toBe("Done");
    await expect.poll(() => chain.getBalance(bidder), patience).toBe(before + rest);
    expect(await bidder.press("out")).toContain("deposit.empty");
  }
  expect(await chain.getBalance({ address: ada.payments[0]?.to ?? expect.unreachable() })).toBe(0n);
}

async function bid(bidder: Bidder, ether: string): Promise<string> {
  expect(await bidder.list("Open lots")).toHaveLength(1);
  return await bidder.press("bid", { ether });
}

async function listPayments() {
  const logs = await createChainClient().getLogs({ event: paidEvent, fromBlock: 0n, strict: true });
  return logs.map(({ args }) => ({
    winner: args.winner.toLowerCase(),
    seller: args.seller.toLowerCase(),
    price: args.price,
  }));
}

function readRehearsal() {
  return readRunningRehearsal(join(project, "deployment/rehearsal/running.json"));
}

function createChainClient() {
  const transport = http(readRehearsal().rpc);
  return createPublicClient({ transport, cacheTime: 0 });
}

function take(part: string): string {
  const block = [...unused].find((each) => each.includes(part));
  if (block === undefined) throw new Error(`the guide has no further block with ${part}`);
  unused.delete(block);
  return block;
}

function open(commands: string, cwd = project): Terminal {
  const { HOME = "" } = process.env;
  const variables = { HOME, XDG_CACHE_HOME: join(folder, "cache"), ANVIL: foundryProgram("anvil") };
  const setup = Object.entries(variables)
    .map(([name, value]) => `export ${name}=${shellWord(value)}`)
    .join("\n");
  const terminal = openTerminal(cwd, commands, setup);
  terminals.push(terminal);
  return terminal;
}

/** Runs commands in the rehearsal's workspace. */
function run(commands: string): Promise<string> {
  const onClock = `export NODE_OPTIONS="$NODE_OPTIONS "${shellWord(clockOptions)}`;
  return open(`. deployment/rehearsal/enter.sh\n${onClock}\n${commands}`).ended;
}
