/** What `/health?verbose` says about the room in the store. */
import { isNearlyFull, isWatched } from "../../stateMachine/owners/report.ts";
import { CallError } from "../calls/calls.ts";
import type { NodeApi } from "../nodeApi.ts";

export type SpaceHealth = {
  readonly isFull: boolean;
  readonly nearlyFull: readonly { readonly owner: string; readonly percent: number }[];
};

/** @returns null until the member has caught up */
export function getSpaceHealth(store: Pick<NodeApi["store"], "size">): SpaceHealth | null {
  try {
    const { isFull, shares } = store.size();
    const reports = shares.report().filter((report) => isWatched(report) && isNearlyFull(report));
    const nearlyFull = reports.map(({ owner, usedBytes, shareBytes }) => ({
      owner,
      percent: Math.min(100, Math.round((100 * usedBytes) / shareBytes)),
    }));
    return { isFull, nearlyFull };
  } catch (error) {
    if (error instanceof CallError) return null;
    throw error;
  }
}
