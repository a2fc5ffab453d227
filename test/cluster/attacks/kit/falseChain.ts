/** The chain as a host shows it to its node: the truth, except for the host's changes. */
import type { Lie } from "../../../../scripts/local/network/rpcProxy.ts";
import { startRpcProxy } from "../../../support/rpcProxy.ts";

export type FalseChain = {
  /** The value for RPC_URLS. */
  readonly url: string;
  /**
   * Replaces all earlier lies from now on; without arguments, shows the truth. Nodes ask again with the next block.
   */
  tell(...lies: readonly Lie[]): void;
  stop(): Promise<void>;
};

/** @param rpcUrl the real chain; it need not run yet */
export async function startFalseChain(rpcUrl: string): Promise<FalseChain> {
  const { url, tamper, stop } = await startRpcProxy(rpcUrl);
  return {
    url,
    stop,
    tell: (...lies) =>
      tamper(async (call, answer) =>
        lies.reduce((response, lie) => lie(call, response), await answer()),
      ),
  };
}
