/** Decides how many of its RPC endpoints `connect` needs. */
import { isRemotePlaintext, rpcUrls } from "../../../node/src/config/rpcUrls.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { VerifyOptions } from "../verify/options.ts";

type RpcOptions = Pick<VerifyOptions, "rpc" | "rpcPlaintext">;

/**
 * A majority, as for nodes: one of one, both of two, and two of three. That is safe only under the nodes' rules for
 * URLs, because otherwise one party could respond for several endpoints. With any other list, all have to agree.
 *
 * @param endpointCount the length of `rpc`, or of the local cluster's list if `rpc` is empty
 */
export function chooseRpcQuorum(options: RpcOptions, endpointCount: number): number {
  return findRpcProblem(options) === null ? quorumSize(endpointCount) : endpointCount;
}

/** @returns why a node would refuse these URLs, or null. It repeats no URL, which may contain an API key. */
export function findRpcProblem(options: RpcOptions): string | null {
  if (options.rpc.length === 0) return null;
  // The nodes' list is separated by commas, but a single URL may contain one.
  const list = options.rpc.map((url) => url.replaceAll(",", "%2C")).join();
  return findPlaintextProblem(options) ?? rpcUrls.safeParse(list).error?.issues[0]?.message ?? null;
}

/** @returns null unless an endpoint's responses could be forged on their way */
export function findPlaintextProblem({ rpc, rpcPlaintext }: RpcOptions): string | null {
  const index = rpcPlaintext ? -1 : rpc.findIndex(isRemotePlaintext);
  if (index < 0) return null;
  return `entry ${index + 1} is plain http to another machine, so its responses can be forged; expected https, or --rpc-plaintext`;
}
