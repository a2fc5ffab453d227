/**
 * One run of a member's process. Others may be alive: a clone has the same wallet, is taken for the same member, and
 * sees none of its containers. So a boot starts no replica that must be unique if another boot may have begun it.
 *
 * Safety assumes: whatever a boot runs without being heard ends within `surelyOverMs`, by itself or by its guard.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { surelyOverMs } from "../silence.ts";
import type { Member, Replica } from "../tables.ts";
import { nowMs as now } from "./guard.ts";

export type Boot = {
  /** Part of each of its signs of life. */
  readonly id: string;
  /** Gets the cluster's present record of this member at each look. */
  look(self: Member | undefined): void;
  /**
   * Resolves once the log says which boot has begun a replica: the first one that reports anything about it.
   *
   * @param look returns the replica's present row; undefined if it is gone
   */
  begins(look: () => Replica | undefined, signal: AbortSignal): Promise<boolean>;
  /** Whether another boot may still run a replica that is not here. */
  mayRunElsewhere(replica: Replica): boolean;
};

const lookMs = 50;

export function createBoot(nowMs: () => number = now): Boot {
  const id = randomUUID();
  let [heardSince, sinceMs]: [number | null, number] = [null, nowMs()];
  return {
    id,
    look(self) {
      const since = self?.heardSince ?? null;
      if (since !== heardSince) [heardSince, sinceMs] = [since, nowMs()];
    },
    async begins(look, signal) {
      for (;;) {
        const replica = look();
        if (replica === undefined) return false;
        if (!replica.atMostOnce || replica.boot !== null) return !isOthers(replica);
        await pause(lookMs, undefined, { signal });
      }
    },
    // A lost replica was certainly over before.
    mayRunElsewhere: (replica) =>
      isOthers(replica) && replica.state !== "lost" && nowMs() - sinceMs < surelyOverMs(replica),
  };

  function isOthers({ atMostOnce, boot }: Replica): boolean {
    return atMostOnce && boot !== null && boot !== id;
  }
}
