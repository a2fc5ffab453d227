/** What clients, `verify` and `receipt` see of a recovery, in the production shape. The tests are its steps, in order. */

import { type ChildProcess, spawn } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, expect, test, vi } from "vitest";
import { createClient } from "../../node/client/index.ts";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { flags } from "../../node/src/services/flags/index.ts";
import { get } from "../../scripts/clusterAccess/request.ts";
import { openOutbox } from "../../scripts/contracts/outbox.ts";
import { call } from "../../scripts/lab/bench/gateway.ts";
import { main as receipt } from "../../scripts/verify/receipts/main.ts";
import { run } from "../scripts/verify/run.ts";
import { increment } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { program } from "../support/commandLine.ts";
import { runInProcess } from "../support/inProcess.ts";
import { patienceMs } from "../support/patience.ts";
import { freePort } from "../support/processes.ts";
import { takeBackup } from "../support/recovery.ts";

type Program = { readonly child: ChildProcess; output: string };

const patience = { timeout: 2 * patienceMs, interval: 500 };
const cluster = useCluster({
  production: true,
  nodeEnvironment: { ANCHOR_EVERY_MS: "2000", CHECKPOINT_MS: "500" },
});
const programs: Program[] = [];
const stopped = new AbortController();
afterAll(() => {
  stopped.abort();
  for (const { child } of programs) child.kill("SIGKILL");
});

let sidecar = "";
let file = "";
let refusing: Awaited<ReturnType<typeof startConnect>>;
/** Those that reconnect while the cluster is closed, and those that are paused until it is restored. */
const watches = { early: [] as Program[], late: [] as Program[] };
const seenFlags: string[] = [];

const local = () => ["--data-dir", cluster.layout.dataDir];
const verify = (...args: string[]) => run(...args, ...local(), "--root", "dev");
const toPath = (name: string) => join(cluster.layout.dataDir, `${name}.json`);
const openFlags = () => createClient({ members: [sidecar] }).service<typeof flags>();

function start(command: string, ...args: readonly string[]): Program {
  const started = { child: spawn(command, args), output: "" };
  for (const stream of [started.child.stdout, started.child.stderr])
    stream.on("data", (bytes) => {
      started.output += bytes;
    });
  programs.push(started);
  return started;
}

async function startConnect(...args: readonly string[]) {
  const port = await freePort();
  const options = [...local(), "--root", "dev", "--port", `${port}`, ...args];
  const started = start(process.execPath, program, "connect", ...options);
  await expect.poll(() => started.output, patience).toContain("Ctrl-C");
  return Object.assign(started, { url: `http://127.0.0.1:${port}` });
}

const put = (value: string) =>
  call(sidecar, "kv/put", { key: btoa("secret"), value: btoa(value) }, patienceMs);
const readSecret = (url: string) => call(url, "kv/range", { key: btoa("secret") }, patienceMs);

/** Writes a private key and a flag, and saves the receipt of an increment. */
async function write(name: string): Promise<void> {
  await put(name);
  await openFlags().call("PUT /flags/:name", { params: { name }, body: { on: true } });
  const { index } = await increment(sidecar);
  await vi.waitFor(async () => {
    const { status, text } = await get(`${sidecar}/receipts/${index}`, patienceMs);
    expect(status).toBe(200);
    await writeFile(toPath(name), text);
  }, patience);
}

async function watchFlags(): Promise<void> {
  const options = { signal: stopped.signal, timeoutMs: 10 * patienceMs };
  for await (const { rows } of openFlags().watch("GET /flags", options))
    seenFlags.push([...rows.keys()].join());
}

test("clients see the writes that follow a backup", async () => {
  sidecar = (await cluster.startSidecar({ number: 1, app: "shop", roles: ["root"] })).url;
  refusing = await startConnect("--max-recoveries", "0");
  await write("kept");
  file = await takeBackup(cluster);
  await write("abandoned");
  watchFlags().catch((error: unknown) => seenFlags.push(String(error)));
  for (const group of Object.values(watches))
    for (const from of [[], ["--rev=1"]])
      group.push(start("etcdctl", `--endpoints=${sidecar}`, "watch", "secret", ...from));
  await vi.waitFor(async () => {
    await put("abandoned");
    for (const { output } of [...watches.early, ...watches.late])
      expect(output).toContain("abandoned");
    expect(seenFlags).toEqual(["abandoned,kept"]);
  }, patience);
  // Otherwise gRPC's pause between two attempts to connect would grow with the outage, up to two minutes.
  for (const { child } of [...watches.early, ...watches.late]) child.kill("SIGSTOP");
});

