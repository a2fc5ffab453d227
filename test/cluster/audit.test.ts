/** `verify`, `doctor` and `connect --strict` on deployed clusters, which are as safe as they can be, or have weaknesses. */
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import * as AbiFunction from "ox/AbiFunction";
import { expect, onTestFinished, test, vi } from "vitest";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { get } from "../../scripts/clusterAccess/request.ts";
import { parseConnectOptions } from "../../scripts/connect/cli.ts";
import { verifyMembers } from "../../scripts/connect/verified.ts";
import { deployDevelopmentKms } from "../../scripts/contracts/kms.ts";
import { recordPlaceholderRelease } from "../../scripts/deploy/rehearse.ts";
import { waitForReceipt } from "../../scripts/lib/viem.ts";
import { passingFailures, withinPlan } from "../../scripts/local/network/providers.ts";
import { osImageHash as otherImage } from "../../scripts/local/rehearsal/kms.ts";
import { withSettings } from "../../scripts/release/appCompose.ts";
import { computeComposeHash } from "../../scripts/release/composeHash.ts";
import { renderReleaseAppCompose } from "../../scripts/release/machine.ts";
import { productionImages, weakImageHashes } from "../../scripts/release/osImages.ts";
import type { Facts, Warning } from "../../scripts/verify/audit/facts.ts";
import { startAnvil } from "../support/anvil.ts";
import { tryCli } from "../support/commandLine.ts";
import { startConnect } from "../support/connect.ts";
import { expectExit } from "../support/expectExit.ts";
import { temporaryFolder } from "../support/folders.ts";
import { startFreeProvider } from "../support/freeProvider.ts";
import { tryInProcess } from "../support/inProcess.ts";
import { patienceMs } from "../support/patience.ts";
import { freePort } from "../support/processes.ts";
import { startRpcProxy, type Tamper } from "../support/rpcProxy.ts";
import { startSimulator } from "../support/simulator.ts";
import { startMachines } from "./deployment/machines.ts";

type Document = { readonly facts: Facts; readonly warnings: readonly Warning[] };

const owner = "0x70997970c51812dc3a010c7d01b50e0d17dc79c8";
const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
const [image] = productionImages;
const onImage = ["--os-image-hash", image.hash.slice(2)];
/** This code returns two days for any call. */
const timelockCode = "0x6202a3005f5260205ff3";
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

async function deployContract(release: string, furtherValues = {}) {
  const folder = temporaryFolder();
  const dir = join(folder, "deployment");
  const anvil = await startAnvil();
  onTestFinished(() => anvil.stop());
  const pccs = await startSimulator({ instances: 0, pccs: true });
  onTestFinished(pccs.stop);
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const kms = await deployDevelopmentKms(rpc, [image.hash, otherImage]);
  const record = await recordPlaceholderRelease(folder, release);
  const files = ["--dir", dir, "--record", record];
  async function deploy(...args: readonly string[]): Promise<void> {
    const signer = ["--rpc", anvil.url, "--unlocked", owner, "--yes"];
    const { code, stderr } = await tryInProcess(["deploy", ...files, ...signer, ...args]);
    expect(code, stderr).toBe(0);
  }
  const values = {
    RPC_URLS: [anvil.url, await forward(anvil.url), await forward(anvil.url)].join(),
    PCCS_URL: pccs.pccs ?? "",
    ANCHOR_EVERY_MS: "1000",
    CHECKPOINT_MS: "300",
    BACKUP_RECIPIENTS: recipient,
    ...furtherValues,
  };
  const assignments = Object.entries(values).map(([name, value]) => `${name}=${value}`);
  await deploy("--release", release, "--kms", kms, "--any-device", "--no-gateway", ...assignments);
  const { contract } = JSON.parse(await readFile(join(dir, "deployment.json"), "utf8"));

  /** @returns a function that runs `verify`, with the machines as its property */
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
    const verify = (...args: readonly string[]) =>
      tryInProcess(["verify", contract, "--rpc", anvil.url, "--timeout", "60", ...trust, ...args]);
    return Object.assign(verify, { machines });
  }
  return {
    dir,
    record,
    files,
    contract,
    values,
    kms,
    rpcUrl: anvil.url,
    rpc,
    deploy,
    startMembers,
  };
}

