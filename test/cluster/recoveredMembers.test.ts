/** Old and new members in a recovery, with failures at each stage. The tests run in order. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { NodeStatus } from "../../node/src/runtime/api/status.ts";
import { requireBackup } from "../../scripts/backup/backupFile.ts";
import { withSource } from "../../scripts/backup/openSource.ts";
import { restoreDeclared } from "../../scripts/backup/restoreDeclared.ts";
import { get } from "../../scripts/clusterAccess/request.ts";
import { anyKey } from "../../scripts/clusterAccess/tls.ts";
import { type Etcd, openEtcd } from "../../scripts/store/etcd.ts";
import { useCluster } from "../support/cluster.ts";
import { runInProcess } from "../support/inProcess.ts";
import { patienceMs } from "../support/patience.ts";
import { recoverCluster, takeBackup } from "../support/recovery.ts";

const cluster = useCluster({
  production: true,
  nodeEnvironment: { CHAIN_POLL_MS: "2000", CHECKPOINT_MS: "500", ANCHOR_EVERY_MS: "3600000" },
});
const newMembers = [3, 4, 5];
const largeValue = btoa("v".repeat(50_000));
const slowly = { timeout: 2 * patienceMs, interval: 500 };
let file = "";

const toUrl = (position: number) => cluster.nodes[position]?.url ?? "";
const fetchText = async (position: number, path: string) =>
  (await get(toUrl(position) + path, patienceMs)).text;
const readStatus = async (position: number): Promise<NodeStatus> =>
  JSON.parse(await fetchText(position, "/status"));

async function connect<Result>(
  positions: readonly number[],
  isRoot: boolean,
  use: (etcd: Etcd) => Promise<Result>,
): Promise<Result> {
  const [first = expect.fail(), ...others] = positions.map((position) => ({
    name: `node${position + 1}`,
    url: toUrl(position),
    pin: anyKey,
  }));
  const user = isRoot ? { name: "root", password: cluster.rootPassword ?? "" } : null;
  const etcd = await openEtcd({ ...first, others, user });
  return await use(etcd).finally(etcd.close);
}

const putColour = (value: string) =>
  connect([0, 1, 2], true, (etcd) => etcd.request("kv/put", { key: btoa("colour"), value }));
const readColour = (positions: readonly number[]) =>
  connect(positions, true, (etcd) => etcd.request("kv/range", { key: btoa("colour") }));

/** Tries the services' routes that need no login. */
async function listServingRoutes(position: number): Promise<readonly string[]> {
  const text = readFileSync("test/node/http/openRoutes.txt", "utf8");
  const paths = [...text.matchAll(/^GET (\/api\/v1\/[^{\n]+)$/gm)].map(([, path = ""]) => path);
  expect(paths.length).toBeGreaterThan(10);
  const serving: string[] = [];
  for (const path of [...paths, "/@cluster/private/grants"])
    if ((await get(toUrl(position) + path, patienceMs)).status === 200) serving.push(path);
  return serving;
}

test("old members close when they read the declaration", async () => {
  await putColour(largeValue);
  file = await takeBackup(cluster);
  await putColour(btoa("late"));
  await takeBackup(cluster);
  await cluster.recovery.declare({ file });
  await expect.poll(() => fetchText(0, "/health"), slowly).toContain("ended this membership");
  expect(await listServingRoutes(0)).toEqual([]);
});

test("new members serve nobody and sign nothing, even after a power cut in the restore", async () => {
  await cluster.recovery.replaceMembers({ keepsOld: true });
  expect(await listServingRoutes(3)).toEqual([]);
  await withSource({ file }, (source) =>
    connect(newMembers, false, (etcd) =>
      restoreDeclared(etcd, requireBackup(source), { mayFinish: async () => false }),
    ),
  );
  await Promise.all([1, 2, ...newMembers].map((position) => cluster.kill(position, "SIGKILL")));
  await Promise.all(newMembers.map((position) => cluster.restart(position)));
  await expect.poll(() => fetchText(3, "/health"), slowly).toContain("recovery 1 waits");
  expect(await readStatus(3)).toMatchObject({
    recovery: { number: 1, isComplete: false },
    checkpoint: null,
    anchor: null,
  });
});

test("the restore ends without one member, which opens once it has caught up", async () => {
  await cluster.waitUntilServing(patienceMs, newMembers);
  await cluster.kill(5, "SIGKILL");
  await withSource({ file }, (source) =>
    connect([3, 4], false, (etcd) => restoreDeclared(etcd, requireBackup(source))),
  );
  await cluster.restart(5);
  await cluster.waitUntilServing(patienceMs, newMembers);
  expect(await readColour([5])).toMatchObject({ kvs: [{ value: largeValue }] });
  await expect.poll(async () => (await readStatus(3)).anchor, slowly).not.toBeNull();
});

test("a recovered member restarts without the chain", async () => {
  await cluster.stopChain();
  await cluster.kill(4, "SIGKILL");
  await cluster.restart(4);
  await cluster.waitUntilServing(2 * patienceMs, newMembers);
  expect(await readStatus(4)).toMatchObject({
    chain: { stored: true },
    recovery: { number: 1, isComplete: true },
  });
  await cluster.startChain();
});

test("an old member that returns exports its newer state, from which the owner can recover again", async () => {
  await cluster.kill(0, "SIGKILL");
  await cluster.restart(0);
  await expect.poll(() => fetchText(0, "/health"), slowly).toContain("ended this membership");
  const rescued = join(cluster.layout.dataDir, "rescued.backup");
  const chain = ["--rpc", cluster.rpcUrl, "--contract", cluster.deployment.contract];
  const local = [
    "--data-dir",
    cluster.layout.dataDir,
    "--url",
    toUrl(0),
    "--root",
    "dev",
    ...chain,
  ];
  await runInProcess(["backup", rescued, "--last-signed", "--user", "root", ...local], {
    ETCDCTL_PASSWORD: cluster.rootPassword ?? "",
  });
  expect((await recoverCluster(cluster, rescued)).revision).toBeGreaterThan(2e12);
  expect(await readColour(cluster.positions())).toMatchObject({ kvs: [{ value: btoa("late") }] });
});
