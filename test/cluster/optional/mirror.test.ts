/** The mirror in PostgreSQL of a real cluster, while its leader and its database fail. */
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { signCall, signerAddress } from "../../../node/src/services/signed.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import { startCluster } from "../../../scripts/local/launch.ts";
import { getJson } from "../../support/clients.ts";
import { leaderPosition } from "../../support/cluster.ts";
import { createServer, findPostgres, type Server } from "../../support/postgres.ts";
import { freePort } from "../../support/processes.ts";

const postgres = findPostgres();
const patience = { timeout: 60_000, interval: 200 };
const creator = `0x${"c1".repeat(32)}`;
let cluster: Cluster;
let server: Server;
let dataDir: string;
let nonce = 0;

beforeAll(async () => {
  if (typeof postgres === "string") return;
  dataDir = await mkdtemp(join(tmpdir(), "dstack-cluster-"));
  server = createServer(postgres, await freePort());
  const nodeEnvironment = { DATABASE_URL: server.url };
  const basePort = await findBasePort(3);
  // The database does not exist yet.
  cluster = await startCluster({ dataDir, nodeCount: 3, basePort, nodeEnvironment });
});
afterAll(async () => {
  await cluster?.stop();
  await server?.throwAway();
  if (dataDir !== undefined) await rm(dataDir, { recursive: true, force: true });
});
beforeEach(({ skip }) => skip(typeof postgres === "string", String(postgres)));

/** Signs a call only once, so that it takes effect only once, however often and wherever it is sent. */
async function sendSigned(key: string, route: string, payload: object): Promise<void> {
  nonce += 1;
  const [method = "", path = ""] = route.split(" ");
  const body = signCall(key, cluster.deployment, { route, body: payload, nonce });
  const headers = { "content-type": "application/json", "idempotency-key": `${nonce}` };
  const request = { method, headers, body: JSON.stringify(body) };
  const isTaken = async () => {
    for (const { url } of cluster.nodes) {
      const response = await fetch(url + path, request).catch(() => null);
      if (response?.ok) return true;
    }
    return false;
  };
  await expect.poll(isTaken, patience).toBe(true);
}

async function createJobs(count: number): Promise<void> {
  const deadline = Math.floor(Date.now() / 1_000) + 86_400;
  const jobSpec = { kind: "wasm", module: `bafkrei${"a".repeat(52)}`, deadline };
  for (let made = 0; made < count; made += 1) {
    await sendSigned(creator, "POST /api/v1/jobs", {
      ...jobSpec,
      requirements: { cpu: 1, memoryMb: 64 },
    });
  }
}

const registerWorker = (byte: string) =>
  sendSigned(`0x${byte.repeat(32)}`, "POST /api/v1/workers/register", {
    capabilities: { cpu: 2, memoryMb: 2_048, docker: false, wasm: true },
  });

async function fetchFromAny<T>(path: string): Promise<T> {
  const responses = cluster.nodes.map(({ url }) => getJson<T>(`${url}/api/v1/${path}`));
  return await Promise.any(responses);
}

type Job = { readonly id: string; readonly status: string; readonly events: number };
type Worker = { readonly address: string; readonly reputation: number };
type Event = { readonly source: string; readonly nth: number; readonly blockHash: string };

async function readCluster() {
  const jobs = await fetchFromAny<readonly Job[]>("jobs?limit=200");
  const workers = await fetchFromAny<readonly Worker[]>("workers?limit=200");
  const events = await fetchFromAny<readonly Event[]>("events?limit=1000");
  return {
    jobs: jobs.map(({ id, status, events }) => `${id} ${status} ${events}`).sort(),
    workers: workers.map(({ address, reputation }) => `${address} ${reputation}`).sort(),
    events: events.map(({ source, nth, blockHash }) => `${source} ${nth} ${blockHash}`).sort(),
  };
}

async function readDatabase() {
  const rows = async (columns: string, from: string) => {
    const found = await server.query(`SELECT concat_ws(' ', ${columns}) AS row FROM ${from}`);
    return found.map(({ row }) => String(row)).sort();
  };
  const counted = "(SELECT count(*) FROM dstack_cluster.job_events WHERE job = jobs.id)";
  return {
    jobs: await rows(`id, status, ${counted}`, "dstack_cluster.jobs"),
    workers: await rows("id, reputation", "dstack_cluster.workers"),
    events: await rows("source, nth, block_hash", "dstack_cluster.events"),
  };
}

const waitUntilMirrored = () =>
  expect
    .poll(async () => {
      const [its, copied] = [await readCluster(), await readDatabase().catch(() => null)];
      return JSON.stringify(copied) === JSON.stringify(its) ? "the same" : { its, copied };
    }, patience)
    .toBe("the same");

test("a cluster works without its mirror database, which catches up later", async () => {
  await registerWorker("a1");
  // Deadlines need the chain's time, and members read it only once there is a worker.
  const chainTime = async () =>
    (await fetchFromAny<{ chainTime: unknown }>("events/summary/stats")).chainTime;
  await expect.poll(chainTime, patience).not.toBe(null);
  await createJobs(3);
  await server.begin();
  await waitUntilMirrored();
  const { jobs, workers, events } = await readDatabase();
  expect(jobs).toHaveLength(3);
  expect(workers).toEqual([`${signerAddress(`0x${"a1".repeat(32)}`)} 500`]);
  expect(events).not.toEqual([]);
});

test("the mirror has no gaps or duplicates after a wiped database and a killed leader", async () => {
  await createJobs(2);
  await server.throwAway();
  await createJobs(2);
  const leader = await leaderPosition(cluster);
  await cluster.kill(leader, "SIGKILL");
  await server.begin();
  await createJobs(2);
  await registerWorker("b0");
  await waitUntilMirrored();
  await cluster.restart(leader);
  await createJobs(1);
  await cluster.waitUntilServing(60_000);
  await waitUntilMirrored();
  expect((await readDatabase()).jobs).toHaveLength(10);
});

test("no log contains the mirror database's password", async () => {
  const logs = await Promise.all(cluster.nodes.map(({ logFile }) => readFile(logFile, "utf8")));
  expect(logs.join()).toContain(
    "copying to the database of DATABASE_URL failed, and will be retried",
  );
  expect(logs.join()).not.toContain("hunter2");
});
