/** Reads the contract for all waiting calls together, and less often while its anchor does not move. */
import { setTimeout as pause } from "node:timers/promises";
import type { ContractView } from "../../consensus/state/contractView.ts";
import { ClusterError } from "../../errors.ts";
import type { AnchoringChain } from "./options.ts";

export type AnchorView = ContractView & { readonly settledIndex: number };

const spacing = { firstMs: 100, maxMs: 3_000 } as const;

/** @returns a function that resolves with what a quorum of endpoints shows at one block; null if the read has failed */
export function createAnchorReader(chain: AnchoringChain): () => Promise<AnchorView | null> {
  let reading: Promise<AnchorView | null> | null = null;
  let highestIndex = 0;
  let spacingMs = 0;
  let lastReadMs = 0;

  async function read(): Promise<AnchorView | null> {
    await pause(Math.max(0, lastReadMs + spacingMs - performance.now()));
    spacingMs = Math.min(Math.max(2 * spacingMs, spacing.firstMs), spacing.maxMs);
    try {
      // The view comes second, so that it shows a reorganisation in between.
      const settledIndex = await chain.readSettledAnchorIndex();
      const { view } = await chain.read();
      if (view.anchor !== null && view.anchor.index > highestIndex) {
        highestIndex = view.anchor.index;
        spacingMs = 0;
      }
      return { ...view, settledIndex };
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
