/**
 * One run of a member's process. Other boots of the same member may be running: a cloned machine has the same wallet
 * and is treated as the same member, but sees none of the original's containers. So a boot never starts an at-most-once
 * replica that another boot may have started.
 *
 * Safety assumes: if the cluster receives no heartbeats from a boot, that boot's replicas stop within
 * `certainlyStoppedAfterMs`. Either the boot or its guard stops them.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { certainlyStoppedAfterMs } from "../silence.ts";
import type { Member, Replica } from "../tables.ts";
import { nowMs as now } from "./guard.ts";

export type Boot = {
  /** Included in each of its heartbeats. */
  readonly id: string;
  /** Called on each poll with the cluster's current record of this member. */
  observe(self: Member | undefined): void;
  /**
   * Resolves to whether this boot may start the replica. An at-most-once replica belongs to the first boot that reports
   * anything about it, so this waits until the log records that boot.
   *
   * @param readReplica returns the replica's current row; undefined if the row was deleted
   */
  mayStart(readReplica: () => Replica | undefined, signal: AbortSignal): Promise<boolean>;
  /** Whether another boot may still be running a replica that has no container on this machine. */
  mayRunElsewhere(replica: Replica): boolean;
};

const pollIntervalMs = 50;

export function createBoot(nowMs: () => number = now): Boot {
  const id = randomUUID();
  let [heardSince, sinceMs]: [number | null, number] = [null, nowMs()];
  return {
    id,
    observe(self) {
      const latestHeardSince = self?.heardSince ?? null;
      if (latestHeardSince !== heardSince) [heardSince, sinceMs] = [latestHeardSince, nowMs()];
    },
    async mayStart(readReplica, signal) {
      for (;;) {
        const replica = readReplica();
        if (replica === undefined) return false;
        if (!replica.atMostOnce || replica.boot !== null) return !belongsToOtherBoot(replica);
        await pause(pollIntervalMs, undefined, { signal });
      }
    },
    // A lost replica has certainly stopped already.
    mayRunElsewhere: (replica) =>
      belongsToOtherBoot(replica) &&
      replica.state !== "lost" &&
      nowMs() - sinceMs < certainlyStoppedAfterMs(replica),
  };

  function belongsToOtherBoot({ atMostOnce, boot }: Replica): boolean {
    return atMostOnce && boot !== null && boot !== id;
  }
}
