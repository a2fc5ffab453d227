/** `demo work`: takes a job all the way from the reward in a contract to the worker's account. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as Value from "ox/Value";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { elapsed } from "../../lib/elapsed.ts";
import { loadOrCreateKey } from "../../lib/key.ts";
import { printLine } from "../../lib/terminal.ts";
import type { Cluster } from "../../local/clusterType.ts";
import { startCluster } from "../../local/launch.ts";
import { createAccount } from "../../operations/jobs/account.ts";
import { openJobs } from "../../operations/jobs/open.ts";
import { postJob } from "../../operations/jobs/post.ts";
import { settleJob } from "../../operations/jobs/settleJob.ts";
import { createContainerProgram } from "../../operations/worker/container.ts";
import { workerId } from "../../operations/worker/folders.ts";
import { createWasmProgram } from "../../operations/worker/wasm.ts";
import { runWorker } from "../../operations/worker/worker.ts";
import { findBasePort } from "../../target/ports.ts";
import { get } from "../../target/request.ts";
import { command, type DemoOptions } from "./cli.ts";

const module = fileURLToPath(new URL("./words.wasm", import.meta.url));
const book = "It was the best of times, it was the worst of times.\n".repeat(10_000);
const words = 120_000;
const reward = Value.fromEther("1.5");
const nodeCount = 3;
const serveTimeoutMs = 60_000;
const requestTimeoutMs = 5_000;

export async function main(args: readonly string[]): Promise<Result> {
  const { image } = command().parse(args, { from: "user" }).opts<DemoOptions>();
  const folder = await mkdtemp(join(tmpdir(), "dstack-cluster-demo-"));
  const log = (sentence: string) => printLine(`${elapsed()} ${sentence}`);
  const dataDir = join(folder, "cluster");
  const basePort = await findBasePort(nodeCount);
  log("starting a three-node cluster on a local chain");
  const cluster = await startCluster({ dataDir, nodeCount, basePort });
  try {
    const document = await runScenario(cluster, { folder, image, tell: log });
    return {
      exitCode: exitCodes.done,
      document,
      text: "The contract paid against the members' signatures, without trusting any single key or leader.",
    };
  } finally {
    await cluster.stop();
    await rm(folder, { recursive: true, force: true });
  }
}

type ScenarioOptions = {
  readonly folder: string;
  readonly image: string | undefined;
  readonly tell: (sentence: string) => void;
};

async function runScenario(
  cluster: Cluster,
  { folder, image, tell: log }: ScenarioOptions,
): Promise<object> {
  const { rpcUrl, nodes } = cluster;
  const where = { cluster: nodes.map(({ url }) => url), rpc: rpcUrl, dataDir: folder };
  const creator = await openJobs({ ...where, key: join(folder, "creator.key") });
  const worker = await openJobs({ ...where, key: join(folder, "worker.key") });
  const input = join(folder, "book.txt");
  await writeFile(input, book);
  const program =
    image === undefined
      ? { module, command: [] }
      : { image, command: ["sh", "-c", "cat /inputs/* | wc -w > /output/words"] };
  const jobSpec = {
    ...program,
    inputs: [input],
    reward,
    hours: 1,
    review: 1,
    replication: 1,
    tier: "fast" as const,
    cpu: 1,
    memoryMb: 256,
    verifiedOnly: false,
    network: false,
    env: {},
  };
  const { id } = await postJob(creator, jobSpec, log);

  const before = await worker.account.balance();
  const leaving = new AbortController();
  const working = runWorker({
    market: worker.market,
    content: worker.content,
    contact: null,
    minReward: 0n,
    policy: null,
    say: log,
    jobsMax: 1,
    finishing: leaving.signal,
    leaving: leaving.signal,
    capabilities: {
      cpu: 1,
      memoryMb: 512,
      gpuModel: null,
      vramMb: 0,
      network: false,
      docker: image !== undefined,
      wasm: true,
    },
    programs: {
      wasm: createWasmProgram(worker.content),
      ...(image !== undefined && { docker: createContainerProgram(workerId(worker.market)) }),
    },
  });
  await killLeader(cluster, log);
  await working;
  const { result } = await creator.market.ask<{ readonly result: readonly [string] }>(
    "GET /api/v1/jobs/:id",
    { params: { id } },
  );
  const counted = Buffer.from(
    await creator.content.fetch(result[0], AbortSignal.timeout(requestTimeoutMs)),
  ).toString("utf8");
  if (Number(counted) !== words)
    throw new Error(`expected ${words} words, the worker says ${counted}`);
  await creator.market.signedCall("POST /api/v1/jobs/:id/confirm", { quality: 100 }, { id });
  log(`${id}: its creator confirms that the book has ${words} words`);
  await killLeader(cluster, log);
  const { paid } = await settleJob(creator, id);
  const after = await createAccount(
    await loadOrCreateKey(join(folder, "worker.key")),
    createRpcEndpoint(rpcUrl, 0, requestTimeoutMs),
  ).balance();
  if (after - before !== reward)
    throw new Error(`the worker got ${after - before} wei, not ${reward}`);
  log(`the contract has paid ${Value.formatEther(reward)} ether to ${paid}, to the wei`);
  return { id, worker: paid, reward: reward.toString(), result };
}

async function killLeader(cluster: Cluster, log: ScenarioOptions["tell"]): Promise<void> {
  const position = await findLeader(cluster);
  await cluster.kill(position, "SIGKILL");
  log(`${cluster.nodes[position]?.name} led, and is killed`);
  await cluster.restart(position);
  await cluster.waitUntilServing(serveTimeoutMs);
}

async function findLeader({ nodes }: Cluster): Promise<number> {
  const { text } = await get(`${nodes[0]?.url}/status`, requestTimeoutMs);
  const { leader } = JSON.parse(text) as { readonly leader: { readonly endpoint: string } | null };
  return Math.max(
    0,
    nodes.findIndex(({ url }) => url === leader?.endpoint),
  );
}
