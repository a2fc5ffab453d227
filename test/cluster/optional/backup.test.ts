/** One file brings a cluster back after all of its machines and its chain are lost. */
import { once } from "node:events";
import { rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test } from "vitest";
import { main as backup } from "../../../scripts/backup/main.ts";
import { main as restore } from "../../../scripts/backup/restoreMain.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { startCluster } from "../../../scripts/local/launch.ts";
import { followGovernance } from "../../../scripts/optional/governance/followLocally.ts";
import { openJobs } from "../../../scripts/optional/jobs/open.ts";
import { settleJob } from "../../../scripts/optional/jobs/settleJob.ts";
import { rpc } from "../../support/anvil.ts";
import { leaderPosition } from "../../support/cluster.ts";
import { useFastClock } from "../../support/fastClock.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { base64, type Client, createClient } from "./backup/client.ts";
import {
  addresses,
  fillMarket,
  fillServices,
  fillStore,
  openMarket,
  passwords,
  reward,
  shortLease,
  stakeAndPropose,
  turnPermissionsOn,
} from "./backup/fill.ts";
import { readResponses } from "./backup/responses.ts";

type Range = {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly { readonly value: string }[];
};

const clock = useFastClock();
const untilLeasesEnd = { skippedMsMax: 24_000, stepMs: 400 };
const loadKeys = { key: base64("load/"), range_end: base64("load0") };
const increment = ["POST /increment", { by: 5 }, { "idempotency-key": "only-once" }] as const;

async function start(dataDir: string, recipient: string) {
  const nodeEnvironment = {
    SERVICES: resolve("test/support/services/courier.ts"),
    BACKUP_RECIPIENTS: recipient,
    CHECKPOINT_MS: "500",
    // A second is short on the fast clock.
    SUSPECT_AFTER_MS: "10000",
  };
  const basePort = await findBasePort(3);
  const cluster = await startCluster({ dataDir, nodeCount: 3, basePort, nodeEnvironment });
  onTestFinished(() => cluster.stop());
  const url = cluster.nodes[0]?.url ?? "";
  await followGovernance(cluster, url);
  const client = createClient(url);
  return { cluster, url, client, market: await openMarket(cluster, url, client) };
}

