/** `demo work`: runs one job end to end, from depositing its reward in a contract to paying the worker. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as Value from "ox/Value";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { findBasePort } from "../../../clusterAccess/ports.ts";
import { get } from "../../../clusterAccess/request.ts";
import { exitCodes, type Result } from "../../../lib/command.ts";
import { elapsed } from "../../../lib/elapsed.ts";
import { loadOrCreateKey } from "../../../lib/key.ts";
import { printLine } from "../../../lib/terminal.ts";
import type { Cluster } from "../../../local/clusterType.ts";
import { startCluster } from "../../../local/launch.ts";
import { createAccount } from "../account.ts";
import { openJobs } from "../open.ts";
import { postJob } from "../post.ts";
import { settleJob } from "../settleJob.ts";
import { createContainerProgram } from "../worker/container.ts";
import { workerId } from "../worker/folders.ts";
import { createWasmProgram } from "../worker/wasm.ts";
import { runWorker } from "../worker/worker.ts";
import { command, type DemoOptions } from "./cli.ts";

const module = fileURLToPath(new URL("../../../commands/demo/words.wasm", import.meta.url));
const inputText = "It was the best of times, it was the worst of times.\n".repeat(10_000);
const expectedWordCount = 120_000;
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
    const document = await runScenario(cluster, { folder, image, log });
    return {
      exitCode: exitCodes.success,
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
  readonly log: (sentence: string) => void;
};

async function runScenario(
  cluster: Cluster,
  { folder, image, log }: ScenarioOptions,
): Promise<object> {
  const { rpcUrl, nodes } = cluster;
  const clusterOptions = { cluster: nodes.map(({ url }) => url), rpc: rpcUrl, dataDir: folder };
  const creator = await openJobs({ ...clusterOptions, key: join(folder, "creator.key") });
  const worker = await openJobs({ ...clusterOptions, key: join(folder, "worker.key") });
  const input = join(folder, "book.txt");
  await writeFile(input, inputText);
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

  const balanceBefore = await worker.account.balance();
  const workerAbort = new AbortController();
  const workerFinished = runWorker({
    market: worker.market,
    content: worker.content,
    contact: null,
    minReward: 0n,
    policy: null,
    log,
    jobsMax: 1,
    drainSignal: workerAbort.signal,
    abortSignal: workerAbort.signal,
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
  await workerFinished;
  const { result } = await creator.market.call<{ readonly result: readonly [string] }>(
    "GET /api/v1/jobs/:id",
    { params: { id } },
  );
  const reportedCount = Buffer.from(
    await creator.content.fetch(result[0], AbortSignal.timeout(requestTimeoutMs)),
  ).toString("utf8");
  if (Number(reportedCount) !== expectedWordCount)
    throw new Error(
      `expected ${expectedWordCount} words, but the worker reported ${reportedCount}`,
    );
  await creator.market.signedCall("POST /api/v1/jobs/:id/confirm", { quality: 100 }, { id });
  log(`${id}: its creator confirms that the book has ${expectedWordCount} words`);
  await killLeader(cluster, log);
  const { paid } = await settleJob(creator, id);
  const balanceAfter = await createAccount(
    await loadOrCreateKey(join(folder, "worker.key")),
    createRpcEndpoint(rpcUrl, 0, requestTimeoutMs),
  ).balance();
  if (balanceAfter - balanceBefore !== reward)
    throw new Error(`the worker got ${balanceAfter - balanceBefore} wei, not ${reward}`);
  log(`the contract has paid ${Value.formatEther(reward)} ether to ${paid}, exactly the reward`);
  return { id, worker: paid, reward: reward.toString(), result };
}

async function killLeader(cluster: Cluster, log: ScenarioOptions["log"]): Promise<void> {
  const position = await findLeader(cluster);
  await cluster.kill(position, "SIGKILL");
  log(`${cluster.nodes[position]?.name} was the leader, and has been killed`);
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
