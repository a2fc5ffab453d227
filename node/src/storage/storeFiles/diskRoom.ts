/**
 * Tracks how much of this member's disk is free beyond its reserve. The leader's checks keep that figure current. As it
 * shrinks, the member keeps less history, less garbage in its value files, and less of its log.
 */
import type { DiskRoom } from "../../runtime/state/storeFiles.ts";
import { isCompactionDone, type Store } from "../../store/store.ts";
import { measureReserve, readDiskSpace } from "./diskSpace.ts";

export type DiskRoomOptions = {
  readonly directory: string;
  readonly measureIndexBytes: () => number;
  /** The size of all value files, including those that wait for deletion. */
  readonly measureValueBytes: () => number;
  readonly onBelowReserve: () => void;
  readonly requestRewrite: () => void;
};

export type DiskRoomTracker = {
  measure(): Promise<DiskRoom>;
  /** As of the last measurement; infinite before the first. */
  spareBytes(): number;
  /** Call this regularly with the current store. */
  maintain(store: Store): void;
};

const rewriteEveryMs = 5_000;

export function trackDiskRoom(options: DiskRoomOptions): DiskRoomTracker {
  let spareBytes = Number.POSITIVE_INFINITY;
  let data: Store["data"] | null = null;
  let shouldRewrite = false;
  /** The compacted revision at the last rewrite since the disk fell below its reserve. */
  let rewrittenAt: number | null = null;
  let nextRewriteMs = 0;

  function measureReclaimable(): number {
    if (data === null) return 0;
    return options.measureValueBytes() - (data.fileBytes - data.historyFileBytes);
  }

  return {
    async measure() {
      const space = await readDiskSpace(options.directory);
      const reserveBytes = measureReserve(space);
      const missingBytes = reserveBytes + options.measureIndexBytes() - space.freeBytes;
      spareBytes = Math.max(0, -missingBytes);
      shouldRewrite = missingBytes > 0 && missingBytes < reserveBytes;
      if (missingBytes <= 0) {
        rewrittenAt = null;
        return { level: "free", spareBytes };
      }
      options.onBelowReserve();
      // Freeing space takes space, so half of the reserve is never lent to writes.
      const isTemporary = missingBytes <= Math.min(reserveBytes / 2, measureReclaimable());
      return { level: isTemporary ? "reclaiming" : "full", spareBytes };
    },
    spareBytes: () => spareBytes,
    maintain(store) {
      data = store.data;
      if (!shouldRewrite || rewrittenAt === store.compacted) return;
      if (performance.now() < nextRewriteMs || !isCompactionDone(store)) return;
      // Only a snapshot frees the log, and the compacted versions in the index.
      rewrittenAt = store.compacted;
      nextRewriteMs = performance.now() + rewriteEveryMs;
      options.requestRewrite();
    },
  };
}
