/** Measures anchored puts behind a sidecar, in the production shape. ../README.md has the method. */
import { type ClientHttp2Session, connect } from "node:http2";
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { providerAccounts } from "../../../clusterAccess/addresses.ts";
import { findBasePort } from "../../../clusterAccess/ports.ts";
import { rejectOnAbort } from "../../../lib/interruption.ts";
import { percentile } from "../../../lib/percentile.ts";
import { printError } from "../../../lib/terminal.ts";
import type { Cluster } from "../../../local/clusterType.ts";
import { startCluster } from "../../../local/launch.ts";
import { generatedPasswordEnvironment } from "../../productionApp.ts";
import { mineAtInterval } from "../recovery/chain.ts";
import { createProviderCalls, type ProviderCalls } from "../sidecars/providerCalls.ts";
import { timePut } from "./put.ts";

type Latency = { readonly p50Ms: number; readonly p99Ms: number; readonly maxMs: number };

export type AnchoredRow = {
  readonly blockSeconds: number;
  /** How many anchored puts each round sends at once. */
  readonly calls: number;
  readonly anchored: Latency;
  /** Plain puts on the same connection, while anchored ones wait and between the rounds. */
  readonly plain: { readonly during: Latency; readonly between: Latency };
  /** The most in one round. Every transaction counts, even a failed one. */
  readonly anchorsMax: number;
  /** The mean of the rounds. */
  readonly gas: number;
  /** All members' calls to one provider, as the mean of the rounds and providers. */
  readonly rpcCalls: number;
};

type Options = {
  readonly blockTimes: readonly number[];
  readonly dataDir: string;
  readonly signal: AbortSignal;
};
type Bed = {
  readonly session: ClientHttp2Session;
  readonly rpc: Endpoint;
  readonly providerCalls: ProviderCalls;
};

const nodeCount = 3;
const callCounts = [1, 100];
const rounds = 5;
const restMs = 1_000;
const plainPauseMs = 10;
const rpcTimeoutMs = 30_000;
const nodeEnvironment = {
  ...generatedPasswordEnvironment,
  CHAIN_POLL_MS: "60000",
  ANCHOR_EVERY_MS: "3600000",
};
const receiptsSchema = z.array(z.object({ gasUsed: z.coerce.number() }));

export async function measureAnchored(options: Options): Promise<readonly AnchoredRow[]> {
  const { blockTimes, dataDir, signal } = options;
  const providerCalls = createProviderCalls();
  await using cluster = await startCluster(
    {
      dataDir,
      basePort: await findBasePort(nodeCount),
      nodeCount,
      tls: true,
      production: true,
      nodeEnvironment,
      report: printError,
      onProviderCall: providerCalls.record,
    },
    signal,
  );
  return await Promise.race([measure(cluster, providerCalls, blockTimes), rejectOnAbort(signal)]);
}

async function measure(
  cluster: Cluster,
  providerCalls: ProviderCalls,
  blockTimes: readonly number[],
): Promise<readonly AnchoredRow[]> {
  const { url } = await cluster.startSidecar({ number: 1, app: "lab", roles: [] });
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, rpcTimeoutMs);
  // The calls report a broken connection.
  const session = connect(url).on("error", () => undefined);
  const rows: AnchoredRow[] = [];
  try {
    // The first anchor costs more gas, and the first calls run slower code.
    await putAtOnce(session, Math.max(...callCounts));
    await timePlainPuts(session, pause(3 * restMs));
    for (const blockSeconds of blockTimes) {
      printError(`measuring with a block every ${blockSeconds} s`);
      const stopMining = await mineAtInterval(rpc, blockSeconds);
      for (const calls of callCounts)
        rows.push(await measureRow({ session, rpc, providerCalls }, blockSeconds, calls));
      await stopMining();
    }
    return rows;
  } finally {
    session.destroy();
  }
}

async function measureRow(bed: Bed, blockSeconds: number, calls: number): Promise<AnchoredRow> {
  const { session, rpc, providerCalls } = bed;
  const anchored: number[] = [];
  const during: number[] = [];
  const between: number[] = [];
  const gasByRound: number[][] = [];
  const callsBefore = providerCalls.count(providerAccounts.members);
  for (let round = 0; round < rounds; round += 1) {
    const blockBefore = Number(await rpc.call("eth_blockNumber", []));
    const puts = putAtOnce(session, calls);
    during.push(...(await timePlainPuts(session, puts)));
    anchored.push(...(await puts));
    // A round ends just after a block, so a fixed pause would always hit the same moment between two blocks.
    const rest = pause(restMs + (1_000 * blockSeconds * round) / rounds);
    between.push(...(await timePlainPuts(session, rest)));
    gasByRound.push(await listGasAfter(rpc, blockBefore));
  }
  return {
    blockSeconds,
    calls,
    anchored: summarize(anchored),
    plain: { during: summarize(during), between: summarize(between) },
    anchorsMax: Math.max(...gasByRound.map(({ length }) => length)),
    gas: gasByRound.flat().reduce((sum, gas) => sum + gas, 0) / rounds,
    rpcCalls: (providerCalls.count(providerAccounts.members) - callsBefore) / rounds,
  };
}

function putAtOnce(session: ClientHttp2Session, count: number): Promise<number[]> {
  const keys = Array.from({ length: count }, (_, index) => `anchored/${index}`);
  return Promise.all(keys.map((key) => timePut(session, key, { anchored: "0" })));
}

async function timePlainPuts(session: ClientHttp2Session, until: Promise<unknown>) {
  const ended = Promise.allSettled([until]).then(() => true);
  const latencies: number[] = [];
  do latencies.push(await timePut(session, "plain"));
  while (!(await Promise.race([ended, pause(plainPauseMs, false)])));
  return latencies;
}

/** @returns the gas of each transaction in the later blocks */
async function listGasAfter(rpc: Endpoint, block: number): Promise<number[]> {
  const head = Number(await rpc.call("eth_blockNumber", []));
  const gas: number[] = [];
  for (let number = block + 1; number <= head; number += 1) {
    const receipts = await rpc.call("eth_getBlockReceipts", [`0x${number.toString(16)}`]);
    gas.push(...receiptsSchema.parse(receipts).map(({ gasUsed }) => gasUsed));
  }
  return gas;
}

function summarize(latencies: readonly number[]): Latency {
  const sorted = latencies.toSorted((a, b) => a - b);
  return {
    p50Ms: percentile(sorted, 0.5),
    p99Ms: percentile(sorted, 0.99),
    maxMs: percentile(sorted, 1),
  };
}
