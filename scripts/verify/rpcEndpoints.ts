/** Chooses the RPC endpoints that `verify`, `connect` and `logs` read a cluster's contract from. */
import {
  countKeysNeeded,
  isLoopback,
  isRemotePlaintext,
  readRpcKeys,
  rpcUrls,
} from "../../node/src/config/rpcUrls.ts";
import { splitList } from "../../node/src/lib/list.ts";
import { type Deployment, readDeployment } from "../deploymentState/deployment.ts";
import { readEnvironment } from "../deploymentState/files.ts";
import { UsageError } from "../lib/command.ts";
import { getGivenContract } from "./findTarget.ts";
import type { VerifyOptions } from "./options.ts";

const defaultDir = "deployment";

/**
 * Without `--rpc`, the contract in the folder `deployment` is read from its members' own endpoints.
 *
 * @throws UsageError if one party could forge the contract
 */
export async function withRpcEndpoints<Options extends VerifyOptions>(
  options: Options,
): Promise<Options> {
  const contract = getGivenContract(options);
  const needsEndpoints = options.rpc.length === 0 && contract !== undefined;
  const deployment = needsEndpoints ? await readDeployment(defaultDir) : null;
  if (deployment !== null && deployment.contract === contract)
    return await withMembersEndpoints(options, defaultDir, deployment);
  requireIndependentEndpoints(options, "--rpc");
  return options;
}

/** The keys come from `RPC_KEYS`, or else from the members' files. @throws UsageError */
export async function withMembersEndpoints<Options extends VerifyOptions>(
  options: Options,
  dir: string,
  { values: { RPC_URLS = "" }, members }: Deployment,
): Promise<Options> {
  const rpc = splitList(RPC_URLS);
  requireIndependentEndpoints({ ...options, rpc }, `without --rpc, RPC_URLS in ${dir}`);
  const files = await Promise.all(Object.keys(members).map((name) => readEnvironment(dir, name)));
  const keys = [process.env, ...files].map(({ RPC_KEYS }) => RPC_KEYS).find(Boolean);
  const rpcKeys = readRpcKeys(keys ?? "") ?? [];
  const neededCount = countKeysNeeded(rpc);
  if (rpcKeys.length >= neededCount) return { ...options, rpc, rpcKeys };
  const problem = keys ? "is not valid, or has too few keys" : "is not set";
  throw new UsageError(
    `RPC_KEYS ${problem}: expected ${neededCount} for the deployment's RPC_URLS, separated by commas; or pass --rpc`,
  );
}

/**
 * The rules for a node's `RPC_URLS` hold, and a single endpoint must be on this machine. So a majority of the endpoints
 * is never one remote party. The messages repeat no URL, which may contain an API key.
 *
 * @param source names the list in messages
 * @throws UsageError
 */
export function requireIndependentEndpoints(
  { rpc, rpcPlaintext }: Pick<VerifyOptions, "rpc" | "rpcPlaintext">,
  source: string,
): void {
  if (rpc.length === 0) return;
  // The nodes' list is separated by commas, but a single URL may contain one.
  const list = rpc.map((url) => url.replaceAll(",", "%2C")).join();
  const problem = rpcUrls.safeParse(list).error?.issues[0]?.message;
  if (problem !== undefined) throw new UsageError(`${source}: ${problem}`);
  const plainIndex = rpcPlaintext ? -1 : rpc.findIndex(isRemotePlaintext);
  if (plainIndex >= 0) {
    throw new UsageError(
      `${source}: entry ${plainIndex + 1} is plain http to another machine, so its responses can be forged; expected https, or --rpc-plaintext`,
    );
  }
  if (rpc.length === 1 && !rpc.every(isLoopback)) {
    throw new UsageError(
      `${source}: a single provider could show you a fake cluster; expected endpoints of two or more providers, separated by commas. For the cluster in ${defaultDir}, the default is its RPC_URLS`,
    );
  }
}