test("a cluster with every protection has one warning, about its owner", async () => {
  const { rpc, rpcUrl, contract, deploy, startMembers } = await deployContract("1.0.0+core");
  const names = ["node1", "node2", "node3"];
  const verify = await startMembers(
    Object.fromEntries(names.map((name) => [name, [...onImage, "--device", name]])),
  );
  const { facts }: Document = JSON.parse(expectExit(await verify("--json"), 0).stdout);
  const devices = facts.members.flatMap(({ deviceId }) => ["--device", deviceId]);
  await deploy("--no-any-device", ...devices);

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

  await rpc.call("anvil_setCode", [owner, timelockCode]);
  const strict = await verify("--strict");
  expect(strict.stdout).toContain(`${owner}, a timelock that reports a delay of 2 days`);
  expect(strict).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/\nNo warnings\.\n.*\nVerified: all 3 members pass\.\n$/s),
  });

  const free = await startFreeProvider(rpcUrl);
  const watch = (...args: string[]) =>
    verify("--rpc", free.url, "--strict", "--min-delay", "1s", ...args);
  expect(await watch()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("a delay, but its code is unknown"),
  });
  await rpc.call("anvil_setCode", [owner, "0x"]);
  await deploy("--timelock", owner, "--timelock-delay", "1s");
  await rpc.call("evm_increaseTime", [1]);
  await rpc.call("evm_mine", []);
  await deploy();
  await tryInProcess([
    "guardian",
    owner,
    "--contract",
    contract,
    "--rpc",
    rpcUrl,
    "--unlocked",
    owner,
    "--yes",
  ]);
  const alarm = await watch();
  const [, id = ""] =
    /\nNOT verified: all 3 members pass\. .*--acknowledge (\w+)/.exec(alarm.stdout) ?? [];
  expect(alarm).toMatchObject({ code: 1, stdout: expect.stringContaining(`cancel(${id})`) });
  expect(await watch("--acknowledge", id)).toMatchObject({ code: 0 });

  // refusedCalls.test.ts fails each call in turn, but has no members.
  const seen = new Set<string>();
  free.tamper((call, respond) =>
    seen.size < seen.add(JSON.stringify(call)).size
      ? passingFailures["a bad gateway"]()
      : respond(),
  );
  expectExit(await watch("--acknowledge", id), 0);
}, 600_000);

