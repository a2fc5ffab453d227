/**
 * A governed cluster with permissions, jobs and stakes moves to a new contract on the same chain. Its backups are
 * encrypted, so it first moves by keys, without --identity. Then it moves to a third contract by a backup.
 */
import { rm, writeFile } from "node:fs/promises";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { type Address, encodeFunctionData } from "viem";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { guestSocket } from "../../../scripts/clusterAccess/layout.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import { developmentAccount } from "../../../scripts/contracts/outbox.ts";
import { setUp } from "../../../scripts/local/chain/setup.ts";
import { planBackupCopy } from "../../../scripts/move/byBackup.ts";
import { openCluster } from "../../../scripts/move/cluster.ts";
import { noContent } from "../../../scripts/move/content.ts";
import { main } from "../../../scripts/move/main.ts";
import { main as governance } from "../../../scripts/optional/governance/main.ts";
import { main as job } from "../../../scripts/optional/jobs/main.ts";
import { main as workload } from "../../../scripts/owner/workload.ts";
import { type Etcd, openEtcd } from "../../../scripts/store/etcd.ts";
import { rpc } from "../../support/anvil.ts";
import { getJson } from "../../support/clients.ts";
import { useCluster } from "../../support/cluster.ts";

const shop = `${"5a".repeat(20)}/${"c0".repeat(32)}`;
const passwords = { old: "the old password", next: "the new password" };
const identity = await generateIdentity();
const nextEnvironment: Record<string, string> = {};
const oldCluster = useCluster({
  nodeCount: 1,
  nodeEnvironment: { CHECKPOINT_MS: "200", BACKUP_RECIPIENTS: await identityToRecipient(identity) },
});
const nextCluster = useCluster({
  nodeCount: 1,
  nodeEnvironment: { CHECKPOINT_MS: "200" },
  adaptNode: (_, command) => ({ ...command, env: { ...command.env, ...nextEnvironment } }),
});
let [oldUrl, nextUrl, nextContract] = ["", "", ""];
let withIdentity: readonly string[] = [];
let old: Etcd;
let next: Etcd;

beforeAll(async () => {
  [oldUrl = "", nextUrl = ""] = [oldCluster.nodes[0]?.url, nextCluster.nodes[0]?.url];
  const identityFile = join(oldCluster.layout.dataDir, "identity.txt");
  await writeFile(identityFile, identity);
  withIdentity = ["--identity", identityFile];
  old = await openEtcd({ url: oldUrl, user: null, pin: null });
  await startNextCluster();
});

afterAll(() => {
  for (const etcd of [old, next]) etcd?.close();
  vi.unstubAllEnvs();
});

/** Each local cluster has a chain of its own. This gives the second node a new contract on the first chain. */
async function startNextCluster(): Promise<void> {
  const { socketDir = "" } = readRecord(nextCluster.layout.record) ?? {};
  const agents = [{ name: "node1", endpoint: guestSocket(socketDir, "node1") }];
  const { rpcUrl } = oldCluster;
  await nextCluster.kill(0, "SIGKILL");
  await rm(nextCluster.layout.nodeDir("node1"), { recursive: true });
  ({ contract: nextContract } = await setUp({ rpcUrl, agents, contract: null, timeoutMs: 60_000 }));
  Object.assign(nextEnvironment, { RPC_URLS: rpcUrl, CONTRACT_ADDRESS: nextContract });
  await nextCluster.restart(0);
  await nextCluster.waitUntilServing(120_000);
  next = await openEtcd({ url: nextUrl, user: null, pin: null });
}

const local = () => ["--data-dir", oldCluster.layout.dataDir];
const put = (etcd: Etcd, key: string, value: string, lease = "0") =>
  etcd.request("kv/put", { key: btoa(key), value: btoa(value), lease });

async function move(...args: readonly string[]) {
  const targetArgs = ["--from", oldUrl, "--to", nextUrl, "--rpc", oldCluster.rpcUrl];
  const { exitCode, document } = await main([...targetArgs, ...args]);
  return { exitCode, ...document };
}

const containingTexts = (...parts: readonly string[]): unknown =>
  expect.arrayContaining(parts.map((part) => expect.stringContaining(part)));

async function vote(...args: readonly string[]): Promise<string> {
  const { exitCode, document } = await governance([...args, ...local(), "--yes"]);
  expect(exitCode).toBe(0);
  return (document as { readonly id: string }).id;
}

