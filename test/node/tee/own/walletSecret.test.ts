import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { afterAll, beforeAll, expect, test } from "vitest";
import { getWalletDerivation, keyChecks, proveKey } from "../../../../node/src/tee/keyProof.ts";
import { createGuestAgent } from "../../../../node/src/tee/own/agent.ts";
import { type Enclave, openEnclave } from "../../../../node/src/tee/own/enclave.ts";
import { createWallet } from "../../../../node/src/tee/own/wallet.ts";
import { readWalletSecret } from "../../../../node/src/tee/own/walletSecret.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { type Simulator, startSimulator } from "../../../support/simulator.ts";

let simulator: Simulator;

beforeAll(async () => {
  simulator = await startSimulator({ instances: 2 });
});
afterAll(() => simulator.stop());

async function boot(file: string | null): Promise<Enclave> {
  const [endpoint] = simulator.sockets;
  const { log } = recordingLog();
  const walletSecret = file === null ? null : await readWalletSecret(file, log);
  return await openEnclave({ endpoint, walletSecret, log });
}

/** The wallet that the other instance gets from its own agent for the first one's instance ID. */
async function deriveFromOtherInstance(): Promise<string> {
  const [victim = ""] = simulator.instanceIds;
  const { path, purpose } = getWalletDerivation(victim, null);
  const derived = await createGuestAgent(simulator.sockets[1]).key(path, purpose);
  // dstack signs it as the victim's, because it checks only the purpose.
  const { proof, kmsRoot } = proveKey(derived, purpose, simulator.appId);
  const { address: wallet } = createWallet(derived.key);
  const expected = { wallet, instanceId: victim, appId: simulator.appId, kmsRoot };
  expect(keyChecks(proof, expected).every(({ ok }) => ok)).toBe(true);
  return wallet;
}

test("a wallet with a secret file is the same after a restart, and different after the file was lost", async () => {
  const file = join(temporaryFolder(), "wallet");
  const first = await boot(file);
  expect((await boot(file)).wallet.address).toBe(first.wallet.address);

  rmSync(file);
  const later = await boot(file);
  expect(later.wallet.address).not.toBe(first.wallet.address);
  expect(later.instanceId).toBe(first.instanceId);
});

test("another instance of the app cannot derive a wallet that has a secret", async () => {
  const { wallet } = await boot(join(temporaryFolder(), "wallet"));
  expect(await deriveFromOtherInstance()).not.toBe(wallet.address);
  // Without a secret, this is enough to get the wallet.
  expect(await deriveFromOtherInstance()).toBe((await boot(null)).wallet.address);
});

test("a wallet with a secret passes the same key checks as a wallet without one", async () => {
  const { wallet, keyProof, ...identity } = await boot(join(temporaryFolder(), "wallet"));
  const checks = keyChecks(keyProof, { ...identity, wallet: wallet.address });
  expect(checks.filter(({ ok }) => !ok)).toEqual([]);
});

test("the secret's file is readable only by its owner, and the secret is never logged", async () => {
  const folder = temporaryFolder();
  const { log, lines } = recordingLog();
  const secret = await readWalletSecret(join(folder, "wallet"), log);
  expect(secret).toMatch(/^[0-9a-f]{64}$/);
  expect(statSync(join(folder, "wallet")).mode & 0o777).toBe(0o600);
  expect(readdirSync(folder)).toEqual(["wallet"]);
  expect(lines).toHaveLength(1);
  expect(JSON.stringify(lines)).not.toContain(secret);
});

test.each([
  ["no content", ""],
  ["half a secret", "0a".repeat(16)],
  ["two secrets", `${"0a".repeat(32)}\n`.repeat(2)],
  ["upper-case hex digits", `${"0A".repeat(32)}\n`],
])("a secret file with %s fails start-up and is left unchanged", async (_, content) => {
  const file = join(temporaryFolder(), "wallet");
  writeFileSync(file, content);
  await expect(boot(file)).rejects.toThrow(
    "expected 64 lower-case hex digits, in UTF-8; restore the original file",
  );
  expect(readFileSync(file, "utf8")).toBe(content);
});

test("a volume that is not mounted fails the start instead of creating another wallet", async () => {
  const folder = join(temporaryFolder(), "keys");
  await expect(boot(join(folder, "wallet"))).rejects.toThrow(/^ENOENT/);
  mkdirSync(folder);
  await boot(join(folder, "wallet"));
});

test("processes that start at the same time end up with the same wallet secret", async () => {
  const folder = temporaryFolder();
  const [racers, rounds] = [2, 50];
  const secrets = await Promise.all(
    Array.from({ length: racers }, () => race({ folder, racers, rounds, gate })),
  );
  expect(secrets[0]).toHaveLength(rounds);
  expect(new Set(secrets[0]).size).toBe(rounds);
  for (const found of secrets) expect(found).toEqual(secrets[0]);
  expect(readdirSync(folder)).toHaveLength(rounds);
});

type Race = {
  readonly folder: string;
  readonly racers: number;
  readonly rounds: number;
  readonly gate: Int32Array;
};

/** Counts the arrivals of all rounds. Nobody continues until all have arrived. */
const gate = new Int32Array(new SharedArrayBuffer(4));

/** Runs in a separate thread, so that each step of one can fall between any two steps of another. */
function race(options: Race): Promise<readonly string[]> {
  const module = new URL("../../../../node/src/tee/own/walletSecret.ts", import.meta.url).href;
  const code = `
    const { parentPort, workerData: { folder, racers, rounds, gate } } = require("node:worker_threads");
    import(${JSON.stringify(module)}).then(async ({ readWalletSecret }) => {
      const found = [];
      for (let round = 1; round <= rounds; round += 1) {
        Atomics.add(gate, 0, 1);
        while (Atomics.load(gate, 0) < round * racers);
        found.push(await readWalletSecret(folder + "/" + round, { info() {} }));
      }
      parentPort.postMessage(found);
    });`;
  return new Promise((resolve, reject) => {
    const worker = new Worker(code, { eval: true, workerData: options });
    worker.once("message", resolve);
    worker.once("error", reject);
  });
}
