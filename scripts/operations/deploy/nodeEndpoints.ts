/** Tries the RPC endpoints that the members get, with their keys. A node without a quorum of them never serves. */
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  countKeysNeeded,
  isLoopback,
  readRpcKeys,
  withKeys,
} from "../../../node/src/config/rpcUrls.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { describeError } from "../../lib/failure.ts";
import { withRateLimitRetries } from "../../lib/patientEndpoint.ts";
import { printError } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import type { Deployment } from "./deployment.ts";
import { exampleHost } from "./endpointQuorum.ts";
import type { DeployOptions } from "./options.ts";

type Deployed = Pick<Deployment, "chainId" | "values" | "furtherServices">;
type Options = Pick<DeployOptions, "rpc" | "unlocked" | "despiteSilence">;
/** An endpoint that fails here may still serve the CVMs, but one that is wrong does not. */
type Fault = { readonly kind: "wrong" | "failed"; readonly text: string };

const callTimeoutMs = 15_000;

/** @param keyLists each member's RPC_KEYS; empty where that is not known */
export async function findEndpointProblems(
  deployment: Deployed,
  options: Options,
  keyLists: readonly string[],
): Promise<readonly string[]> {
  const { RPC_URLS = "", RPC_QUORUM = "" } = deployment.values;
  const urls = RPC_URLS.split(",").map((url) => url.trim());
  const quorum = Number(RPC_QUORUM) || quorumSize(urls.length);
  const problems = [...new Set(keyLists)].map(async (keyList) => {
    const keys = readRpcKeys(keyList) ?? [];
    const filled = keys.length < countKeysNeeded(urls) ? urls : withKeys(urls, keys);
    const results = await Promise.all(
      filled.map((url, position) => findFault(url, position, deployment, options)),
    );
    const faults = results.filter((fault) => fault !== null);
    const lacksQuorum = urls.length - faults.length < quorum && !options.despiteSilence;
    const remedy = `members need ${quorum} that work: check the URL and RPC_KEYS, or pass --despite-silence if only the CVMs can reach it`;
    return faults.flatMap(({ kind, text }) => {
      if (kind === "wrong") return `RPC_URLS: ${text}`;
      if (lacksQuorum) return `RPC_URLS: ${text}; ${remedy}`;
      if (!options.despiteSilence)
        printError(`warning: RPC_URLS: ${text}; the members will have one spare endpoint fewer`);
      return [];
    });
  });
  return [...new Set((await Promise.all(problems)).flat())];
}

/** Nothing outside this machine is contacted for a development chain. */
export function isDevelopmentChain({ rpc, unlocked }: Options): boolean {
  return unlocked !== undefined || isLoopback(rpc);
}

async function findFault(
  url: string,
  position: number,
  { chainId, furtherServices }: Deployed,
  options: Options,
): Promise<Fault | null> {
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
  const rpc = withRateLimitRetries(createRpcEndpoint(url, position, callTimeoutMs), callTimeoutMs);
  try {
    const found = await createViemActions(rpc).getChainId();
    if (found === chainId) return null;
    return { kind: "wrong", text: `${entry} is on chain ${found}; expected chain ${chainId}` };
  } catch (error) {
    return { kind: "failed", text: describeError(error) };
  }
}
