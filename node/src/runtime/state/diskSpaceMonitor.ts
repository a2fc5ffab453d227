/**
 * Finds out whether the members' disks are too full for more keys. That is so when the members with room are not a majority. A single full disk does not refuse writes: its member falls behind, and the others go on.
 *
 * A member that does not respond counts as having room, because writes do not fail for lack of space without it.
 */
import type { Boot } from "../../consensus/state/ids.ts";
import type { Log } from "../ports.ts";

export type DiskSpaceMonitorOptions = {
  /** The other members of the roster. */
  readonly others: () => readonly Boot[];
  readonly hasOwnRoom: () => Promise<boolean>;
  readonly hasRoom: (member: Boot) => Promise<boolean | null>;
  readonly nowMs: () => number;
  readonly log: Pick<Log, "info" | "error">;
};

export type DiskSpaceMonitor = {
  /** The result may be a moment old. Each call may start a new check, so an idle cluster makes none. */
  areFull(): boolean;
  sweep(): void;
};

const checkEveryMs = 500;

export function createDiskSpaceMonitor(options: DiskSpaceMonitorOptions): DiskSpaceMonitor {
  const { nowMs, log } = options;
  let areFull = false;
  let isRequested = false;
  let nextCheckMs = Number.NEGATIVE_INFINITY;

  async function check(): Promise<void> {
    const responses = await Promise.all([
      options.hasOwnRoom(),
      ...options.others().map(options.hasRoom),
    ]);
    const full = responses.filter((hasRoom) => hasRoom === false).length;
    const wereFull = areFull;
    areFull = 2 * full >= responses.length;
    nextCheckMs = nowMs() + checkEveryMs;
    if (areFull === wereFull) return;
    if (!areFull) log.info({}, "enough disks have room again");
    else log.error({ full }, "too many disks are nearly full: delete keys, or enlarge the disks");
  }

  return {
    areFull() {
      isRequested = true;
      return areFull;
    },
    sweep() {
      if (!(isRequested || areFull) || nowMs() < nextCheckMs) return;
      isRequested = false;
      nextCheckMs = Number.POSITIVE_INFINITY;
      void check();
    },
  };
}
