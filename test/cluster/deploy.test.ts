/**
 * From a release to three members on dstack, command by command, as in docs/deploy/by-hand.md. The chain, the contracts, the
 * nodes and all commands are real. A simulator replaces the machines, and our own contract replaces dstack's KMS.
 */

import { appendFile, cp, mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { get } from "../../scripts/clusterAccess/request.ts";
import { recordPlaceholderRelease } from "../../scripts/deploy/rehearse.ts";
import { computeComposeHash } from "../../scripts/release/composeHash.ts";
import { type Anvil, startAnvil } from "../support/anvil.ts";
import { withoutWarnings } from "../support/commandLine.ts";
import { tryInProcess } from "../support/inProcess.ts";
import { deployKms, type Kms } from "../support/kms.ts";
import { patienceMs } from "../support/patience.ts";
import { type Simulator, startSimulator } from "../support/simulator.ts";
import { type Machines, startMachines } from "./deployment/machines.ts";
import { importKeystore, type Keystore } from "./deployment/operator.ts";

const patience = { timeout: 60_000, interval: 100 };
let folder: string;
let deployment: string;
let anvil: Anvil;
let kms: Kms;
let operator: Keystore;
/** Serves collateral for the machines' quotes. */
let pccs: Simulator;
let machines: Machines | undefined;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "deploy-"));
  deployment = join(folder, "deployment");
  anvil = await startAnvil();
  [kms, operator, pccs] = await Promise.all([
    deployKms(anvil),
    importKeystore(folder),
    startSimulator({ instances: 0, pccs: true }),
    recordPlaceholderRelease(folder, "1.0.0"),
  ]);
});

afterAll(async () => {
  await machines?.stop();
  await pccs?.stop();
  await anvil?.stop();
  await rm(folder, { recursive: true, force: true });
});

const pathArgs = () => ["--dir", deployment, "--record", join(folder, "releases.json")];
const deployWithWarnings = (...args: readonly string[]) =>
  run("deploy", "--yes", ...pathArgs(), ...operator.options, ...args);
const deploy = (...args: readonly string[]) => deployWithWarnings(...args).then(withoutWarnings);

async function waitUntilAllServe(among: Machines | undefined): Promise<void> {
  const serves = async (url: string) => (await get(`${url}/health`, patienceMs)).status === 200;
  const all = () => Promise.all((among?.urls ?? []).map((url) => serves(url).catch(() => false)));
  await expect.poll(all, patience).toEqual([true, true, true]);
}

type Status = {
  readonly node: { readonly instanceId: string; readonly wallet: string };
  readonly waitingFor?: string;
};

async function fetchStatus(name: string): Promise<Status> {
  const url = machines?.urls[Number(name.slice(-1)) - 1];
  return JSON.parse((await get(`${url}/status`, patienceMs)).text) as Status;
}

const run = (...args: readonly string[]) => runWith({ ETH_RPC_URL: anvil.url }, ...args);

const runWith = (environment: Readonly<Record<string, string>>, ...args: readonly string[]) =>
  tryInProcess(args, environment);

