/**
 * Finds out whether the members' disks are too full for more keys. That is the case when the members with free space
 * are not a majority. A single full disk does not cause writes to be refused: its member falls behind, and the other
 * members continue.
 *
 * A member that does not respond counts as having free space, because its absence does not make writes fail for lack of
 * space.
 */
import type { Boot } from "../../consensus/state/ids.ts";
import type { ServingLeader } from "../calls/currentLeader.ts";
import type { Log } from "../ports.ts";
import type { DiskRoom } from "./storeFiles.ts";

export type DiskSpaceMonitorOptions = {
  /** The other members of the roster. */
  readonly listOtherMembers: () => readonly Boot[];
  readonly measureOwnRoom: () => Promise<DiskRoom>;
  readonly measureRoom: (member: Boot) => Promise<DiskRoom | null>;
  readonly nowMs: () => number;
  readonly log: Pick<Log, "info" | "error">;
};

export type DiskSpaceMonitor = {
  /** The result may be slightly stale. Calls to this method make the checks frequent. */
  areFull(): boolean;
  /** Whether writes must slow down until history and garbage are freed. */
  areReclaiming(): boolean;
  /** How much free space a majority has beyond its reserve; infinite if that is not known. */
  spareBytes(): number;
  sweep(serving: Pick<ServingLeader, "isSelf"> | null): void;
};

const checkEveryMs = 500;
/** Other programs may fill the disks of an idle cluster, so its leader still checks at this interval. */
const idleCheckEveryMs = 5_000;
const unknownRoom: DiskRoom = { level: "free", spareBytes: Number.POSITIVE_INFINITY };
const ranks = { full: 0, reclaiming: 1, free: 2 } as const;

export function createDiskSpaceMonitor(options: DiskSpaceMonitorOptions): DiskSpaceMonitor {
  const { nowMs, log } = options;
  /** A majority has at least this much room. */
  let room = unknownRoom;
  let [isRequested, isChecking] = [false, false];
  let checkedMs = Number.NEGATIVE_INFINITY;

  async function check(): Promise<void> {
    const responses = await Promise.all([
      options.measureOwnRoom(),
      ...options.listOtherMembers().map(options.measureRoom),
    ]);
    const rooms = responses
      .filter((response) => response !== null)
      .sort((a, b) => ranks[a.level] - ranks[b.level] || a.spareBytes - b.spareBytes);
    const wereFull = room.level === "full";
    room = rooms[Math.ceil(responses.length / 2) - 1] ?? unknownRoom;
    [checkedMs, isChecking] = [nowMs(), false];
    if ((room.level === "full") === wereFull) return;
    const full = rooms.filter(({ level }) => level === "full").length;
    if (wereFull) log.info({ event: "resolved" }, "enough disks have free space again");
    else log.error({ full }, "too many disks are nearly full: delete keys, or enlarge the disks");
  }

  return {
    areFull() {
      isRequested = true;
      return room.level === "full";
    },
    areReclaiming: () => room.level === "reclaiming",
    spareBytes: () => room.spareBytes,
    sweep(serving) {
      const isFrequent = isRequested || room.level !== "free";
      if (isChecking || nowMs() - checkedMs < (isFrequent ? checkEveryMs : idleCheckEveryMs))
        return;
      if (!isFrequent && serving?.isSelf !== true) {
        // If this member leads later, it must not compact by an old figure.
        room = unknownRoom;
        return;
      }
      [isRequested, isChecking] = [false, true];
      void check();
    },
  };
}
