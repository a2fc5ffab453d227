/** Decides how many of its RPC endpoints `connect` needs. */
import { isRemotePlaintext, rpcUrls } from "../../../node/src/config/rpcUrls.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";

export type RpcQuorum = {
  readonly quorum: number;
  /** Why a majority is not enough, or the responses can be forged. It names no URL, which may contain an API key. */
  readonly warning: string | null;
};

/**
 * A majority, as for nodes: one of one, both of two, and two of three. That is safe only under the nodes' rules for
 * URLs, because otherwise one party could respond for several endpoints. With any other list, all have to agree.
 *
 * @param urls empty for the local cluster's one endpoint
 * @param allowsPlaintext like the nodes' `RPC_PLAINTEXT=allowed`
 */
export function chooseRpcQuorum(urls: readonly string[], allowsPlaintext: boolean): RpcQuorum {
  if (urls.length === 0) return { quorum: 1, warning: null };
  // The nodes' list is separated by commas, but a single URL may contain one.
  const list = urls.map((url) => url.replaceAll(",", "%2C")).join();
  const problem =
    (allowsPlaintext ? null : findPlaintextProblem(urls)) ??
    rpcUrls.safeParse(list).error?.issues[0]?.message;
  if (problem === undefined) return { quorum: quorumSize(urls.length), warning: null };
  const effect = urls.length > 2 ? ". Until then, all endpoints must respond and agree" : "";
  return { quorum: urls.length, warning: `warning: --rpc: ${problem}${effect}` };
}

/** @returns null unless an endpoint's responses could be forged on their way */
export function findPlaintextProblem(urls: readonly string[]): string | null {
  const index = urls.findIndex(isRemotePlaintext);
  if (index < 0) return null;
  return `entry ${index + 1} is plain http to another machine, so its responses can be forged; expected https, or --rpc-plaintext`;
}