test("deploying a release starts three members that serve requests and pass verification", async () => {
  const decisions = [
    ...["--release", "1.0.0", "--kms", kms.address, "--any-device", "--no-gateway"],
    ...["--os-image", kms.osImageHash],
    ...[`RPC_URLS=${anvil.url}`, `PCCS_URL=${pccs.pccs}`, "CHECKPOINT_MS=300"],
  ];
  const dryRun = await deployWithWarnings("--dry-run", ...decisions);
  expect(dryRun.code).toBe(0);
  expect(dryRun.stderr).toMatch(/^warning: this cluster cannot be backed up: /m);
  expect(dryRun.stdout).toMatch(/1 {2}deploy the membership contract, 0x.* 8 {2}mint token 3/s);
  await expect(stat(deployment)).rejects.toThrow(/ENOENT/);

  const first = await deployWithWarnings(...decisions);
  expect(first).toMatchObject({ code: 0, stderr: dryRun.stderr });
  // The first run that sends chooses the contract's address, and the compose hash depends on it.
  const parseSteps = (text: string) =>
    text.match(/^ {2}\d {2}.*? {2}/gm)?.map((row) => row.split("0x")[0]);
  expect(parseSteps(first.stdout)?.slice(0, 8)).toEqual(parseSteps(dryRun.stdout));
  const contract = /app id, is (0x[0-9a-f]{40})/.exec(first.stdout)?.[1] ?? "";
  const composeHash = computeComposeHash(await readFile(join(deployment, "app-compose.json")));
  expect(await kms.refusalOf({ contract, composeHash })).toBe("");
  expect(await kms.refusalOf({ contract, composeHash: "00".repeat(32) })).toMatch(/Compose hash/);

  const early = await deploy("--member", `node1=${"1d".repeat(20)}`);
  expect(early.stderr).toMatch(
    /^error: node1: \S+ does not give its URL: ENDPOINT: not set\nA report .*\n$/,
  );
  expect(early.code).toBe(1);
  expect(await readFile(join(deployment, "deployment.json"), "utf8")).toContain("1d1d1d");

  machines = await startMachines(deployment, contract);
  const second = await deploy();
  expect(second).toMatchObject({ code: 0, stderr: "" });
  expect(second.stdout.match(/lend token \d to node\d|fund node\d's wallet/g)).toHaveLength(6);
  await waitUntilAllServe(machines);

  const trust = ["--rpc", anvil.url, "--root", machines.attestationRoot];
  const [third, verified, diagnosis] = await Promise.all([
    deploy("--dry-run"),
    run("verify", contract, ...trust),
    run("doctor", "--dir", deployment),
  ]);
  expect(third).toMatchObject({ code: 0, stdout: "No transactions are needed.\n" });
  expect(verified).toMatchObject({
    stdout: expect.stringContaining("all 3 members pass"),
    stderr: "",
  });
  expect(diagnosis).toMatchObject({ code: 0, stderr: "" });
  // A busy machine may cause warnings about speed.
  const speedLine = /^\w+ +node\d: (speed|disk|links|event loop|elections) .*\n/gm;
  expect(diagnosis.stdout).toMatch(speedLine);
  expect(diagnosis.stdout.replaceAll(speedLine, "")).toMatch(
    /^(?:ok {2}.*\n)+(?:warning .*\n)+\nAll checks passed, \d+ with a warning\.\n$/,
  );
  expect(diagnosis.stdout).toMatch(
    /^warning +machines +node1, node2, node3 run on the same device, /m,
  );
});

test("doctor warns of a member that only the folder lists", async () => {
  const copy = join(folder, "halfway");
  await cp(deployment, copy, { recursive: true });
  const path = join(copy, "deployment.json");
  const recorded = JSON.parse(await readFile(path, "utf8"));
  const members = { ...recorded.members, node4: null };
  await writeFile(path, JSON.stringify({ ...recorded, members }));
  const { stdout } = await run("doctor", "--dir", copy);
  expect(stdout.match(/^\w+ +\w+: seat/gm)).toEqual([expect.stringMatching(/^warning +node4:/)]);
});

test("allowlist entries that members use are not removed, and members keep serving", async () => {
  const other = `0x${"d2".repeat(32)}`;
  const added = await deploy("--dry-run", "--device", other);
  expect(added).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("--device has no effect"),
  });
  expect(added.stdout).toContain("No transactions are needed");

  const before = await readFile(join(deployment, "deployment.json"), "utf8");
  const narrowed = await deploy("--no-any-device", "--device", other);
  expect(narrowed).toMatchObject({
    code: 1,
    stdout: "Nothing is sent until these errors are fixed.\n",
  });
  const losses = narrowed.stderr.match(/^error: .*/gm)?.sort();
  expect(losses).toEqual(
    ["node1", "node2", "node3"].map((name) =>
      expect.stringMatching(new RegExp(`^error: ${name} .* expected --device ${kms.deviceId} `)),
    ),
  );
  const refused = await deploy("--os-image", other);
  expect(refused).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("does not allow the OS image"),
  });
  expect(await readFile(join(deployment, "deployment.json"), "utf8")).toBe(before);

  const lists = ["--no-any-device", "--device", kms.deviceId, "--os-image", kms.osImageHash];
  expect(await deploy(...lists)).toMatchObject({ code: 0, stderr: "" });
  await waitUntilAllServe(machines);
  const diagnosis = await run("doctor", "--dir", deployment);
  expect(diagnosis.stdout).toMatch(/^ok +node3: lists +the contract allows/m);
});

