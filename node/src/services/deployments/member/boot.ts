/**
 * One run of a member's process. Others may be alive: a clone has the same wallet, is taken for the same member, and
 * sees none of its containers. So a boot starts no replica that must be unique if another boot may have started it.
 *
 * Safety assumes: whatever a boot runs without being heard ends within `certainlyStoppedAfterMs`, by itself or by its guard.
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
   * Resolves once the log says which boot has started a replica: the first one that reports anything about it.
   *
   * @param readReplica returns the replica's present row; undefined if it is gone
   */
  begins(readReplica: () => Replica | undefined, signal: AbortSignal): Promise<boolean>;
  /** Whether another boot may still run a replica that is not here. */
  mayRunElsewhere(replica: Replica): boolean;
};

const pollIntervalMs = 50;

export function createBoot(nowMs: () => number = now): Boot {
  const id = randomUUID();
  let [heardSince, sinceMs]: [number | null, number] = [null, nowMs()];
  return {
    id,
    observe(self) {
      const since = self?.heardSince ?? null;
      if (since !== heardSince) [heardSince, sinceMs] = [since, nowMs()];
    },
    async begins(readReplica, signal) {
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
