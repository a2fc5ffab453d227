/** Reads the contract for all waiting calls together, and less often while its anchor does not move. */
import { setTimeout as pause } from "node:timers/promises";
import type { ContractView } from "../../consensus/state/contractView.ts";
import { ClusterError } from "../../errors.ts";
import type { Chain } from "../ports.ts";

const spacing = { firstMs: 100, maxMs: 3_000 } as const;

/** @returns a function that resolves with what a quorum of endpoints shows at one block; null if the read has failed */
export function createAnchorReader(chain: Pick<Chain, "read">): () => Promise<ContractView | null> {
  let reading: Promise<ContractView | null> | null = null;
  let highestIndex = 0;
  let spacingMs = 0;
  let lastReadMs = 0;

  async function read(): Promise<ContractView | null> {
    await pause(Math.max(0, lastReadMs + spacingMs - performance.now()));
    spacingMs = Math.min(Math.max(2 * spacingMs, spacing.firstMs), spacing.maxMs);
    try {
      const { view } = await chain.read();
      if (view.anchor !== null && view.anchor.index > highestIndex) {
        highestIndex = view.anchor.index;
        spacingMs = 0;
      }
      return view;
    } catch (error) {
      if (error instanceof ClusterError) return null;
      throw error;
    } finally {
      lastReadMs = performance.now();
      reading = null;
    }
  }

  return () => {
    reading ??= read();
    return reading;
  };
}
