/** A cluster on dstack with data, secrets and coins, for the tests that rotate its keys. */
import { readFile, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { afterAll, beforeAll, expect, vi } from "vitest";
import { hashPassword } from "../../../node/src/http/etcd/passwords.ts";
import { derivePublicKey } from "../../../node/src/sealed/hpke.ts";
import { sealEnv } from "../../../node/src/services/sealedEnv.ts";
import { get, post } from "../../../scripts/clusterAccess/request.ts";
import {
  anyKey,
  connectTls,
  hashKey,
  readPeerCertificate,
} from "../../../scripts/clusterAccess/tls.ts";
import { writeSecrets } from "../../../scripts/connect/secrets.ts";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { withoutWarnings } from "../../support/commandLine.ts";
import { sharedFolder } from "../../support/folders.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { deployKms, type Kms } from "../../support/kms.ts";
import { patienceMs } from "../../support/patience.ts";
import { type Simulator, startSimulator } from "../../support/simulator.ts";
import { type Machines, startMachines } from "./machines.ts";

export const patience = { timeout: 60_000, interval: 100 };
export const names = ["node1", "node2", "node3"];
export const variables = { API_KEY: "sealed before the rotation" };
let folder: string;
let deployment: string;
const payee = `0x${"7a".repeat(20)}`;
let anvil: Anvil;
let kms: Kms;
let pccs: Simulator;
let machines: Machines;
let contract: string;
let operator: string;
/** The values before the rotation. */
let before: { readonly secret: string; readonly password: string; readonly wallet: string };

export const run = (...args: readonly string[]) => tryInProcess(args, { ETH_RPC_URL: anvil.url });

function tryDeploy(...args: readonly string[]) {
  const paths = ["--dir", deployment, "--record", join(folder, "releases.json")];
  return run("deploy", "--yes", "--unlocked", operator, ...paths, ...args);
}

export async function deploy(...args: readonly string[]): Promise<string> {
  const result = await tryDeploy(...args);
  expect(withoutWarnings(result)).toMatchObject({ code: 0, stderr: "" });
  return result.stdout;
}

async function read(url: string | undefined, path: string) {
  return JSON.parse((await get(`${url}${path}`, patienceMs)).text);
}

export const readAll = (path: string) => Promise.all(machines.urls.map((url) => read(url, path)));
export const expectAtAll = (path: string, expected: object) =>
  expect.poll(() => readAll(path), patience).toMatchObject(names.map(() => expected));
export const waitUntilAllServe = () => expectAtAll("/health", { health: "true" });

async function send(path: string, body: object = {}): Promise<void> {
  const response = await post(`${machines.urls[0]}${path}`, body, patienceMs);
  expect(response.status, response.text).toBeLessThan(300);
}

/** The password that `connect --secret` writes in that member's CVM. */
export async function readPassword(name: string): Promise<string> {
  const node = new URL(machines.urls[names.indexOf(name)] ?? "");
  await writeSecrets(node, { agent: machines.agent(name), secrets: ["db"], secretsDir: folder });
  return await readFile(join(folder, "db"), "utf8");
}

async function lookUpWallet(previous: string | null): Promise<string> {
  await send("/keeper/wallet");
  const readWallet = async () => (await read(machines.urls[0], "/keeper")).wallet;
  await expect.poll(readWallet, patience).not.toBe(previous);
  return await readWallet();
}

async function pay(count: number): Promise<void> {
  await send("/keeper/pay", { to: payee, value: "1000" });
  await expectAtAll("/keeper", { paid: count });
  expect(BigInt(await anvil.rpc("eth_getBalance", [payee, "latest"]))).toBe(BigInt(count * 1000));
}

export async function replace(name: string): Promise<string> {
  await machines.replace(name, 1);
  const { instanceId } = (await read(machines.urls[names.indexOf(name)], "/status")).node;
  const output = await deploy("--member", `${name}=${instanceId}`);
  await waitUntilAllServe();
  return output;
}

/** Starts the cluster before the file's tests, and stops it afterwards. */
export function useRotatedCluster(epochOption: "--root-epoch" | "--app-epoch"): void {
  folder = sharedFolder();
  deployment = join(folder, "deployment");
  beforeAll(async () => {
    anvil = await startAnvil();
    [kms, pccs, [, operator = ""]] = await Promise.all([
      deployKms(anvil),
      startSimulator({ instances: 0, pccs: true }),
      anvil.rpc<readonly string[]>("eth_accounts"),
      recordPlaceholderRelease(folder, "1.0.0"),
    ]);
    const identity = await generateIdentity();
    await writeFile(join(folder, "key"), identity);
    const output = await deploy(
      ...["--release", "1.0.0", "--kms", kms.address, "--any-device", "--no-gateway"],
      ...["--os-image", kms.osImageHash],
      ...[
        `RPC_URLS=${anvil.url}`,
        `PCCS_URL=${pccs.pccs}`,
        `BACKUP_RECIPIENTS=${await identityToRecipient(identity)}`,
        `ROOT_PASSWORD=${await hashPassword("sesame")}`,
        "SNAPSHOT_EVERY=100",
        "CHAIN_POLL_MS=500",
        "CHECKPOINT_MS=500",
      ],
      `SERVICES=${resolve("test/support/services/keeper.ts")}`,
    );
    contract = /app id, is (0x[0-9a-f]{40})/.exec(output)?.[1] ?? "";
    machines = await startMachines(deployment, contract, epochOption);
    await deploy();
  });

  afterAll(async () => {
    await machines?.stop();
    await pccs?.stop();
    await anvil?.stop();
  });
}

export const state = () => ({ anvil, kms, machines, contract, operator, before });

/** Gives the cluster data, secrets and coins before the rotation. */
export async function fillCluster(): Promise<void> {
  await waitUntilAllServe();
  const { secret } = await read(machines.urls[0], "/keeper/secrets/env");
  const publicKey = bytesToHex(await derivePublicKey(hexToBytes(secret)));
  const { id: chainId } = (await read(machines.urls[0], "/status")).chain;
  const owner = { chainId, contract, service: "jobs", owner: "keeper" } as const;
  const sealed = await sealEnv(variables, publicKey, owner);
  // So many writes that each member has a sealed snapshot, and that new members need one.
  for (let round = 0; round < 25; round += 1)
    await Promise.all(Array.from({ length: 10 }, () => send("/keeper/sealed", { sealed })));
  before = { secret, password: await readPassword("node1"), wallet: await lookUpWallet(null) };
  await anvil.rpc("anvil_setBalance", [before.wallet, "0xde0b6b3a7640000"]);
  await pay(1);
  await backUp("before");
}

/** Checks that the cluster has new secrets and a new wallet, and has kept its data and its coins. */
export async function expectNewSecrets(): Promise<void> {
  await expectAtAll("/keeper/secrets/env", { former: [before.secret] });
  const secrets = (await readAll("/keeper/secrets/env")).map(({ secret }) => secret);
  expect(new Set(secrets).size).toBe(1);
  expect(secrets).not.toContain(before.secret);
  expect(await readAll("/keeper/env")).toEqual([variables, variables, variables]);
  expect(await readPassword("node3")).toBe(before.password);

  const wallet = await lookUpWallet(before.wallet);
  await pay(2);
  const balance = BigInt(await anvil.rpc("eth_getBalance", [wallet, "latest"]));
  expect(balance).toBeGreaterThan(990_000_000_000_000_000n);
}

async function findAccess(): Promise<readonly string[]> {
  const [url = ""] = machines.urls;
  const socket = await connectTls(new URL(url), { pin: anyKey });
  const key = hashKey(readPeerCertificate(socket) ?? expect.fail());
  socket.destroy();
  return ["--url", url, "--pin", `sha256//${key.toString("base64")}`];
}

async function backUp(name: string): Promise<void> {
  const result = await tryInProcess(
    ["backup", join(folder, name), "--user", "root", ...(await findAccess())],
    { ETCDCTL_PASSWORD: "sesame" },
  );
  expect(result.code, result.stderr).toBe(0);
}

/** Loses all machines. Only a backup from after the rotation brings the cluster back, without its former secrets. */
export async function expectRecovery(): Promise<void> {
  const { secret } = await read(machines.urls[0], "/keeper/secrets/env");
  await backUp("after");
  const toFile = (name: string) => [join(folder, name), "-i", join(folder, "key")];
  expect((await tryDeploy("--recover", ...toFile("before"))).stderr).toContain("was rotated");
  await waitUntilAllServe();

  await Promise.all(names.map((name) => machines.replace(name, 1)));
  await deploy("--recover", ...toFile("after"));
  const members = (await readAll("/status")).map(
    ({ node }, at) => `--member=node${at + 4}=${node.wallet}`,
  );
  await deploy("--recover", ...toFile("after"), ...members);
  await expectAtAll("/health", { condition: "restoring" });
  const trust = ["--rpc", anvil.url, "--root", machines.attestationRoot];
  const [, url = "", pin = ""] = await vi.waitFor(async () => {
    const { stdout } = await run("verify", contract, ...trust);
    return /restore .* --url '(\S+)' --pin '(\S+)'/.exec(stdout) ?? expect.fail(stdout);
  }, patience);
  const restored = await run("restore", ...toFile("after"), "--url", url, "--pin", pin);
  expect(restored.code, restored.stderr).toBe(0);
  await expectAtAll("/keeper/secrets/env", { secret, former: [] });
  await pay(3);
}
