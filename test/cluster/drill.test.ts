/** The local drill by its commands. Each test goes on from the state that the one before has left. */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, expect, test } from "vitest";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { readRecord } from "../../scripts/clusterAccess/record.ts";
import { get } from "../../scripts/clusterAccess/request.ts";
import { anyKey } from "../../scripts/clusterAccess/tls.ts";
import { openOutbox } from "../../scripts/contracts/outbox.ts";
import { openEtcd } from "../../scripts/store/etcd.ts";
import { useCluster } from "../support/cluster.ts";
import { tryCli } from "../support/commandLine.ts";
import { expectExit } from "../support/expectExit.ts";
import { tryInProcess } from "../support/inProcess.ts";
import { patienceMs } from "../support/patience.ts";
import { takeBackup } from "../support/recovery.ts";

const nodeEnvironment = {
  SERVICES: resolve("test/cluster/programs/safe.ts"),
  CHECKPOINT_MS: "200",
};
const cluster = useCluster({ production: true, nodeCount: 1, nodeEnvironment });
afterAll(() => run("stop"));

const timeout = 300_000;
const getUrl = () => cluster.nodes[0]?.url ?? "";
const withDataDir = (args: readonly string[]) => [...args, "--data-dir", cluster.layout.dataDir];
const run = async (...args: string[]) => expectExit(await attempt(...args), 0).stdout;
const attempt = (...args: string[]) =>
  (["start", "stop"].includes(args[0] ?? "") ? tryCli : tryInProcess)(
    withDataDir(args),
    nodeEnvironment,
  );
const readDigest = async () => (await get(`${getUrl()}/safe/digest`, patienceMs)).text;
const readWallet = () => readRecord(cluster.layout.record)?.nodes[0]?.wallet;
const check = async (...args: string[]): Promise<unknown> =>
  JSON.parse(await run("backup", "--check", file, "--json", ...args));
const proved = { holds: true, seal: { result: "ok" }, recovery: { result: "ok" } };
let [file, digest] = ["", ""];

async function addItem(id: string): Promise<void> {
  const etcd = await openEtcd({ url: getUrl(), pin: anyKey, user: null });
  await etcd.call("/safe/items", { body: { id, content: "secret" } }).finally(etcd.close);
}

test("backup --check has a verified member try the seal, and works without one", {
  timeout,
}, async () => {
  await addItem("kept");
  [file, digest] = [await takeBackup(cluster), await readDigest()];
  await addItem("lost");
  const roster = join(cluster.layout.dataDir, "roster.json");
  const text = await run("backup", "--check", file, "--save-roster", roster);
  expect(text).toMatch(/^seal +ok .* its private state opens/m);
  expect(text).not.toContain("WARNING");
  const chain = ["--rpc", cluster.rpcUrl, "--contract", cluster.deployment.contract];
  expect(await check(...chain, "--root", "dev")).toMatchObject(proved);
  const untried = { holds: true, seal: { result: "skipped" }, recovery: { result: "skipped" } };
  // Simulated quotes do not pass under Intel's root.
  expect(await check(...chain)).toMatchObject(untried);
  expect(await check("--roster", roster)).toMatchObject(untried);
});

test("doctor, start and status explain an awaited recovery, and restore finishes it without a login", {
  timeout,
}, async () => {
  const oldWallet = readWallet();
  await cluster.recovery.declare({ file });
  expect((await attempt("doctor")).stdout).toMatch(/FAIL +recovery .* 0 of 1 have registered/);
  await cluster.stop();
  expect(await run("start", "--detach")).toContain("the owner has declared recovery 1");
  expect(readWallet()).not.toBe(oldWallet);
  expect(existsSync(join(cluster.layout.abandonedDir, "1", "node1"))).toBe(true);
  expect((await attempt("status")).stdout).toContain("start --recover FILE");
  const { stdout: diagnoses } = await attempt("doctor");
  expect(diagnoses).toContain("they wait for the file");
  expect(diagnoses).not.toContain("permit-cold-start");
  expect(await check()).toMatchObject(proved);

  expect((await attempt("restore", file, "--without-private")).stderr).toContain("leave out");
  expect(await run("restore", file)).toContain("Restored the backup");
  expect(await readDigest()).toBe(digest);
  expect(await run("restore", file)).toContain("Nothing was changed");
  expect((await run("doctor")).match(/^.*(?:recovery|standby).*$/gm)).toEqual([
    expect.stringMatching(/^ok +armed recovery +the timelock holds none$/),
  ]);
});

test("start --recover changes nothing for a bad file, or for a recovery that is complete", {
  timeout,
}, async () => {
  await addItem("later");
  const laterDigest = await readDigest();
  await run("stop");
  writeFileSync(`${file}.cut`, readFileSync(file).subarray(0, -1));
  const refuse = async (path: string) =>
    (await attempt("start", "--detach", "--recover", path)).stderr;
  expect(await refuse(`${file}.cut`)).toContain("is damaged");
  expect(await refuse("test/node/released/backup-2/private.backup")).toContain("another cluster");
  expect(await run("start", "--detach", "--recover", file)).toContain("already complete");
  expect(await readDigest()).toBe(laterDigest);
});

test("join and fault work after a recovery", { timeout }, async () => {
  expect(await run("join")).toContain("node2");
  await run("fault", "restart", "2");
  await expect.poll(async () => (await attempt("status")).code, { timeout }).toBe(0);
});

test("start --recover recovers again from the same file once the disks are lost, under another owner", {
  timeout,
}, async () => {
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const [operator, owner] = (await rpc.call("eth_accounts", [])) as [string, `0x${string}`];
  const calls = [
    [
      operator,
      AbiFunction.encodeData(AbiFunction.fromAbi(membershipAbi, "transferOwnership"), [owner]),
    ],
    [owner, AbiFunction.encodeData(AbiFunction.fromAbi(membershipAbi, "acceptOwnership"))],
  ] as const;
  for (const [from, data] of calls) {
    const outbox = await openOutbox(rpc, from);
    await outbox.send("hand the contract over", { to: cluster.deployment.contract, data });
    await outbox.waitUntilMined(patienceMs);
  }
  await run("stop");
  for (const name of ["node1", "node2"]) rmSync(cluster.layout.nodeDir(name), { recursive: true });
  expect(await run("start", "--detach", "--recover", file)).toMatch(
    /Every write after .* acts as the owner .* number 2 is declared/s,
  );
  expect(await readDigest()).toBe(digest);
});