async function pass(seconds: number): Promise<void> {
  await rpc(oldCluster.rpcUrl, "evm_increaseTime", [seconds]);
  await rpc(oldCluster.rpcUrl, "evm_mine");
}

/** The clients' keys with their values. */
async function readKeys(etcd: Etcd): Promise<Readonly<Record<string, string>>> {
  const all = { key: btoa("\0"), range_end: btoa("\0") };
  const { kvs = [] } = (await etcd.request("kv/range", all)) as {
    kvs?: { key: string; value: string }[];
  };
  const pairs = kvs.map(({ key, value }) => [atob(key), atob(value)] as const);
  return Object.fromEntries(pairs.filter(([key]) => !key.startsWith("dstack-cluster/")));
}

/** @returns root's access from then on */
async function turnPermissionsOn(etcd: Etcd, url: string, password: string): Promise<Etcd> {
  const user = { name: "root", password };
  await etcd.request("auth/user/add", user);
  await etcd.request("auth/user/grant", { user: "root", role: "root" });
  await etcd.request("auth/enable", {});
  etcd.close();
  return await openEtcd({ url, user, pin: null });
}

async function signInAsRoot(etcd: Etcd, password: string): Promise<string> {
  const { token } = await etcd.request("auth/authenticate", { name: "root", password });
  return String(token);
}

/**
 * Runs a move through a proxy in front of the new cluster.
 *
 * @param afterWrite is called once the cluster has answered a write; if it returns false, the proxy stops
 * before it has passed on the response
 */