/** Works only once the token's node has been removed. */
async function expectTokenReclaimed(tokenId: number): Promise<void> {
  const runDryRun = async () => (await deploy("--dry-run")).stdout;
  await expect.poll(runDryRun, patience).toContain(`take back token ${tokenId}, of`);
  expect(await deploy()).toMatchObject({ code: 0, stderr: "" });
  expect(await runDryRun()).toBe("No transactions are needed.\n");
}

test("a member that lost its disk is replaced by one command", async () => {
  const { instanceId, wallet } = (await fetchStatus("node3")).node;
  await machines?.loseDisk("node3");
  const replaced = await deploy("--member", `node3=${instanceId}`);
  expect(replaced).toMatchObject({ code: 0, stderr: "" });
  expect(replaced.stdout).toContain(`request the removal of ${wallet}`);
  await waitUntilAllServe(machines);
  await expectTokenReclaimed(3);
});

test("a compose hash in use is not pruned, and a lost folder is recreated", async () => {
  const early = await deploy("--dry-run", "--prune", "CHECKPOINT_MS=4000");
  expect(early.code).toBe(1);
  expect(early.stderr).toMatch(/^error: node1 .* expected --compose-hash 0x\w{64} as well$/m);

  const { contract, devices, osImages, values } = JSON.parse(
    await readFile(join(deployment, "deployment.json"), "utf8"),
  );
  const assignments = Object.entries(values).map(([name, value]) => `${name}=${value}`);
  const lists = ["--device", devices[0], "--os-image", osImages[0]];
  const freshArgs = [
    "--dir",
    join(folder, "anew"),
    "--kms",
    kms.address,
    "--release",
    "1.0.0",
    "--no-gateway",
  ];
  const again = await deploy(
    ...freshArgs,
    "--contract",
    contract,
    ...lists,
    ...assignments,
    "--dry-run",
  );
  expect(again).toMatchObject({ code: 0, stdout: "No transactions are needed.\n" });
});

test("doctor reports each failed check on one line with a remedy, also in a node's environment", async () => {
  await appendFile(join(deployment, "app-compose.json"), "\n");
  const diagnosis = await run("doctor", "--dir", deployment);
  expect(diagnosis.code).toBe(1);
  expect(diagnosis.stdout.match(/^FAIL .*$/gm)).toEqual([
    expect.stringMatching(
      /^FAIL +compose hash .* not allowed: .*; `dstack-cluster deploy` fixes it$/,
    ),
  ]);
  const inside = await runWith(machines?.environment ?? {}, "doctor", "--json");
  expect(inside.code).toBe(0);
  expect(JSON.parse(inside.stdout)).toContainEqual({
    check: "guest agent",
    result: "well",
    found: expect.stringMatching(/^instance [0-9a-f]{40}, compose hash [0-9a-f]{64}$/),
  });
});

test("a removed member cannot come back, and the others keep serving", async () => {
  const removed = await deploy("--remove", "node3");
  expect(removed).toMatchObject({ code: 0, stderr: "" });
  expect(removed.stdout).toContain("request the removal of");
  expect(removed.stdout).toMatch(/Once the leader has removed 0x\w{40}, run this again: /);
  const names = async () => {
    const diagnosis = await run("doctor", "--dir", deployment, "--json");
    const checks = JSON.parse(diagnosis.stdout) as readonly { readonly check: string }[];
    return checks.flatMap(({ check }) => /^(.*): gas$/.exec(check)?.[1] ?? []).sort();
  };
  await expect.poll(names, patience).toEqual(["node1", "node2"]);
  expect((await get(`${machines?.urls[0]}/health`, patienceMs)).status).toBe(200);

  await expectTokenReclaimed(4);
  await machines?.restart("node3");
  const waitsFor = async () => (await fetchStatus("node3").catch(() => null))?.waitingFor;
  await expect.poll(waitsFor, patience).toMatch(/^a membership token for wallet/);
});
