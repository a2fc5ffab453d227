/** Reputations on a second chain, written by leaders that fail at the worst moment. */
import { readdir, readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { decodeEvent } from "../../../node/src/lib/abiDecoding.ts";
import { jobBookAbi } from "../../../scripts/optional/contracts/jobBook.abi.ts";
import { computeJobAddresses } from "../../../scripts/optional/contracts/jobBook.ts";
import { reputationBookAbi } from "../../../scripts/optional/contracts/reputationBook.abi.ts";
import { createAccount, fundOnDevelopmentChain } from "../../../scripts/optional/jobs/account.ts";
import { bookEvents } from "../../../scripts/optional/jobs/book.ts";
import {
  createReputationBook,
  type ReputationBook,
} from "../../../scripts/optional/jobs/reputation.ts";
import { type Market, openMarket } from "../../../scripts/optional/jobs/worker/market.ts";
import { startAnvil } from "../../support/anvil.ts";
import { useCluster } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";

const patience = { timeout: 120_000, interval: 500 };
const makeKey = (byte: string) => `0x${byte.repeat(32)}`;
const counted = AbiEvent.fromAbi(reputationBookAbi, "JobCounted");
/** Additional environment of each node. */
let settings: Readonly<Record<string, string>> = {};
afterAll(() => second.stop());
const cluster = useCluster({
  adaptNode: (_, command) => ({
    ...command,
    env: {
      ...command.env,
      SERVICES: resolve("test/support/optional/services/dyingBook.ts"),
      ...settings,
    },
  }),
});
const second = await startAnvil({ chainId: 4_242 });
let [ann, bob, creator] = [] as unknown as [Market, Market, Market];

beforeAll(async () => {
  const members = cluster.nodes.map(({ url }) => url);
  const open = (byte: string) => openMarket({ members, signer: makeKey(byte), contract: null });
  [ann, bob, creator] = [await open("a1"), await open("b0"), await open("c1")];
});

type Worker = { readonly active: boolean; readonly capabilities: object };
const fetchWorker = ({ address }: Market) =>
  creator.call<Worker>("GET /api/v1/workers/:address", { params: { address } });

test("a worker registered on the chain is listed, and becomes active once it contacts the cluster", async () => {
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const { jobBook } = computeJobAddresses(ann.contract);
  const source = { address: jobBook, events: bookEvents, startBlock: 0 };
  const params = { name: "jobbook" };
  await creator.call("PUT /api/v1/events/sources/:name", { params, body: source });
  const register = AbiFunction.fromAbi(jobBookAbi, "registerWorker");
  const its = { cpu: 4, memoryMb: 8_192, gpuModel: "", vramMb: 0, docker: false, wasm: true };
  for (const byte of ["a1", "b0"]) {
    const account = createAccount(makeKey(byte), rpc);
    await fundOnDevelopmentChain(account, rpc);
    const data = AbiFunction.encodeData(register, [its, ""]);
    await account.send("register", { to: jobBook, data });
  }
  for (const worker of [ann, bob]) {
    await expect
      .poll(() => fetchWorker(worker).catch(() => null), patience)
      .toMatchObject({ active: false, capabilities: { ...its, gpuModel: null } });
  }
  await ann.signedCall("POST /api/v1/workers/heartbeat");
  expect([await fetchWorker(ann), await fetchWorker(bob)]).toMatchObject([
    { active: true },
    { active: false },
  ]);
});

async function createJob(provider: Market | null): Promise<string> {
  const jobSpec = { kind: "wasm", module: `bafkrei${"a".repeat(52)}` };
  const requirements = { cpu: 1, memoryMb: 64 };
  const deadline = Math.floor(Date.now() / 1_000) + 86_400;
  const body = { ...jobSpec, requirements, deadline, provider: provider?.address ?? null };
  return (await creator.signedCall<{ readonly id: string }>("POST /api/v1/jobs", body)).id;
}

/** @param quality null if the worker fails the job */
async function attempt(by: Market, id: string, quality: number | null): Promise<void> {
  const act = (who: Market, what: string, body: object = {}) =>
    who.signedCall<{ readonly fence: number }>(`POST /api/v1/jobs/:id/${what}`, body, { id });
  await by.signedCall("POST /api/v1/workers/heartbeat");
  const { fence } = await act(by, "claim");
  if (quality === null) return void (await act(by, "fail", { fence, error: "out of memory" }));
  await act(by, "complete", { fence, result: [], exitCode: 0 });
  await act(creator, "confirm", { quality });
}

/** For each worker and job: whether the job was confirmed, and the score after it. */
async function readClusterScores(): Promise<readonly string[]> {
  type Change = {
    readonly job: string | null;
    readonly reason: string;
    readonly reputation: number;
  };
  const route = "GET /api/v1/workers/:address/reputation-history";
  const rows: string[] = [];
  for (const { address } of [ann, bob]) {
    for (const { job, reason, reputation } of await creator.call<readonly Change[]>(route, {
      params: { address },
    })) {
      if (job !== null) rows.push(`${address} ${job} ${reason === "confirmed"} ${reputation}`);
    }
  }
  return rows.sort();
}

type Log = { readonly topics: [Hex.Hex, ...Hex.Hex[]]; readonly data: Hex.Hex };

async function readBookScores({ book }: ReputationBook): Promise<readonly string[]> {
  const topics = [AbiEvent.getSelector(counted)];
  const logs = await second.rpc<readonly Log[]>("eth_getLogs", [
    { address: book, fromBlock: "0x0", topics },
  ]);
  return logs
    .map((log) => {
      const { worker, job, succeeded, reputation } = decodeEvent(counted, log);
      const id = Hex.toString(Hex.trimRight(job));
      return `${worker.toLowerCase()} ${id} ${succeeded} ${reputation}`;
    })
    .sort();
}

/** Restarts all nodes that have died. */
async function revive(): Promise<void> {
  for (const position of cluster.positions()) {
    if (cluster.nodes[position]?.pid() === null) await cluster.restart(position);
  }
}

/** True if no transaction is in progress. */
async function isNoted(): Promise<boolean> {
  await revive();
  const prefix = "dstack-cluster/reputation/written/";
  const [key, range_end] = [prefix, `${prefix}~`].map((text) =>
    Buffer.from(text).toString("base64"),
  );
  const request = { method: "POST", body: JSON.stringify({ key, range_end }) };
  for (const { url } of cluster.nodes) {
    const response = await fetch(`${url}/v3/kv/range`, request).catch(() => null);
    if (!response?.ok) continue;
    const { kvs = [] } = (await response.json()) as { kvs?: readonly { readonly value: string }[] };
    const rows = kvs.map(({ value }) => JSON.parse(Buffer.from(value, "base64").toString("utf8")));
    return rows.length === 2 && rows.every(({ isBusy }) => !isBusy);
  }
  return false;
}

async function waitUntilWritten(created: ReputationBook): Promise<void> {
  const expected = await readClusterScores();
  const written = async () => {
    await revive();
    return await readBookScores(created);
  };
  await expect.poll(written, patience).toEqual(expected);
  // A new leader handles them all again, so wait until each is noted.
  await expect.poll(isNoted, patience).toBe(true);
  await cluster.waitUntilServing(60_000);
  expect(await readBookScores(created)).toEqual(expected);
}

test("each job is counted by exactly one transaction, even if leaders die before recording it", async () => {
  const shared = await createJob(null);
  await attempt(ann, shared, null);
  await attempt(bob, shared, 95);
  await attempt(ann, await createJob(ann), 80);
  const rpc = createRpcEndpoint(second.url, 0, patienceMs);
  const account = createAccount(makeKey("c1"), rpc);
  await fundOnDevelopmentChain(account, rpc);
  const created = await createReputationBook({ market: creator, account, rpc });
  const { book, writer } = created;
  expect(await createReputationBook({ market: creator, account, rpc })).toEqual(created);

  await second.rpc("anvil_setBalance", [writer, "0x0"]);
  settings = { REPUTATION_BOOK: book, REPUTATION_RPC_URLS: second.url };
  for (const position of cluster.positions()) {
    await cluster.kill(position, "SIGTERM");
    await cluster.restart(position);
    await cluster.waitUntilServing(60_000);
  }
  const logs = () => Promise.all(cluster.nodes.map(({ logFile }) => readFile(logFile, "utf8")));
  await expect
    .poll(async () => (await logs()).join(), patience)
    .toContain(`${writer}, which needs`);
  // Other calls do not wait for it.
  await attempt(ann, await createJob(ann), 60);
  await second.rpc("anvil_setBalance", [writer, "0xde0b6b3a7640000"]);
  await waitUntilWritten(created);

  await attempt(bob, await createJob(bob), 75);
  await waitUntilWritten(created);
  expect(await readBookScores(created)).toHaveLength(5);
  const beside = await readdir(join(cluster.nodes[0]?.dataDir ?? "", ".."));
  const deaths = beside.filter((name) => name.startsWith("written-"));
  expect(deaths).toHaveLength(5);
  const sent = await second.rpc<string>("eth_getTransactionCount", [writer, "latest"]);
  expect(Number(sent)).toBe(5);
}, 600_000);