async function moveThroughProxy(afterWrite: () => Promise<boolean>, ...args: readonly string[]) {
  const proxy = createServer(async (incoming, outgoing) => {
    const { method, headers, url = "" } = incoming;
    const body = await buffer(incoming);
    const isWrite =
      method === "PUT" ||
      /\/(add|grant|put|restore\/staged)$/.test(url) ||
      /request_(put|delete)/.test(`${body}`);
    request(nextUrl + url, { method, headers }, async (response) => {
      const bytes = await buffer(response);
      if (isWrite && !(await afterWrite())) stopProxy();
      else outgoing.writeHead(response.statusCode ?? 502, response.headers).end(bytes);
    }).end(body);
  });
  function stopProxy(): void {
    proxy.close();
    proxy.closeAllConnections();
  }
  await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  try {
    return await move("--to", `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, ...args);
  } finally {
    stopProxy();
  }
}

test("`move` requires two clusters, and an RPC endpoint for the chain of each", async () => {
  await expect(main(["--from", oldUrl])).rejects.toThrow("expected --from and --to");
  await expect(move("--to", oldUrl)).rejects.toThrow("expected the new cluster in --to");
  await expect(move("--to-rpc", nextCluster.rpcUrl)).rejects.toThrow(
    "expected its chain in --to-rpc",
  );
});

test("a move in the wrong direction is refused", async () => {
  const backwards = ["--from", nextUrl, "--to", oldUrl, "--overwrite"];
  await expect(move(...backwards)).rejects.toThrow(`the contract of ${oldUrl} is older`);
  await put(next, "in use", "1");
  await expect(move("--overwrite")).rejects.toThrow("only the cluster in --to has keys of clients");
  expect(await readKeys(next)).toEqual({ "in use": "1" });
  await next.request("kv/deleterange", { key: btoa("in use") });
});

test("`move` warns that secrets will change, and that no member follows the governance contract", async () => {
  expect(await move("--dry-run")).toMatchObject({
    notes: containingTexts("other secrets and wallets", "do not follow its governance"),
  });
});

test("`move` copies nothing while a reward is unpaid, or a proposal concerns the old contract", async () => {
  await put(old, "shop/1", "open");
  await governance(local());
  await vote("stake", "200000");
  const creator = [...local(), "--key", join(oldCluster.layout.dataDir, "creator.key")];
  await job([...creator, "post", "--image", `alpine@sha256:${"ab".repeat(32)}`, "--reward", "1"]);
  await vote("propose", "REPUTATION_FIRST=400");
  const id = await vote("propose", "--call", oldCluster.deployment.contract, "acceptOwnership()");
  await pass(2);
  await vote("vote", id, "for");
  await expect
    .poll(() => getJson(`${oldUrl}/api/v1/governance/proposals`))
    .toContainEqual(expect.objectContaining({ id, votes: expect.objectContaining({ voters: 1 }) }));

  const unsettled = { jobs: ["c1"], proposals: [id] };
  expect(await move()).toMatchObject({ exitCode: 1, state: "blocked", unsettled });
  expect(await move("--despite-unsettled", "--dry-run")).toMatchObject({
    exitCode: 0,
    state: "ready",
    notes: containingTexts("c1", id, "Once the new members follow"),
  });
  expect(await readKeys(next)).toEqual({});

  await workload([shop, "--role", "shop", ...local(), "--yes"]);
  await pass(31);
  await vote("carry", id, "--wait");
  await job([...creator, "cancel", "c1"]);
  await job([...creator, "settle", "c1"]);
  await expect.poll(() => move("--dry-run")).toMatchObject({ exitCode: 0, state: "ready" });
});

test("`move` does not copy keys protected by authentication to a cluster without authentication", async () => {
  await old.increment(7, null);
  await fetch(`${oldUrl}/flags/dark`, {
    method: "PUT",
    body: '{"on": true}',
    headers: { "content-type": "application/json" },
  });
  await old.request("lease/grant", { ID: "7", TTL: "3600" });
  await put(old, "lock", "held", "7");
  await old.request("auth/role/add", { name: "shop" });
  const perm = { permType: "READWRITE", key: btoa("shop/"), range_end: btoa("shop0") };
  await old.request("auth/role/grant", { name: "shop", perm });
  for (const name of ["anna", shop])
    await old.request("auth/user/add", { name, password: "secret" });
  await old.request("auth/user/grant", { user: "anna", role: "shop" });
  old = await turnPermissionsOn(old, oldUrl, passwords.old);

  await expect(move()).rejects.toThrow("--from-token, or its password in FROM_PASSWORD");
  vi.stubEnv("FROM_PASSWORD", passwords.old);
  expect(await move()).toMatchObject({
    state: "blocked",
    toDo: [expect.stringContaining("Turn permissions on")],
  });
  next = await turnPermissionsOn(next, nextUrl, passwords.next);
  const token = await signInAsRoot(next, passwords.next);
  vi.stubEnv("TO_TOKEN", token);
});

test("a move resumes after an interruption at any write, and detects writes to the old cluster", async () => {
  await put(old, "gone", "soon");
  let interruptions = 0;
  const interrupt = async () => {
    interruptions += 1;
    return false;
  };
  // A role, its permission, two users, one user's role, three batches of keys, and four of the five contracts to follow.
  for (let run = 1; run <= 12; run += 1)
    await expect(moveThroughProxy(interrupt)).rejects.toThrow();
  expect(interruptions).toBe(12);

  const writeMeanwhile = async () => {
    await put(old, "shop/1", "closed");
    await old.request("kv/deleterange", { key: btoa("gone") });
    return true;
  };
  expect(await moveThroughProxy(writeMeanwhile)).toMatchObject({
    exitCode: 1,
    state: "changedDuringCopy",
    lateKeys: ["shop/1", "gone"],
  });
  expect(await move()).toMatchObject({
    state: "blocked",
    toDo: [expect.stringContaining("gone, shop/1")],
  });
  const losses = { deleted: ["gone"], replaced: ["shop/1"] };
  expect(await move("--overwrite", "--dry-run")).toMatchObject({ state: "ready", ...losses });
  const counts = { keys: 3, users: 2, roles: 1 };
  expect(await move("--overwrite")).toMatchObject({ state: "copied", ...counts, ...losses });
  expect(await readKeys(next)).toEqual({ "shop/1": "closed" });
});

test("after a move, the new cluster has the counter, the flags, the users' permissions and the stakes", async () => {
  const token = await signInAsRoot(next, passwords.next);
  const get = async (path: string) =>
    (await fetch(nextUrl + path, { headers: { authorization: `Bearer ${token}` } })).json();
  expect(await get("/counter")).toMatchObject({ value: 7 });
  expect(await get("/flags/dark")).toMatchObject({ on: true });
  await expect
    .poll(() => get(`/api/v1/governance/accounts/${developmentAccount}`))
    .toMatchObject({ staked: `${200_000n * 10n ** 18n}` });
  // The old contract gave it a role. Only the new contract may do so here.
  await expect
    .poll(() => old.request("auth/user/get", { name: shop }))
    .toMatchObject({ roles: ["shop"] });
  expect(await next.request("auth/user/get", { name: shop })).not.toHaveProperty("roles");

  const user = { name: "anna", password: "" };
  await expect(openEtcd({ url: nextUrl, user, pin: null })).rejects.toThrow(
    "authentication failed",
  );
  await next.request("auth/user/changepw", { ...user, password: "another" });
  const anna = await openEtcd({ url: nextUrl, user: { ...user, password: "another" }, pin: null });
  await put(anna, "shop/2", "new");
  await expect(put(anna, "other", "new")).rejects.toThrow("permission denied");
  anna.close();
});

test("a move is complete once the new contract has the workloads and is owned by governance", async () => {
  expect(await move()).toMatchObject({
    exitCode: 1,
    toDo: [
      expect.stringContaining(`workload ${shop} --role shop`),
      expect.stringContaining("acceptOwnership()"),
    ],
  });
  const chain = ["--rpc", oldCluster.rpcUrl, "--unlocked", developmentAccount, "--yes"];
  await workload([shop, "--role", "shop", "--contract", nextContract, ...chain]);
  const { timelock } = ((await move()) as { governance?: { timelock: string } }).governance ?? {
    timelock: "",
  };
  const data = encodeFunctionData({
    abi: membershipAbi,
    functionName: "transferOwnership",
    args: [timelock as Address],
  });
  await rpc(oldCluster.rpcUrl, "eth_sendTransaction", [
    { from: developmentAccount, to: nextContract, data },
  ]);
  const id = await vote("propose", "--call", nextContract, "acceptOwnership()");
  await pass(2);
  await vote("vote", id, "for");
  await pass(31);
  await vote("carry", id, "--wait");
  expect(await move()).toMatchObject({ exitCode: 0, state: "copied", toDo: [] });
});

test("repeating `move` still reports merged users, extra permissions, and contracts that the new cluster must follow", async () => {
  await next.request("auth/role/add", { name: "extra" });
  const token = await signInAsRoot(next, passwords.next);
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const source = `${nextUrl}/api/v1/events/sources/governor`;
  const body = await (await fetch(source, { headers })).text();
  await fetch(source, { method: "DELETE", headers: { authorization: headers.authorization } });
  // A timer removes the source, after its events.
  await expect.poll(async () => (await fetch(source, { headers })).status).toBe(404);
  expect(await move()).toMatchObject({
    exitCode: 1,
    toDo: containingTexts("Have the new members follow"),
    notes: containingTexts(
      "role extra",
      "roles that they have in the old cluster",
      "Once the new members follow",
    ),
  });
  await fetch(source, { method: "PUT", headers, body });
});

test("repeating a finished move overwrites nothing in the new cluster, and reports late writes to the old cluster", async () => {
  await next.request("kv/deleterange", { key: btoa("shop/1") });
  await next.request("auth/user/delete", { name: "anna" });
  expect(await move("--overwrite")).toMatchObject({ exitCode: 0 });
  await put(old, "late", "write");
  expect(await move("--overwrite")).toMatchObject({
    exitCode: 1,
    state: "changedAfterCopy",
    lateKeys: ["late"],
  });
  expect(await readKeys(next)).toEqual({ "shop/2": "new" });
  expect(await next.request("auth/user/list", {})).toMatchObject({ users: [shop, "root"] });
});

test("a record of 0.2.0 is recognized as a finished move", async () => {
  const key = "dstack-cluster/move";
  const { kvs } = await next.request("kv/range", { key: btoa(key) });
  const { format, from, digest, revision, namesakes } = JSON.parse(
    atob((kvs as { value: string }[])[0]?.value ?? ""),
  );
  await put(next, key, JSON.stringify({ format, from, digest, revision, guarded: [], namesakes }));
  await old.request("kv/deleterange", { key: btoa("late") });
  expect(await move(...withIdentity)).toMatchObject({ exitCode: 0, method: "keys" });
});

test("`move` copies by keys if the backup cannot be used, and names the reason", async () => {
  next.close();
  await startNextCluster();
  next = await turnPermissionsOn(next, nextUrl, passwords.next);
  vi.stubEnv("TO_TOKEN", await signInAsRoot(next, passwords.next));
  expect(await move("--dry-run")).toMatchObject({
    state: "ready",
    method: "keys",
    fallback: { remedy: expect.stringContaining("--identity") },
    left: containingTexts("Keys with leases", "The history of jobs"),
  });
  await next.request("auth/user/add", { name: "anna", password: "other" });
  expect(await move(...withIdentity, "--dry-run")).toMatchObject({
    method: "keys",
    fallback: { reason: expect.stringContaining('it has the user "anna"') },
  });
  await next.request("auth/user/delete", { name: "anna" });

  const otherFile = join(oldCluster.layout.dataDir, "other.txt");
  await writeFile(otherFile, await generateIdentity());
  await expect(move("--identity", otherFile, "--dry-run")).rejects.toThrow("opens the backup");
  expect(await move(...withIdentity, "--dry-run")).toMatchObject({
    state: "ready",
    method: "backup",
    fallback: null,
  });
});

test("`move` refuses a backup that the old contract's members have not signed", async () => {
  const { rpcUrl } = oldCluster;
  const access = { url: oldUrl, rpcUrl, token: undefined, password: passwords.old };
  const cluster = await openCluster(access, "from");
  cluster.etcd.close();
  // The old contract, with the store of another cluster.
  const mixed = { ...cluster, etcd: next };
  const clusters = {
    old: mixed,
    next: mixed,
    sharesChain: true,
    source: noContent,
    target: noContent,
  };
  await expect(
    planBackupCopy(clusters, { identity: undefined, startsOver: false }).run(),
  ).rejects.toThrow("the signatures are not confirmed");
});

test("a move by backup finishes its restore only if no client has written meanwhile, and starts over otherwise", async () => {
  // The record of an earlier move into the old cluster comes along with the backup.
  const inherited = {
    format: 1,
    from: "1:0x1",
    digest: "",
    revision: "1",
    guarded: [],
    namesakes: [],
  };
  await put(old, "dstack-cluster/move", JSON.stringify(inherited));
  await expect(moveThroughProxy(async () => false, ...withIdentity)).rejects.toThrow();
  const writeMeanwhile = async () => {
    await put(old, "shop/1", "reopened");
    return true;
  };
  expect(await moveThroughProxy(writeMeanwhile, ...withIdentity)).toMatchObject({
    exitCode: 1,
    state: "changedDuringCopy",
    lateKeys: ["shop/1"],
  });
  expect(await (await fetch(`${nextUrl}/health`)).text()).toContain("a restore is in progress");
  await expect(move()).rejects.toThrow("has an unfinished restore");

  const copied = {
    state: "copied",
    method: "backup",
    toDo: containingTexts(`workload ${shop} --role shop`, "acceptOwnership()"),
    notes: containingTexts("Permissions stay on", "c1 is j1"),
  };
  expect(await move(...withIdentity)).toMatchObject(copied);
  // This is the state after an interruption between the restore and its record.
  await put(next, "dstack-cluster/move", JSON.stringify(inherited));
  expect(await move()).toMatchObject(copied);
});

test("after a move by backup, the new cluster also has passwords, leases, revisions and jobs", async () => {
  const anna = await openEtcd({
    url: nextUrl,
    user: { name: "anna", password: "secret" },
    pin: null,
  });
  const range = { key: btoa("shop/1") };
  const { kvs } = await old.request("kv/range", range);
  expect(await anna.request("kv/range", range)).toMatchObject({
    kvs: [{ ...(kvs as object[])[0], mod_revision: expect.any(String) }],
  });
  anna.close();
  expect(await next.request("lease/timetolive", { ID: "7", keys: true })).toMatchObject({
    keys: [btoa("lock")],
  });
  expect(await next.request("auth/user/get", { name: shop })).not.toHaveProperty("roles");
  const headers = { authorization: `Bearer ${await signInAsRoot(next, passwords.next)}` };
  const get = async (path: string) => (await fetch(nextUrl + path, { headers })).json();
  const jobs = {
    key: btoa("dstack-cluster/jobs/jobs/"),
    range_end: btoa("dstack-cluster/jobs/jobs0"),
  };
  expect(await next.request("kv/range", jobs)).toMatchObject({ count: "1" });
  await expect
    .poll(() => get(`/api/v1/governance/accounts/${developmentAccount}`))
    .toMatchObject({ staked: `${200_000n * 10n ** 18n}` });
});

test("after a move by backup, a new file in the old cluster is a late write, and the end of a lease is not", async () => {
  await old.request("lease/revoke", { ID: "7" });
  expect(await move()).toMatchObject({ state: "copied", method: "backup" });
  const headers = { authorization: `Bearer ${await signInAsRoot(old, passwords.old)}` };
  const upload = await fetch(`${oldUrl}/api/v1/content`, { method: "POST", headers, body: "late" });
  const { cid } = (await upload.json()) as { cid: string };
  expect(await move()).toMatchObject({
    exitCode: 1,
    state: "changedAfterCopy",
    lateKeys: [`dstack-cluster/content/files/${cid}`],
  });
});
