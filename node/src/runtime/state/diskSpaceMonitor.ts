/**
 * Finds out whether the members' disks are too full for more keys. That is the case when the members with free space
 * are not a majority. A single full disk does not cause writes to be refused: its member falls behind, and the other
 * members continue.
 *
 * A member that does not respond counts as having free space, because its absence does not make writes fail for lack of
 * space.
 */
import type { Boot } from "../../consensus/state/ids.ts";
import type { Log } from "../ports.ts";

export type DiskSpaceMonitorOptions = {
  /** The other members of the roster. */
  readonly listOtherMembers: () => readonly Boot[];
  readonly hasLocalFreeSpace: () => Promise<boolean>;
  readonly hasFreeSpace: (member: Boot) => Promise<boolean | null>;
  readonly nowMs: () => number;
  readonly log: Pick<Log, "info" | "error">;
};

export type DiskSpaceMonitor = {
  /**
   * The result may be slightly stale. Checks are triggered by calls to this method, so an idle cluster runs no checks.
   */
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
      options.hasLocalFreeSpace(),
      ...options.listOtherMembers().map(options.hasFreeSpace),
    ]);
    const full = responses.filter((hasFreeSpace) => hasFreeSpace === false).length;
    const wereFull = areFull;
    areFull = 2 * full >= responses.length;
    nextCheckMs = nowMs() + checkEveryMs;
    if (areFull === wereFull) return;
    if (!areFull) log.info({}, "enough disks have free space again");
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