/** The receiver of the effect. It responds only after `release`. */
async function startReceiver() {
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  const delivered: string[] = [];
  const server = createServer(async (request, response) => {
    await released;
    if (!request.socket.destroyed) delivered.push(request.url?.slice(1) ?? "");
    response.end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, delivered, release };
}

/** Writes the same number to two keys, compacts, and renews a short lease, again and again. */
async function startLoad({ etcd }: Client) {
  let [count, isStopped] = [0, false];
  async function write(): Promise<void> {
    const value = base64(String(count + 1));
    const success = ["load/a", "load/b"].map((key) => ({
      request_put: { key: base64(key), value, lease: shortLease },
    }));
    const { header } = await etcd<Range>("kv/txn", { success });
    count += 1;
    await etcd("kv/compaction", { revision: header.revision });
    await etcd("lease/keepalive", { ID: shortLease });
  }
  await etcd("lease/grant", { ID: shortLease, TTL: 15 });
  await write();
  const running = (async () => {
    // A call fails if the leader changes.
    while (!isStopped) await write().catch(() => pause(50));
  })();
  return {
    count: () => count,
    stop() {
      isStopped = true;
      return running;
    },
  };
}

/** Fills a cluster, backs it up, and deletes it. */
async function loseCluster(folder: string, recipient: string, receiverUrl: string) {
  const { cluster, url, client, market } = await start(join(folder, "old"), recipient);
  await fillMarket(market, client);
  await stakeAndPropose(cluster, client);
  const cid = await fillServices(client);
  await fillStore(client);
  const parcel = await client.call<{ effect: string }>("PUT /parcels/one", { url: receiverUrl });
  await turnPermissionsOn(client);
  const token = await client.signIn("root", passwords.root);
  const incremented = await client.call(...increment);
  // Once the workers' leases have ended, nothing changes by itself.
  await clock.hurry(cluster, untilLeasesEnd, async () => {
    await expect
      .poll(() => client.call("GET /api/v1/workers/stats/overview"), { interval: 250 })
      .toMatchObject({ workers: 2, active: 0 });
  });
  const responses = await readResponses(client, cid);

  await cluster.kill((await leaderPosition(cluster)) === 2 ? 1 : 2, "SIGKILL");
  const load = await startLoad(client);
  await expect.poll(load.count).toBeGreaterThan(3);
  const writtenBefore = load.count();
  const file = join(folder, "cluster.backup");
  await backup([file, "--url", url, "--token", token]).finally(load.stop);
  await cluster.stop();
  await rm(cluster.layout.dataDir, { recursive: true });
  return { file, cid, responses, incremented, writtenBefore, effect: parcel.effect };
}

test("a backup that was taken under load brings everything back, on new machines and a new chain", async () => {
  const folder = temporaryFolder();
  const [identity, keyFile] = [await generateIdentity(), join(folder, "key.txt")];
  await writeFile(keyFile, identity);
  const recipient = await identityToRecipient(identity);
  const receiver = await startReceiver();
  const old = await loseCluster(folder, recipient, receiver.url);

  const { cluster, url, client, market } = await start(join(folder, "new"), recipient);
  const args = [old.file, "--identity", keyFile, "--url", url];
  // Without its data directory, the cluster is not known to be local.
  await expect(restore(args)).rejects.toThrow("the backup's signatures must be checked");
  const { document } = await restore([...args, "--data-dir", cluster.layout.dataDir]);
  type Restored = { notes: string[]; revision: number; backupRevision: number };
  const { notes, revision, backupRevision } = document as Restored;
  for (const loss of ["shop", "c1 is j1", "old job book", "old staking", "old governor"])
    expect(notes).toContainEqual(expect.stringContaining(loss));

  // Passwords and roles are in force.
  await expect.poll(() => client.signIn("ann", passwords.ann)).not.toBe("");
  await expect(client.etcd("kv/put", { key: base64("app/new") })).rejects.toThrow("permission");
  const token = await client.signIn("root", passwords.root);
  // Members first report their capacity, and handle the events of the new chain.
  await expect.poll(() => readResponses(client, old.cid)).toEqual(old.responses);

  // The backup has a whole transaction, and every write that was acknowledged before it began.
  const restoredLoad = await client.etcd<Range>("kv/range", { ...loadKeys, revision });
  const [first, second] = restoredLoad.kvs ?? [];
  expect(first?.value).toBe(second?.value);
  expect(Number(atob(first?.value ?? ""))).toBeGreaterThanOrEqual(old.writtenBefore);

  expect(await client.call(...increment)).toEqual(old.incremented);
  expect(await client.call("GET /counter?consistency=linearizable")).toMatchObject({ value: 5 });
  const guardedKey = base64("dstack-cluster/courier/parcels/one");
  await expect(client.etcd("kv/deleterange", { key: guardedKey })).rejects.toThrow("permission");

  const watch = { create_request: { ...loadKeys, start_revision: backupRevision + 1 } };
  let watched = "";
  for await (const chunk of (await client.send("POST /v3/watch", watch)).body ?? []) {
    watched += Buffer.from(chunk).toString();
    if (watched.includes("compact_revision")) break;
  }
  expect(watched).toContain(`"compact_revision":"${revision}"`);

  // The quotes are simulated, so this cluster is a drill.
  const held = { effects: [{ id: old.effect, isHeld: true }] };
  await expect.poll(() => client.call("GET /@cluster/effects")).toMatchObject(held);
  await client.call("POST /@cluster/effects/release", { target: "courier" });
  receiver.release();
  await client.call("POST /parcels/release");
  const doneOnce = { one: { timerCount: 1, deliveryCount: 1 } };
  await expect.poll(() => client.call("GET /parcels")).toEqual(doneOnce);

  // The new job book has the old one's address, and this job has the old job's id and terms.
  expect(await market.runPaidJob()).toBe("c1");
  const jobs = await openJobs({
    dataDir: cluster.layout.dataDir,
    key: join(folder, "payer"),
    token,
  });
  await settleJob(jobs, "c1");
  const balance = await rpc<string>(cluster.rpcUrl, "eth_getBalance", [addresses.worker, "latest"]);
  expect(BigInt(balance)).toBe(reward);
  expect(await client.call("GET /api/v1/governance/stats")).toMatchObject({ stakers: 0 });
  await stakeAndPropose(cluster, client);

  await clock.hurry(cluster, untilLeasesEnd, async () => {
    await expect.poll(() => client.etcd("kv/range", loadKeys)).not.toHaveProperty("kvs");
  });
  expect(await client.call("GET /parcels")).toEqual(doneOnce);
  expect(receiver.delivered).toEqual([old.effect]);
});
