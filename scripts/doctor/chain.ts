/** Checks each RPC endpoint of the chain, and whether the endpoints agree with each other. */

import { readBlock, readNewestBlock } from "../../node/src/chain/contract/contractReader.ts";
import { type Endpoint, hexNumber, parseResult } from "../../node/src/chain/endpoints/rpc.ts";
import { findBlockByAge } from "../../node/src/lib/blockSearch.ts";
import type { Block } from "../../node/src/runtime/ports.ts";
import { describeGaps, type EndpointUse, probeEndpoint } from "../deploy/checks/endpointProbes.ts";
import { type Diagnosis, doubtful, failure, healthy, unjudged } from "../diagnoses/diagnosis.ts";
import { describeError } from "../lib/failure.ts";
import { withReadRetries } from "../lib/patientEndpoint.ts";

/** The number of calls that a node may make within a second or two when it loses its leader. */
const burstCalls = 20;
/** An endpoint that still has state this old is an archive node. */
const archiveAgeMs = 7 * 86_400_000;
/** Nodes let endpoints lag behind one another by a few seconds, or by two blocks if that is longer. */
const lagMax = { seconds: 10, blocks: 2 } as const;
const clockSkewMsMax = 15_000;

type EndpointView = {
  readonly endpoint: Endpoint;
  readonly chainId: string;
  readonly latestBlock: Block;
};

/**
 * @param quorum how many endpoints must agree
 * @param rateLimitWaitMs how long to wait for a rate limit to pass
 */
export async function checkChain(
  endpoints: readonly Endpoint[],
  quorum: number,
  rateLimitWaitMs: number,
): Promise<readonly Diagnosis[]> {
  const results = await Promise.all(endpoints.map((item) => checkEndpoint(item, rateLimitWaitMs)));
  const views = results.flatMap(({ view: item }) => (item === null ? [] : [item]));
  const [diagnosis, agreeing] = await checkAgreement(views, quorum);
  const newest = agreeing.map((item) => item.latestBlock.timestampMs);
  return [
    ...results.map((result) => result.diagnosis),
    diagnosis,
    ...(newest.length === 0 ? [] : [checkClock(Math.max(...newest))]),
  ];
}

async function checkEndpoint(
  rawEndpoint: Endpoint,
  rateLimitWaitMs: number,
): Promise<{ readonly view: EndpointView | null; readonly diagnosis: Diagnosis }> {
  const endpoint = withReadRetries(rawEndpoint, rateLimitWaitMs);
  const { name } = endpoint;
  try {
    const startedMs = performance.now();
    const chainId = parseResult(hexNumber, await endpoint.call("eth_chainId", []), "eth_chainId");
    const ms = Math.round(performance.now() - startedMs);
    const newest = await readNewestBlock(endpoint);
    const view = { endpoint, chainId, latestBlock: newest };
    const refused = await checkRateLimit(rawEndpoint);
    const summary = `chain ${BigInt(chainId)}, block ${newest.number}, ${ms} ms`;
    if (refused !== null) {
      const remedy = "use a plan with a higher rate limit, or another endpoint";
      return { view, diagnosis: doubtful(name, `${summary}, ${refused}`, remedy) };
    }
    const historyNote = (await hasOldState(endpoint, newest))
      ? "keeps old states"
      : "keeps recent states, which is enough";
    return { view, diagnosis: healthy(name, `${summary}, ${historyNote}`) };
  } catch (error) {
    const remedy = "check its URL and key, or replace it in RPC_URLS";
    return { view: null, diagnosis: failure(name, describeError(error), remedy) };
  }
}

/** The cluster may be serving through its other endpoints, so a gap is only a warning. */
export async function checkRequests(rpc: Endpoint, use: EndpointUse): Promise<Diagnosis> {
  const check = `${rpc.name}: requests`;
  const gaps = await probeEndpoint(rpc, use);
  if (gaps.length === 0) return healthy(check, "it serves each kind that the cluster sends");
  return gaps.some(({ result }) => result === "refused")
    ? doubtful(
        check,
        describeGaps(gaps),
        "use a plan that includes this, or replace it in RPC_URLS",
      )
    : unjudged(check, describeGaps(gaps), "run `doctor` again");
}

async function checkRateLimit(endpoint: Endpoint): Promise<string | null> {
  const calls = Array.from({ length: burstCalls }, () => endpoint.call("eth_blockNumber", []));
  const failed = (await Promise.allSettled(calls)).filter(({ status }) => status === "rejected");
  // Any call may fail by chance.
  return failed.length <= 1 ? null : `refused ${failed.length} of ${burstCalls} calls at once`;
}

async function hasOldState(endpoint: Endpoint, newest: Block): Promise<boolean> {
  const zeroAddress = `0x${"00".repeat(20)}`;
  try {
    const old = await findBlockByAge(newest, archiveAgeMs, (number) => readBlock(endpoint, number));
    await endpoint.call("eth_getBalance", [zeroAddress, `0x${(old?.number ?? 0n).toString(16)}`]);
    return true;
  } catch {
    return false;
  }
}

/** Compares the hash of the newest block that all endpoints have. */
async function checkAgreement(
  views: readonly EndpointView[],
  quorum: number,
): Promise<readonly [Diagnosis, readonly EndpointView[]]> {
  const check = "endpoints";
  const numbers = views.map(({ latestBlock: newest }) => Number(newest.number));
  const commonBlock = Math.min(...numbers);
  const spreadBlocks = Math.max(...numbers) - commonBlock;
  const keys = await Promise.all(
    views.map(async ({ endpoint, chainId }) => {
      const block = await readBlock(endpoint, BigInt(commonBlock)).catch(() => null);
      return `${BigInt(chainId)} ${block?.hash ?? "none"}`;
    }),
  );
  const groups = [...new Set(keys)].map((key) => views.filter((_, index) => keys[index] === key));
  const [largestGroup = []] = groups.sort((a, b) => b.length - a.length);
  const summary = `${largestGroup.length} of ${views.length} responding endpoints agree, ${quorum} required`;
  if (largestGroup.length < quorum) {
    const remedy =
      "fix or replace the others: until then, nodes cannot see changes of leader or membership";
    return [failure(check, summary, remedy), largestGroup];
  }
  const timesMs = views.map(({ latestBlock }) => latestBlock.timestampMs);
  const spreadSeconds = (Math.max(...timesMs) - Math.min(...timesMs)) / 1_000;
  const isLagging = spreadSeconds > lagMax.seconds && spreadBlocks > lagMax.blocks;
  if (largestGroup.length < views.length || isLagging) {
    const lag = `, ${spreadSeconds} s and ${spreadBlocks} blocks apart`;
    return [doubtful(check, `${summary}${lag}`, "replace those that differ or lag"), largestGroup];
  }
  return [healthy(check, summary), largestGroup];
}

function checkClock(newestMs: number): Diagnosis {
  const aheadMs = newestMs - Date.now();
  const seconds = Math.abs(Math.round(aheadMs / 1_000));
  if (aheadMs <= clockSkewMsMax) return healthy("clock", `the newest block is ${seconds} s old`);
  const summary = `it is ${seconds} s behind the newest block`;
  return failure("clock", summary, "set this machine's clock by NTP; a CVM's follows secure_time");
}
