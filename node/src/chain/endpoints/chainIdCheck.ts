/** A node that has started without the chain takes the chain's id from its disk, and compares it once an endpoint responds. */
import { unreachable } from "../errors.ts";
import { type Endpoint, hexCount, parseResult } from "./rpc.ts";

/**
 * An endpoint that serves another chain counts as unreachable.
 *
 * @param getAssumedId returns null unless the node has started without the chain
 */
export function withChainIdCheck(
  { name, call }: Endpoint,
  getAssumedId: () => number | null,
): Endpoint {
  let isChecked = false;

  async function check(assumedId: number): Promise<void> {
    const id = Number(parseResult(hexCount, await call("eth_chainId", []), "eth_chainId"));
    isChecked = id === assumedId;
    if (isChecked) return;
    throw unreachable(
      `${name} serves chain ${id}, but this node started from a stored view of chain ${assumedId}: check RPC_URLS`,
    );
  }

  return {
    name,
    call(...args) {
      const assumedId = isChecked ? null : getAssumedId();
      return assumedId === null ? call(...args) : check(assumedId).then(() => call(...args));
    },
  };
}