test("verify and doctor report no permissions, another OS image, root scripts and a foreign KMS root", async () => {
  const { dir, record, files, contract, values, rpc, rpcUrl, deploy, startMembers } =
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
  await deploy("--compose-hash", computeComposeHash(Buffer.from(file)), "--os-image", otherImage);
  await writeFile(join(dir, "app-compose.json"), file);
  const verify = await startMembers({ node1: onImage, node2: onImage });
  const foreignRoot = `0x${"f0".repeat(20)}` as const;
  const data = AbiFunction.encodeData(membershipAbi, "addKmsRoot", [foreignRoot]);
  const hash = await rpc.call("eth_sendTransaction", [{ from: owner, to: contract, data }]);
  await waitForReceipt(rpc, hash as `0x${string}`, patienceMs);

  const lenient = await verify("--json");
  expect(lenient.code).toBe(1);
  const { warnings }: Document = JSON.parse(lenient.stdout);
  expect(warnings.map(({ found }) => found)).toEqual(
    expect.arrayContaining(
      [
        "there is no ROOT_PASSWORD, and permissions are off",
        "the image of node3 (0x",
        "differs from 1.0.0 in init_script, pre_launch_script, so",
        `no member runs 0x${ownHash}`,
        `${foreignRoot}, which is not a root of the KMS and which no member uses`,
      ].map((text) => expect.stringContaining(text)),
    ),
  );

  await fetch(`${values.PCCS_URL}/faults`, { method: "POST", body: '["early-out-of-date"]' });
  const doctor = await tryInProcess(["doctor", ...files, "--timeout", "60"]);
  expect(doctor.stdout).toMatch(/^warning +node3: Intel's updates +its machine falls below /m);
  // `doctor` trusts the images that the owner has chosen.
  for (const { found, remedy } of warnings.filter(({ topic }) => topic !== "OS image"))
    expect(doctor.stdout).toContain(`${found}; ${remedy}`);
  expect(doctor.stdout).not.toMatch(/^ok +compose hash/m);

  const root = ["--root", verify.machines.attestationRoot];
  const connectArgs = [contract, "--rpc", rpcUrl, ...root, "--port", `${await freePort()}`];
  expectExit(await tryCli(["connect", ...connectArgs]), 1, "there is no ROOT_PASSWORD");
  const allow = AbiFunction.encodeData(membershipAbi, "addOsImageHash", [
    weakImageHashes[0] ?? "0x",
  ]);
  const sent = await rpc.call("eth_sendTransaction", [{ from: owner, to: contract, data: allow }]);
  await waitForReceipt(rpc, sent as `0x${string}`, patienceMs);
  expectExit(
    await tryCli(["logs", "node1", "--dir", dir, ...root], { ETCDCTL_PASSWORD: "secret" }),
    1,
    "the password was not sent",
  );
}, 600_000);

test("connect --strict serves only while the cluster has no weakness, and an outage is none", async () => {
  const { contract, record, kms, rpc, rpcUrl, deploy, startMembers } = await deployContract(
    "1.0.0+core",
    {
      PRIVATE_BACKUP_RECIPIENTS: recipient,
      CHAIN_POLL_MS: "500",
    },
  );
  const names = ["node1", "node2", "node3"];
  const verify = await startMembers(
    Object.fromEntries(names.map((name) => [name, [...onImage, "--device", name]])),
  );
  const { facts }: Document = JSON.parse(expectExit(await verify("--json"), 0).stdout);
  const devices = facts.members.flatMap(({ deviceId }) => ["--device", deviceId]);
  await deploy("--no-any-device", ...devices);
  // No search for events reaches the contract's creation, and the first provider never responds.
  await rpc.call("anvil_mine", ["0x240"]);
  const providers = await Promise.all(names.map(() => startRpcProxy(rpcUrl)));
  const limited = withinPlan({ callsPerSecond: 1_000, logBlocksMax: 10 }, async () => 0);
  const hang = async () => null;
  for (const [index, provider] of providers.entries()) {
    onTestFinished(provider.stop);
    provider.tamper(index === 0 ? hang : (limited as Tamper));
  }
  const [composeHash = "", nextHash] = [facts.members[0]?.composeHash, `0x${"c2".repeat(32)}`];
  const strict = [
    ...[contract, "--strict", "--root", verify.machines.attestationRoot, "--kms", kms],
    ...providers.flatMap(({ url }) => ["--rpc", url]),
  ];
  const standby = ["--standby", recipient];

  const refused = await tryCli(["connect", ...strict, "--port", `${await freePort()}`]);
  expect(refused.code).toBe(1);
  for (const reason of [
    "--strict refuses",
    `owner: ${owner}`,
    "with --standby",
    "with --compose-hash",
  ])
    expect(refused.stderr).toContain(reason);

  const agent = ["--attest", "--agent", verify.machines.agent("node1")];
  const sidecar = await startConnect([...strict, ...standby, "--record", record, ...agent], {
    ready: /owner: 0x/,
  });
  await expect(get(`${sidecar.url}/readyz`, patienceMs)).rejects.toThrow("ECONNREFUSED");
  await rpc.call("anvil_setCode", [owner, timelockCode]);
  await expect.poll(sidecar.output, patience).toContain("to allow the workload");
  expect(sidecar.output()).not.toContain("limit the search for events");
  await sidecar.stop();
  expect((await verify("--strict", ...standby)).code).toBe(0);

  const pins = ["--compose-hash", composeHash, "--compose-hash", nextHash];
  const { reverify } = await verifyMembers(parseConnectOptions([...strict, ...standby, ...pins]));
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => now() + skippedMs);
  onTestFinished(() => void vi.restoreAllMocks());
  /** Verifies as if five minutes had passed. */
  async function countTrusted(): Promise<number> {
    skippedMs += 300_000;
    return (await reverify([])).members.length;
  }
  async function send(
    name: `${"add" | "remove"}${"Compose" | "OsImage"}Hash`,
    hash: string,
  ): Promise<void> {
    const data = AbiFunction.encodeData(membershipAbi, name, [hash as `0x${string}`]);
    const sent = await rpc.call("eth_sendTransaction", [{ from: owner, to: contract, data }]);
    await waitForReceipt(rpc, sent as `0x${string}`, patienceMs);
  }

  const foreignHash = `0x${"c3".repeat(32)}`;
  await send("addComposeHash", nextHash);
  await send("addComposeHash", foreignHash);
  await expect.poll(countTrusted, patience).toBe(0);
  await send("removeComposeHash", foreignHash);
  await expect.poll(countTrusted, patience).toBe(3);

  const lenient = await verifyMembers(
    parseConnectOptions(strict.filter((arg) => !["--strict", "--kms", kms].includes(arg))),
  );
  async function countLenientlyTrusted(): Promise<number> {
    skippedMs += 300_000;
    return (await lenient.reverify([])).members.length;
  }
  const [weakImage = "0x"] = weakImageHashes;
  await send("addOsImageHash", weakImage);
  await expect.poll(countLenientlyTrusted, patience).toBe(0);
  await send("removeOsImageHash", weakImage);
  await expect.poll(countLenientlyTrusted, patience).toBe(3);

  // A repeated verification and its audit each read the contract's views in one call.
  const methods: string[] = [];
  providers[2]?.tamper((call, forward) => {
    methods.push(call.method);
    return forward();
  });
  async function countViewCalls(): Promise<number> {
    methods.length = 0;
    await countTrusted();
    return methods.filter((method) => method === "eth_call").length;
  }
  await expect.poll(countViewCalls, patience).toBe(2);

  await verify.machines.kill("node3");
  await expect.poll(countTrusted, patience).toBe(2);
  providers[1]?.tamper(hang);
  expect(await countTrusted()).toBe(2);
}, 600_000);
