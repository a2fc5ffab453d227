/** Root and the hosts of all members try to get a fourth guess at the example vault. The tests continue one history. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createClient } from "../../node/client/index.ts";
import { publicOffset } from "../../scripts/clusterAccess/ports.ts";
import { anyKey } from "../../scripts/clusterAccess/tls.ts";
import { createTransport } from "../../scripts/clusterAccess/transport.ts";
import { verifyMembers } from "../../scripts/connect/verified.ts";
import type * as example from "../../scripts/examples/privateState/vault.ts";
import { servePage } from "../../scripts/local/pageServer.ts";
import { localVerifyOptions } from "../../scripts/verify/verifyOptions.ts";
import { rpc } from "../support/anvil.ts";
import { launchBrowser, noBrowser } from "../support/browser.ts";
import { sharedFolder } from "../support/folders.ts";
import { freePort } from "../support/processes.ts";
import { vaultPath } from "../support/vaultExample.ts";
import { callAsRoot, patience, runAsRoot, waitForNewestVersion } from "./privateData/clients.ts";
import { useHosts } from "./rollbacks/hosts.ts";

const pageUrl = `http://localhost:${await freePort()}`;
const nodeEnvironment = {
  SITES: pageUrl,
  SERVICES: vaultPath,
  ANCHOR_EVERY_MS: "3600000",
  COLD_START: "all",
};
const { cluster, listEndpoints, signalAll, copyDisks, startFrom, withClones } =
  useHosts(nodeEnvironment);
const { fetch: fetchMember } = createTransport({ pin: anyKey });
const backupFile = join(sharedFolder(), "unused.backup");
const params = { name: "door" };
const testMs = 900_000;

function connect(options: { readonly token?: string; readonly oblivious?: boolean } = {}) {
  return createClient({
    members: listEndpoints(),
    fetch: fetchMember,
    timeoutMs: patience.timeout,
    ...options,
  }).service<typeof example.default>();
}

const guess = (pin: string, vault = connect()) =>
  vault.call("POST /vaults/:name/guesses", { params, body: { pin } });
const redeem = (ticket: string) => connect().call("POST /tickets", { body: { ticket } });

test(
  "the right PIN opens the vault, also by an oblivious guess",
  async () => {
    await waitForNewestVersion(cluster);
    const login = { name: "root", password: cluster.rootPassword };
    const { token } = await callAsRoot<{ token: string }>(
      cluster,
      0,
      "/v3/auth/authenticate",
      login,
    );
    const body = { pin: "4711", secret: "swordfish" };
    await connect({ token }).call("PUT /vaults/:name", { params, body });
    await runCommand("backup", backupFile);
    const { ticket } = await guess("4711", connect({ oblivious: true }));
    expect(await redeem(ticket)).toEqual({ secret: "swordfish" });
  },
  testMs,
);

test.skipIf(noBrowser)(
  "the vault's page stores a secret, and shows it only for the right PIN",
  async () => {
    const urls = cluster.nodes.map(({ url }, position) => [
      listEndpoints()[position],
      `http://127.0.0.1:${Number(new URL(url).port) + publicOffset}`,
    ]);
    const { chainId, contract } = cluster.deployment;
    const site = { folder: vaultPath.replace(/\.ts$/, ""), pageUrl, rpcUrl: cluster.rpcUrl };
    onTestFinished(
      await servePage({ ...site, chainId, contract, memberUrls: Object.fromEntries(urls) }),
    );
    await using browser = await launchBrowser();
    const page = await browser.newPage();
    const expectNotice = (text: string) =>
      expect.poll(() => page.textContent("#notice"), patience).toContain(text);
    await page.goto(pageUrl);
    await expectNotice("Store a secret");
    await page.fill("#secret", "marlin");
    for (const [pin, button, notice] of [
      ["1234", "#store", "Stored"],
      ["4321", "#unlock", "Wrong PIN. Tries left: 2"],
      ["1234", "#unlock", "The secret is: marlin"],
    ] as const) {
      await page.fill("#pin", pin);
      await page.click(button);
      await expectNotice(notice);
    }
  },
  testMs,
);

test(
  "hosts that hold the anchor back can undo a guess, but get no ticket for it",
  async () => {
    await saveDisks("before");
    await askChain("evm_setAutomine", false);
    await askChain("evm_setIntervalMining", 0);
    const pending = guess("4711", connect({ oblivious: true })).catch((error: unknown) => error);
    await expect
      .poll(() => askChain("txpool_status"), patience)
      .not.toMatchObject({ pending: "0x0" });
    await signalAll("SIGKILL");
    await askChain("anvil_dropAllTransactions");
    await askChain("evm_setAutomine", true);
    expect(await pending).toMatchObject({ name: "UnansweredError", outcome: "indefinite" });
    await serveFrom("before");
  },
  testMs,
);

test(
  "of two forks, only one gives a ticket",
  async () => {
    await signalAll("SIGSTOP");
    await copyDisks("clones");
    let ticket = "";
    await withClones("clones", async () => {
      await expect.poll(() => callEverywhere("/health"), patience).toEqual([200, 200, 200]);
      ({ ticket } = await guess("4711"));
    });
    await signalAll("SIGCONT");
    for (const status of await guessEverywhere()) expect([null, 503, 504]).toContain(status);
    await signalAll("SIGKILL");
    await serveFrom("clones");
    expect(await redeem(ticket)).toEqual({ secret: "swordfish" });
  },
  testMs,
);

test(
  "hosts that put all disks back after each guess get three answers",
  async () => {
    const answers: unknown[] = [];
    for (const pin of ["1111", "2222", "3333"]) {
      await saveDisks(`before${pin}`);
      const { ticket } = await guess(pin);
      await saveDisks(`counted${pin}`);
      answers.push(await redeem(ticket));
      await signalAll("SIGKILL");
      await startFrom(Array(3).fill(`before${pin}`));
      await expect.poll(readHealth, patience).toMatch(/entries before the anchor/);
      await expect.poll(guessEverywhere, patience).toEqual([503, 503, 503]);
      await signalAll("SIGKILL");
      // These are the oldest disks that the members accept. They undo only the answer.
      await serveFrom(`counted${pin}`);
      expect(await redeem(ticket)).toEqual({ secret: null });
    }
    expect(answers).toEqual(Array(3).fill({ secret: null }));
    await expect(guess("4711")).rejects.toMatchObject({ code: "vault.locked" });
  },
  testMs,
);

test(
  "root cannot unlock the vault by the store's API, a drop or a restore, even at members without the service",
  async () => {
    await expectRootRefused();
    await signalAll("SIGKILL");
    nodeEnvironment.SERVICES = "";
    await restartAll();
    await expectRootRefused();
    await signalAll("SIGKILL");
    nodeEnvironment.SERVICES = vaultPath;
    await restartAll();
    await expect(guess("4711")).rejects.toMatchObject({ code: "vault.locked" });
  },
  testMs,
);

async function expectRootRefused(): Promise<void> {
  const key = btoa("dstack-cluster/.private/tables/vault/vaults/door");
  for (const call of ["range", "put", "deleterange"])
    await expect(callAsRoot(cluster, 0, `/v3/kv/${call}`, { key })).rejects.toThrow("denied");
  // A wider range skips private keys.
  const all = { key: btoa("dstack-cluster/"), range_end: btoa("dstack-cluster/0") };
  await callAsRoot(cluster, 0, "/v3/kv/deleterange", all);
  await expect(runCommand("shares", "services/vault", "--drop", "all", "--yes")).rejects.toThrow(
    "permit",
  );
  const signers = ["--rpc", cluster.rpcUrl, "--contract", cluster.contracts.contract];
  await expect(runCommand("restore", backupFile, ...signers)).rejects.toThrow(
    /empty|ALLOW_RESTORE/,
  );
}

async function saveDisks(name: string): Promise<void> {
  await signalAll("SIGSTOP");
  await copyDisks(name);
  await signalAll("SIGCONT");
}

async function serveFrom(name: string): Promise<void> {
  await startFrom(Array(3).fill(name));
  await cluster.waitUntilServing(patience.timeout);
}

async function restartAll(): Promise<void> {
  await Promise.all(cluster.positions().map((position) => cluster.restart(position)));
  await cluster.waitUntilServing(patience.timeout);
}

/** @returns each member's status; null if it does not respond */
function callEverywhere(path: string, init: RequestInit = {}): Promise<(number | null)[]> {
  const call = (url: string) =>
    fetchMember(`${url}${path}`, init).then(
      ({ status }) => status,
      () => null,
    );
  return Promise.all(listEndpoints().map(call));
}

function guessEverywhere(): Promise<(number | null)[]> {
  return callEverywhere("/vaults/door/guesses", { method: "POST", body: '{"pin":"4711"}' });
}

async function readHealth(): Promise<string> {
  const read = (url: string) =>
    fetchMember(`${url}/health`).then((response) => response.text(), String);
  return (await Promise.all(listEndpoints().map(read))).join();
}

/** Commands know the members by their own ports, so they need the key of an endpoint behind the hosts' relays. */
async function runCommand(...args: readonly string[]) {
  const { dataDir } = cluster.layout;
  const { trusted } = await verifyMembers({ ...localVerifyOptions(), dataDir });
  const { endpoint, pin } = trusted.members[0] ?? expect.unreachable();
  return await runAsRoot(cluster, ...args, "--url", endpoint, "--pin", pin);
}

function askChain(method: string, ...params: readonly unknown[]): Promise<unknown> {
  return rpc(cluster.rpcUrl, method, params);
}