test("after the declaration, an old member that returns passes for the cluster nowhere", async () => {
  await Promise.all([0, 1, 2].map((position) => cluster.kill(position, "SIGKILL")));
  expect((await verify()).output).toContain("`deploy --recover FILE`");
  await cluster.recovery.declare({ file });
  await cluster.restart(0);
  const { code, output } = await verify();
  expect(code).toBe(1);
  expect(output).toContain("recovery 1 is declared, and 0 of its 3 new members have registered");
  await expect.poll(() => refusing.output, patience).toContain("--max-recoveries 0 refuses");
  await vi.waitFor(() => expect(get(`${sidecar}/status`, patienceMs)).rejects.toThrow(), patience);
});

test("until the restore, verify fails, and no client sees the empty store", async () => {
  await cluster.recovery.replaceMembers({ keepsOld: true });
  expect((await verify()).output).toMatch(/NOT verified: .* its backup is not restored yet\.$/);
  for (const { child } of watches.early) child.kill("SIGCONT");
  await expect(readSecret(sidecar)).rejects.toThrow();
});

test("a running sidecar, and one that starts before the restore, serve the backup's private keys", async () => {
  const [late] = await Promise.all([
    cluster.startSidecar({ number: 2, app: "shop", roles: ["root"] }),
    expect
      .poll(() => readFile(cluster.layout.log("sidecar2"), "utf8"), patience)
      .toContain("its backup is not restored yet")
      .then(() => cluster.recovery.restore({ file })),
  ]);
  for (const url of [sidecar, late.url]) {
    const first = await vi.waitFor(() => readSecret(url), patience);
    expect(first).toMatchObject({ kvs: [{ value: btoa("kept") }] });
  }
  await expect(get(`${refusing.url}/status`, patienceMs)).rejects.toThrow();
});

test("etcd's watches are cancelled, and a table's watch reports the rollback", async () => {
  for (const { child } of watches.late) child.kill("SIGCONT");
  for (const watch of [...watches.late, ...watches.early])
    await expect.poll(() => watch.output, patience).toContain("has been compacted");
  await expect.poll(() => seenFlags, patience).toEqual(["abandoned,kept", "kept"]);
});

test("verify passes and lists the recovery, but refuses an old member's URL", async () => {
  const { verified, recoveries, privateGrants } = JSON.parse((await verify("--json")).output);
  expect(verified).toBe(true);
  expect(recoveries).toMatchObject({ declared: [{ number: 1 }], scheduled: [] });
  expect(privateGrants.gaps).toEqual([]);
  const { rpcUrl, deployment, nodes } = cluster;
  const old = await verify(nodes[0]?.url ?? "", "--rpc", rpcUrl, "--contract", deployment.contract);
  expect(old.code).toBe(1);
  expect(old.output).toContain("recovery 1 has ended all earlier memberships");
  const { url } = await startConnect("--metrics");
  expect((await get(`${url}/metrics`, patienceMs)).text).toContain("_connect_recoveries 1\n");
});

test("receipts show their history, from the chain and offline, and the backup is still confirmed", async () => {
  await write("new");
  for (const option of ["--save-roster", "--roster"]) {
    const check = async (name: string) =>
      (await receipt([toPath(name), ...local(), option, toPath("roster")])).document;
    expect(await check("kept")).toMatchObject({ holds: true, history: "kept" });
    expect(await check("abandoned")).toMatchObject({ holds: false, history: "abandoned" });
    expect(await check("new")).toMatchObject({ holds: true, history: undefined });
  }
  await runInProcess(["backup", "--check", file, ...local()]);
});

test("an old receipt no longer holds once the owner revokes its signers", async () => {
  const outbox = await openOutbox(createRpcEndpoint(cluster.rpcUrl, 0, patienceMs));
  for (const tokenId of [1n, 2n]) {
    const data = AbiFunction.encodeData(membershipAbi, "revoke", [tokenId]);
    await outbox.send("revoke a token", { to: cluster.deployment.contract, data });
  }
  await outbox.waitUntilMined(patienceMs);
  expect((await receipt([toPath("kept"), ...local()])).document).toMatchObject({ holds: false });
});
