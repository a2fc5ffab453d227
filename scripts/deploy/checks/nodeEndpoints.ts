/** Tries the RPC endpoints that the members get, with their keys. A node without a quorum of them never serves. */
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  countKeysNeeded,
  isLoopback,
  readRpcKeys,
  withKeys,
} from "../../../node/src/config/rpcUrls.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Deployment } from "../../deploymentState/deployment.ts";
import { describeError } from "../../lib/failure.ts";
import { withRateLimitRetries } from "../../lib/patientEndpoint.ts";
import { printError } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { DeployOptions } from "../options.ts";
import { describeGaps, probeEndpoint, toEndpointUse } from "./endpointProbes.ts";
import { exampleHost } from "./endpointQuorum.ts";

type Deployed = Pick<Deployment, "chainId" | "values" | "furtherServices"> &
  Partial<Pick<Deployment, "timelock" | "founder">>;
type Options = Pick<DeployOptions, "rpc" | "unlocked" | "despiteSilence">;
/**
 * An endpoint that has `failed` here may still serve the CVMs, but one that is `wrong` does not. One that is `unfit`
 * lacks a kind of request that members need, and one that is `limited` lacks only what they can do without.
 */
type Fault = { readonly kind: "wrong" | "failed" | "unfit" | "limited"; readonly text: string };

const callTimeoutMs = 15_000;
const planRemedy = "use another plan or provider";

/**
 * @param keyLists each member's RPC_KEYS; empty where that is not known
 * @param previous the folder's deployment before this run
 */
export async function findEndpointProblems(
  deployment: Deployed,
  options: Options,
  keyLists: readonly string[],
  previous: Pick<Deployment, "values"> | null,
): Promise<readonly string[]> {
  const { RPC_URLS = "", RPC_QUORUM = "" } = deployment.values;
  const urls = RPC_URLS.split(",").map((url) => url.trim());
  const quorum = Number(RPC_QUORUM) || quorumSize(urls.length);
  const { RPC_URLS: formerUrls = "" } = previous?.values ?? {};
  const inUse = formerUrls.split(",").map((url) => url.trim());
  const problems = [...new Set(keyLists)].map(async (keyList) => {
    const keys = readRpcKeys(keyList) ?? [];
    const filled = keys.length < countKeysNeeded(urls) ? urls : withKeys(urls, keys);
    const results = await Promise.all(
      filled.map((url, position) => findFault(url, position, deployment, options)),
    );
    const faults = results.filter((fault) => fault !== null);
    // Other URLs would need another compose hash, so a gap of one that is in use must not block a repair.
    const unusable = results.filter((fault, position) => {
      if (fault === null || fault.kind === "limited") return false;
      return fault.kind !== "unfit" || !inUse.includes(urls[position] ?? "");
    });
    const lacksQuorum = urls.length - unusable.length < quorum && !options.despiteSilence;
    const remedy = `members need ${quorum} that work: check the URL and RPC_KEYS, or pass --despite-silence if only the CVMs can reach it`;
    return faults.flatMap((fault) => {
      const { kind, text } = fault;
      if (kind === "wrong") return `RPC_URLS: ${text}`;
      if (lacksQuorum && unusable.includes(fault))
        return `RPC_URLS: ${text}; ${kind === "unfit" ? `members need ${quorum} that serve this: ${planRemedy}, or pass --despite-silence` : remedy}`;
      if (kind !== "failed") printError(`warning: RPC_URLS: ${text}; ${planRemedy}`);
      else if (!options.despiteSilence)
        printError(`warning: RPC_URLS: ${text}; the members will have one spare endpoint fewer`);
      return [];
    });
  });
  return [...new Set((await Promise.all(problems)).flat())];
}

/** The operator's endpoint also serves `verify` and `connect`. It can be changed at any time, so a gap is no refusal. */
export async function warnOfOwnEndpoint(deployment: Deployed, { rpc }: Options): Promise<void> {
  const use = { ...toEndpointUse(deployment), user: "verifiers" } as const;
  const gaps = await probeEndpoint(openEndpoint(rpc, 0), use);
  if (gaps.length > 0) printError(`warning: --rpc: ${describeGaps(gaps)}; ${planRemedy}`);
}

function openEndpoint(url: string, position: number): Endpoint {
  return withRateLimitRetries(createRpcEndpoint(url, position, callTimeoutMs), callTimeoutMs);
}

/** Nothing outside this machine is contacted for a development chain. */
export function isDevelopmentChain({ rpc, unlocked }: Options): boolean {
  return unlocked !== undefined || isLoopback(rpc);
}

async function findFault(
  url: string,
  position: number,
  deployment: Deployed,
  options: Options,
): Promise<Fault | null> {
  const { chainId, furtherServices } = deployment;
  const entry = `entry ${position + 1}`;
  const isDevelopment = isDevelopmentChain(options);
  if (isDevelopment && !isLoopback(url)) return null;
  if (!isDevelopment && isLoopback(url)) {
    const text = `${entry} is the node's own container; expected a URL that a CVM can reach`;
    return furtherServices === undefined ? { kind: "wrong", text } : null;
  }
  if (exampleHost.test(new URL(url).hostname))
    return { kind: "wrong", text: `${entry} is an example; expected your provider's URL` };
  if (countKeysNeeded([url]) > 0) return null;
  const rpc = openEndpoint(url, position);
  try {
    const found = await createViemActions(rpc).getChainId();
    if (found !== chainId)
      return { kind: "wrong", text: `${entry} is on chain ${found}; expected chain ${chainId}` };
    const gaps = await probeEndpoint(rpc, toEndpointUse(deployment));
    if (gaps.length === 0) return null;
    const kind = gaps.some(({ isRequired }) => isRequired) ? "unfit" : "limited";
    return { kind, text: `${entry}: ${describeGaps(gaps)}` };
  } catch (error) {
    return { kind: "failed", text: describeError(error) };
  }
}
