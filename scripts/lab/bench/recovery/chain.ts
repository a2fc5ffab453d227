/** Slows down or stops the chain of a benchmark's cluster. */
import { setTimeout as delay } from "node:timers/promises";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";

/** The seconds between blocks, or no chain at all. */
export type ChainCondition = number | "stopped";

export type BenchChain = {
  /** @returns a function that makes the chain mine a block for each transaction again */
  impair(condition: ChainCondition): Promise<() => Promise<void>>;
  /**
   * Resolves once the contract names the member that leads.
   * @throws Error on timeout
   */
  waitUntilLeaderIsRecorded(): Promise<void>;
};

export function describeChainCondition(condition: ChainCondition): string {
  return condition === "stopped" ? "chain stopped" : `${condition} s blocks`;
}

/**
 * Mines a block at each interval from now on, and none in between. The timer runs here, because a running anvil accepts
 * only whole seconds.
 *
 * @returns a function that makes the chain mine a block for each transaction again
 */
export async function mineAtInterval(rpc: Endpoint, seconds: number): Promise<() => Promise<void>> {
  await rpc.call("evm_setAutomine", [false]);
  const stopping = new AbortController();
  const waitForNextBlock = () =>
    delay(seconds * 1_000, true, { signal: stopping.signal, ref: false }).catch(() => false);
  async function keepMining(): Promise<void> {
    while (await waitForNextBlock()) await rpc.call("evm_mine", []);
  }
  const mining = keepMining();
  // The returned function reports a failure.
  mining.catch(() => undefined);
  return async () => {
    stopping.abort();
    await mining;
    await rpc.call("evm_setAutomine", [true]);
    await rpc.call("evm_mine", []);
  };
}
