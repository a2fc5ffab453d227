/** Checks the chain's endpoints: each by itself, and whether they agree. */
import { readBlock, readNewestBlock } from "../../../node/src/chain/contract/contractReader.ts";
import { type Endpoint, hexNumber, parseResult } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Block } from "../../../node/src/runtime/ports.ts";
import { describeError } from "../../lib/failure.ts";
import { withRateLimitRetries } from "../../lib/patientEndpoint.ts";
import { type Diagnosis, doubtful, failure, healthy } from "./diagnosis.ts";

/** Calls that a node may make within a second or two, when it loses its leader. */
const burst = 20;
/** Some weeks on most chains. An endpoint that still has the state of then keeps all states. */
const oldBlocks = 100_000n;
/** Nodes let endpoints lag behind one another by a few blocks. */
const lagMax = 5;
const clockMsMax = 15_000;

type EndpointView = {
  readonly endpoint: Endpoint;
  readonly chainId: string;
  readonly newest: Block;
};

/**
 * @param quorum how many must agree
 * @param rateLimitWaitMs how long to wait for a rate limit to pass
 */
export async function checkChain(
  endpoints: readonly Endpoint[],
  quorum: number,
  rateLimitWaitMs: number,
): Promise<readonly Diagnosis[]> {
  const results = await Promise.all(endpoints.map((one) => checkEndpoint(one, rateLimitWaitMs)));
  const seen = results.flatMap(({ seen: one }) => (one === null ? [] : [one]));
  const [diagnosis, agreeing] = await checkAgreement(seen, quorum);
  const newest = agreeing.map((one) => one.newest.timestampMs);
  return [
    ...results.map((result) => result.diagnosis),
    diagnosis,
    ...(newest.length === 0 ? [] : [checkClock(Math.max(...newest))]),
  ];
}

async function checkEndpoint(
  bare: Endpoint,
  rateLimitWaitMs: number,
): Promise<{ readonly seen: EndpointView | null; readonly diagnosis: Diagnosis }> {
  const endpoint = withRateLimitRetries(bare, rateLimitWaitMs);
  const { name } = endpoint;
  try {
    const startedMs = performance.now();
    const chainId = parseResult(hexNumber, await endpoint.call("eth_chainId", []), "eth_chainId");
    const ms = Math.round(performance.now() - startedMs);
    const newest = await readNewestBlock(endpoint);
    const seen = { endpoint, chainId, newest };
    const refused = await checkRateLimit(bare);
    const found = `chain ${BigInt(chainId)}, block ${newest.number}, ${ms} ms`;
    if (refused !== null) {
      const remedy = "take a plan with a higher rate, or another endpoint";
      return { seen, diagnosis: doubtful(name, `${found}, ${refused}`, remedy) };
    }
    const past = (await hasOldState(endpoint, newest.number))
      ? "keeps old states"
      : "keeps recent states, which is enough";
    return { seen, diagnosis: healthy(name, `${found}, ${past}`) };
  } catch (error) {
    const remedy = "check its URL and key, or replace it in RPC_URLS";
    return { seen: null, diagnosis: failure(name, describeError(error), remedy) };
  }
}

async function checkRateLimit(endpoint: Endpoint): Promise<string | null> {
  const calls = Array.from({ length: burst }, () => endpoint.call("eth_blockNumber", []));
  const failed = (await Promise.allSettled(calls)).filter(({ status }) => status === "rejected");
  return failed.length === 0 ? null : `refused ${failed.length} of ${burst} calls at once`;
}

async function hasOldState(endpoint: Endpoint, newest: bigint): Promise<boolean> {
  const old = newest > oldBlocks ? newest - oldBlocks : 0n;
  const nobody = `0x${"00".repeat(20)}`;
  const call = endpoint.call("eth_getBalance", [nobody, `0x${old.toString(16)}`]);
  return await call.then(
    () => true,
    () => false,
  );
}

/** Compares the newest block that all of them have. */
async function checkAgreement(
  seen: readonly EndpointView[],
  quorum: number,
): Promise<readonly [Diagnosis, readonly EndpointView[]]> {
  const check = "endpoints";
  const numbers = seen.map(({ newest }) => Number(newest.number));
  const common = Math.min(...numbers);
  const apart = Math.max(...numbers) - common;
  const keys = await Promise.all(
    seen.map(async ({ endpoint, chainId }) => {
      const block = await readBlock(endpoint, BigInt(common)).catch(() => null);
      return `${BigInt(chainId)} ${block?.hash ?? "none"}`;
    }),
  );
  const sets = [...new Set(keys)].map((key) => seen.filter((_, at) => keys[at] === key));
  const [most = []] = sets.sort((a, b) => b.length - a.length);
  const found = `${most.length} of ${seen.length} that answer agree, ${quorum} must`;
  if (most.length < quorum) {
    const remedy =
      "fix or replace the others: nodes follow no change of leader or members until then";
    return [failure(check, found, remedy), most];
  }
  if (most.length < seen.length || apart > lagMax) {
    const lag = `, ${apart} blocks apart`;
    return [doubtful(check, `${found}${lag}`, "replace those that differ or lag"), most];
  }
  return [healthy(check, found), most];
}

function checkClock(newestMs: number): Diagnosis {
  const aheadMs = newestMs - Date.now();
  const seconds = Math.abs(Math.round(aheadMs / 1_000));
  if (aheadMs <= clockMsMax) return healthy("clock", `the newest block is ${seconds} s old`);
  const found = `it is ${seconds} s behind the newest block`;
  return failure("clock", found, "set this machine's clock by NTP; a CVM's follows secure_time");
}
