/** What `/health?verbose` says about the room in the store. */
import { isNearlyFull, isWatched } from "../../stateMachine/owners/report.ts";
import { CallError } from "../calls/calls.ts";
import type { NodeApi } from "../nodeApi.ts";

export type SpaceHealth = {
  readonly isFull: boolean;
  readonly nearlyFull: readonly { readonly owner: string; readonly percent: number }[];
  readonly unfinishedDrops: readonly { readonly owner: string; readonly scope: string }[];
};

/** @returns null until the member has caught up */
export function getSpaceHealth(store: Pick<NodeApi["store"], "size">): SpaceHealth | null {
  try {
    const { isFull, shares } = store.size();
    const all = shares.report();
    const reports = all.filter((report) => isWatched(report) && isNearlyFull(report));
    const nearlyFull = reports.map(({ owner, usedBytes, shareBytes }) => ({
      owner,
      percent: Math.min(100, Math.round((100 * usedBytes) / shareBytes)),
    }));
    const unfinishedDrops = all.flatMap(({ owner, unfinishedDrop: scope }) =>
      scope === null ? [] : { owner, scope },
    );
    return { isFull, nearlyFull, unfinishedDrops };
  } catch (error) {
    if (error instanceof CallError) return null;
    throw error;
  }
}
