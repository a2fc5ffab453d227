/** `verify` and `doctor` on two deployed clusters: one that is as safe as it can be, and one with four weaknesses. */
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import * as AbiFunction from "ox/AbiFunction";
import { expect, onTestFinished, test } from "vitest";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { get } from "../../scripts/clusterAccess/request.ts";
import { deployDevelopmentKms } from "../../scripts/contracts/kms.ts";
import { waitForReceipt } from "../../scripts/lib/viem.ts";
import { recordPlaceholderRelease } from "../../scripts/operations/deploy/rehearse.ts";
import { withSettings } from "../../scripts/operations/release/appCompose.ts";
import { computeComposeHash } from "../../scripts/operations/release/composeHash.ts";
import { renderReleaseAppCompose } from "../../scripts/operations/release/machine.ts";
import { productionImages } from "../../scripts/operations/release/osImages.ts";
import type { Facts, Warning } from "../../scripts/operations/verify/audit/facts.ts";
import { startAnvil } from "../support/anvil.ts";
import { tryCli } from "../support/commandLine.ts";
import { temporaryFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";
import { startSimulator } from "../support/simulator.ts";
import { startMachines } from "./deployment/machines.ts";

type Document = { readonly facts: Facts; readonly warnings: readonly Warning[] };

const owner = "0x70997970c51812dc3a010c7d01b50e0d17dc79c8";
const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
const [image] = productionImages;
const onImage = ["--os-image-hash", image.hash.slice(2)];
const patience = { timeout: 2 * patienceMs, interval: 200 };

/** @returns the URL of a further endpoint of the same chain */
async function forward(url: string): Promise<string> {
  const port = Number(new URL(url).port);
  const server = createServer((client) =>
    pipeline(client, connect(port, "127.0.0.1"), client, () => undefined),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function deployContract(release: string) {
  const folder = temporaryFolder();
  const dir = join(folder, "deployment");
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const pccs = await startSimulator({ instances: 0, pccs: true });
  onTestFinished(pccs.stop);
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const kms = await deployDevelopmentKms(rpc, [image.hash]);
  const record = await recordPlaceholderRelease(folder, release);
  const files = ["--dir", dir, "--record", record];
  async function deploy(...args: readonly string[]): Promise<void> {
    const signer = ["--rpc", anvil.url, "--unlocked", owner, "--yes"];
    const { code, stderr } = await tryCli(["deploy", ...files, ...signer, ...args]);
    expect(code, stderr).toBe(0);
  }
  const values = {
    RPC_URLS: [anvil.url, await forward(anvil.url), await forward(anvil.url)].join(),
    PCCS_URL: pccs.pccs ?? "",
    ANCHOR_EVERY_MS: "1000",
    BACKUP_RECIPIENTS: recipient,
  };
  const assignments = Object.entries(values).map(([name, value]) => `${name}=${value}`);
  await deploy("--release", release, "--kms", kms, "--any-device", "--no-gateway", ...assignments);
  const { contract } = JSON.parse(await readFile(join(dir, "deployment.json"), "utf8"));

  /** @returns a function that runs `verify` */
  async function startMembers(simulatorArgs: Readonly<Record<string, readonly string[]>>) {
    const machines = await startMachines(dir, contract, "--root-epoch", simulatorArgs);
    onTestFinished(() => machines.stop());
    await deploy();
    const checkHealth = (url: string) =>
      get(`${url}/health`, patienceMs).then(({ status }) => status, String);
    await expect
      .poll(() => Promise.all(machines.urls.map(checkHealth)), patience)
      .toEqual([200, 200, 200]);
    const trust = ["--root", machines.attestationRoot, "--kms", kms, "--record", record];
    return (...args: readonly string[]) =>
      tryCli(["verify", contract, "--rpc", anvil.url, "--timeout", "60", ...trust, ...args]);
  }
  return { dir, record, files, contract, values, rpc, deploy, startMembers };
}

test("a cluster with every protection has one warning, about its owner", async () => {
  const { rpc, deploy, startMembers } = await deployContract("1.0.0+core");
  const names = ["node1", "node2", "node3"];
  const verify = await startMembers(
    Object.fromEntries(names.map((name) => [name, [...onImage, "--device", name]])),
  );
  const { facts }: Document = JSON.parse((await verify("--json")).stdout);
  const devices = facts.members.flatMap(({ deviceId }) => ["--device", deviceId]);
  await deploy("--no-any-device", ...devices, "--os-image", image.hash);

  const fetchOutput = async () => (await verify()).stdout;
  await expect.poll(fetchOutput, patience).toMatch(/^ {2}anchor +entry \d+ of the log, .* ago$/m);
  const { code, stdout } = await verify();
  expect(code).toBe(0);
  expect(stdout.match(/^warning: .*/gm)).toEqual([expect.stringContaining(`owner: ${owner}`)]);
  expect(stdout).toMatch(/^ {2}release +1\.0\.0\+core on node1, node2, node3 /m);
  expect(stdout).toMatch(/^ {2}OS image +dstack-0\.6\.5 on .*; pinned by the contract$/m);
  expect(stdout).toMatch(/^ {2}KMS root +0x\w{40}, the current root of the KMS /m);
  expect(stdout).toMatch(/^ {2}permissions +always on$/m);
  expect(stdout).toContain(`can be opened with the key of ${recipient}`);

  // This code returns two days for any call.
  await rpc.call("anvil_setCode", [owner, "0x6202a3005f5260205ff3"]);
  const strict = await verify("--strict");
  expect(strict.stdout).toContain(`${owner}, a timelock that reports a delay of 2 days`);
  expect(strict).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/\nNo warnings\.\n.*\nVerified: all 3 members pass\.\n$/s),
  });
}, 600_000);

