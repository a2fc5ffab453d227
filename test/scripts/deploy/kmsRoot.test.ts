/** What `deploy` and `rotate-app-key` sign must not rest on the word of one RPC endpoint. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import {
  deployDevelopmentKms,
  developmentCaKey,
  developmentRootKey,
} from "../../../scripts/contracts/kms.ts";
import { findQuorumProblem } from "../../../scripts/deploy/checks/endpointQuorum.ts";
import { defaultOsImages } from "../../../scripts/deploy/chooseDeployment.ts";
import { chooseKmsPin } from "../../../scripts/deploy/cvms/kmsPin.ts";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import {
  type Address,
  type Deployment,
  readDeployment,
} from "../../../scripts/deploymentState/deployment.ts";
import { rootKeyToAddress } from "../../../scripts/deploymentState/kms.ts";
import { createRetryingEndpoint } from "../../../scripts/lib/patientEndpoint.ts";
import { listManualHashes } from "../../../scripts/release/phalaFile.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { sharedFolder, temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { runCommand } from "../run.ts";

const [rootKey, foreignKey] = [developmentRootKey(0), developmentRootKey(7)];
const [root, foreignRoot] = [rootKeyToAddress(rootKey), rootKeyToAddress(foreignKey)];
const closed = "http://127.0.0.1:1";
const releases = sharedFolder();
let anvil: Anvil;
let kms: string;
let owner: string;
let record: string;

beforeAll(async () => {
  anvil = await startAnvil();
  kms = await deployDevelopmentKms(createRetryingEndpoint(anvil.url, patienceMs), defaultOsImages);
  [owner = ""] = await anvil.rpc<readonly string[]>("eth_accounts");
  record = await recordPlaceholderRelease(releases, "1.0.0");
});
afterAll(() => anvil?.stop());

/** An endpoint of the same chain, whose responses pass through `change`. */
async function startProxy(change = (response: string) => response) {
  const paths: string[] = [];
  const server = createServer(async (request, response) => {
    paths.push(request.url ?? "");
    const headers = { "content-type": "application/json" };
    const honest = await fetch(anvil.url, { method: "POST", headers, body: await text(request) });
    response.end(change(await honest.text()));
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, paths };
}

const replaceRoot = (response: string) => response.replace(rootKey.slice(2), foreignKey.slice(2));

function deploy(dir: string, rpc: string, ...args: readonly string[]) {
  return runCommand([
    ...["deploy", "--yes", "--dir", dir, "--record", record, "--rpc", rpc, "--kms", kms],
    ...["--release", "1.0.0", "--no-gateway", "--any-device", "--members", "1", ...args],
  ]);
}

const plan = (rpc: string, ...args: readonly string[]) =>
  deploy(temporaryFolder(), rpc, "--dry-run", "--owner", owner, ...args);

test("a root that only --rpc reports reaches neither a new nor an existing contract", async () => {
  const [dir, liar] = [temporaryFolder(), await startProxy(replaceRoot)];
  const send = (rpc: string) => deploy(dir, rpc, "--unlocked", owner, `RPC_URLS=${anvil.url}`);
  const expectRefusal = async () => {
    const block = await anvil.rpc("eth_blockNumber");
    const { code, complaint } = await send(liar.url);
    expect(complaint).toContain(`${foreignRoot}, but ${new URL(anvil.url).host} reports ${root}`);
    expect([code, await anvil.rpc("eth_blockNumber")]).toEqual([1, block]);
  };
  await expectRefusal();
  expect(await send(anvil.url)).toMatchObject({ code: 0 });
  await expectRefusal();
});

test("an endpoint cannot have the contract's address derived from another root", async () => {
  let hasLied = false;
  const liar = await startProxy((response) => {
    const changed = hasLied ? response : replaceRoot(response);
    hasLied ||= changed !== response;
    return changed;
  });
  const { code, complaint } = await plan(liar.url, `RPC_URLS=${anvil.url}`, "--kms-root", root);
  expect([code, complaint]).toEqual([1, expect.stringContaining("has just reported another one")]);
});

test("a new root needs a second host, or --kms-root", async () => {
  const alone = await plan(anvil.url, `RPC_URLS=${closed}`);
  expect(alone.complaint).toMatch(/needs 2 different hosts .* has 1 \(.*ECONNREFUSED.* --kms-root/);
  expect(alone.code).toBe(1);
  const second = await startProxy();
  expect(await plan(anvil.url, `RPC_URLS=${closed},${second.url}`)).toMatchObject({ code: 0 });
  expect(await plan(anvil.url, `RPC_URLS=${closed}`, "--kms-root", root)).toMatchObject({
    code: 0,
  });
  expect(await plan(anvil.url, `RPC_URLS=${second.url}`, "--kms-root", foreignRoot)).toMatchObject({
    code: 1,
    complaint: expect.stringContaining(`${root}, but --kms-root is ${foreignRoot}`),
  });
});

test("one endpoint with another root outweighs a majority", async () => {
  const [honest, liar] = [await startProxy(), await startProxy(replaceRoot)];
  expect(await plan(anvil.url, `RPC_URLS=${honest.url},${liar.url}`)).toMatchObject({ code: 1 });
});

test("API keys come from the environment, or else from a member's file", async () => {
  const [dir, { url, paths }] = [temporaryFolder(), await startProxy()];
  const run = () => deploy(dir, anvil.url, "--dry-run", "--owner", owner, `RPC_URLS=${url}/{key}`);
  expect((await run()).complaint).toContain("needs RPC_KEYS");
  await writeFile(join(dir, "node1.env"), "RPC_KEYS=saved\n");
  expect(await run()).toMatchObject({ code: 0 });
  vi.stubEnv("RPC_KEYS", "exported");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await run()).toMatchObject({ code: 0 });
  expect([...new Set(paths)]).toEqual(["/saved", "/exported"]);
});

test.each([
  ["http://127.0.0.1:2", "https://rpc.example", false, true],
  ["http://127.0.0.1:2", "http://127.0.0.1:2", false, true],
  ["http://127.0.0.1:2", "https://rpc.test/{key}", true, true],
  ["http://127.0.0.1:2", "https://rpc.test/{key}", false, false],
  ["https://rpc.test", "https://rpc.test", false, false],
  ["https://rpc.test", "https://rpc.example", false, false],
])(
  "--rpc %s with RPC_URLS=%s, unlocked: %s, is enough: %s",
  async (rpcUrl, RPC_URLS, isUnlocked, isEnough) => {
    const deployment = { chainId: 1, values: { RPC_URLS }, members: {} };
    const endpoints = { rpcUrl, dir: "", deployment, isUnlocked };
    expect((await findQuorumProblem(endpoints, "a", async () => "a")) === null).toBe(isEnough);
  },
);

test("rotate-app-key does not go back to an epoch that only --rpc reports", async () => {
  const dir = temporaryFolder();
  await deploy(dir, anvil.url, "--unlocked", owner, `RPC_URLS=${anvil.url}`);
  const contract = (await readDeployment(dir))?.contract ?? "";
  const rotate = (rpc: string, ...args: readonly string[]) =>
    runCommand([
      ...["rotate-app-key", "--dir", dir, "--contract", contract, "--rpc", rpc],
      ...["--unlocked", owner, "--yes", ...args],
    ]);
  for (const step of ["start", "finish"])
    expect(await rotate(anvil.url, step)).toMatchObject({ code: 0 });
  const toEpochs = (epoch: string) => `"0x${epoch.padStart(64, "0").repeat(2)}"`;
  const liar = await startProxy((response) => response.replace(toEpochs("1"), toEpochs("0")));
  expect(await rotate(liar.url, "start")).toMatchObject({
    code: 1,
    output: expect.stringMatching(/app epochs 0 to 0, but \S+ reports 1 to 1/),
  });
  expect(await rotate(liar.url, "start", "--epoch", "1")).toMatchObject({ code: 1 });
  expect(await rotate(anvil.url, "start", "--epoch", "1")).toMatchObject({ code: 0 });
});

const [caKey, foreignCaKey] = [developmentCaKey(0).slice(2), developmentCaKey(7).slice(2)];

test("a CA key is pinned only if the endpoints confirm it, and never for CVMs that lack one", async () => {
  const dir = temporaryFolder();
  await deploy(dir, anvil.url, "--unlocked", owner, `RPC_URLS=${anvil.url}`);
  const deployment = (await readDeployment(dir)) as Deployment & { contract: Address };
  const choose = (rpc: string, cvm: string | null) =>
    chooseKmsPin(
      createRetryingEndpoint(rpc, patienceMs),
      { phala: true, rpc, dir, record },
      { deployment, previous: deployment, placed: { node1: { machine: "a", cvm } } },
    );
  const liar = await startProxy((response) => response.replace(caKey, foreignCaKey));
  await expect(choose(liar.url, null)).rejects.toThrow(`reports ${caKey}`);
  expect(await choose(anvil.url, null)).toEqual({ kmsCaKey: caKey, retiredHashes: [] });
  expect(await choose(anvil.url, "id")).toBeUndefined();
});

test("--compose-hash recognises Phala Cloud's file only with the chain's CA key", async () => {
  const dir = temporaryFolder();
  const args = ["--unlocked", owner, `RPC_URLS=${anvil.url}`, "--gateway", "dstack.example"];
  await deploy(dir, anvil.url, ...args);
  const file = readFileSync(join(dir, "app-compose.json"), "utf8");
  const [own = "", foreign = ""] = [caKey, foreignCaKey].map(
    (key) => listManualHashes(file, key)[0],
  );
  const hashes = ["--compose-hash", own, "--compose-hash", foreign];
  const { complaint } = await deploy(dir, anvil.url, ...args, "--dry-run", ...hashes);
  expect(complaint).toContain(`${foreign} may run anything`);
  expect(complaint).not.toContain(own);
});