test("verify and doctor report no permissions, another OS image, root scripts and a foreign KMS root", async () => {
  const { dir, record, files, contract, values, rpc, deploy, startMembers } =
    await deployContract("1.0.0");
  const ownHash = computeComposeHash(await readFile(join(dir, "app-compose.json")));
  const withoutPassword = await renderReleaseAppCompose(
    { record, release: "1.0.0", gateway: false },
    { ...values, CONTRACT_ADDRESS: contract, ROOT_PASSWORD: "off" },
    undefined,
  );
  const file = withSettings(withoutPassword, {
    init_script: "echo Zürich",
    pre_launch_script: "id",
  });
  await deploy("--compose-hash", computeComposeHash(Buffer.from(file)));
  await writeFile(join(dir, "app-compose.json"), file);
  const verify = await startMembers({ node1: onImage, node2: onImage });
  const foreignRoot = `0x${"f0".repeat(20)}` as const;
  const data = AbiFunction.encodeData(membershipAbi, "addKmsRoot", [foreignRoot]);
  const hash = await rpc.call("eth_sendTransaction", [{ from: owner, to: contract, data }]);
  await waitForReceipt(rpc, hash as `0x${string}`, patienceMs);

  const lenient = await verify("--json");
  expect(lenient.code).toBe(0);
  const { warnings }: Document = JSON.parse(lenient.stdout);
  expect(warnings.map(({ found }) => found)).toEqual(
    expect.arrayContaining(
      [
        "there is no ROOT_PASSWORD, and permissions are off",
        "the contract pins no image",
        "the image of node3 (0x",
        "differs from 1.0.0 in init_script, pre_launch_script, so",
        `no member runs 0x${ownHash}`,
        `${foreignRoot}, which is not a root of the KMS and which no member uses`,
      ].map((text) => expect.stringContaining(text)),
    ),
  );

  const strict = await verify("--strict");
  expect(strict.code).toBe(1);
  expect(strict.stdout).toContain(
    `\nNOT verified: all 3 members pass, but --strict refuses ${warnings.length} warnings.\n`,
  );

  const doctor = await tryCli(["doctor", ...files, "--timeout", "60"]);
  for (const { found, remedy } of warnings) expect(doctor.stdout).toContain(`${found}; ${remedy}`);
  expect(doctor.stdout).not.toMatch(/^ok +compose hash/m);
}, 600_000);
