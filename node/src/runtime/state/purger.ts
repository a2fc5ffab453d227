/**
 * Removes erased history (store/erasures.ts) from this member's memory and disk. A purge has three steps:
 *
 * 1. End the log's current segment, so that all entries with erased bytes are in closed segments.
 * 2. Wait a minute, in which clients get the receipts of these entries, and lagging members get the entries.
 * 3. Drop the versions, and take a snapshot that replaces the whole index and these segments.
 *
 * One purge runs at a time, and covers all erasures before it. So however often owners erase, it costs one snapshot a minute.
 * A purge needs no leader and stores no progress: after a restart, or a snapshot from another member, it runs again.
 */
import { durableIndex } from "../../consensus/replication/replicate.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { getErrorMessage } from "../../errors.ts";
import { type Erasures, listErasures } from "../../store/erasures.ts";
import { trackRepeatedFailures } from "../lib/repeatedFailures.ts";
import type { Journal, Log } from "../ports.ts";
import type { Replicated } from "./replicated.ts";

export type PurgerOptions = {
  readonly replicated: Pick<Replicated, "read" | "appliedIndex" | "purge">;
  readonly replica: () => Pick<Replica, "log" | "durable">;
  readonly journal: Pick<Journal, "endSegment" | "removeDamagedFiles">;
  readonly nowMs: () => number;
  readonly log: Log;
};

const graceMs = 60_000;
const checkEveryMs = 1_000;

/** @returns an object whose `sweep` must be called several times a second */
export function createPurger({ replicated, replica, journal, nowMs, log }: PurgerOptions): {
  sweep(): void;
} {
  const failures = trackRepeatedFailures();
  let [isPurging, hasFailed] = [false, false];
  let nextCheckMs = 0;
  let wake = (): void => undefined;

  /** Checks at each sweep, so a purge ends when the member stops. */
  async function waitUntil(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
  }

  async function purge(erasures: Erasures): Promise<void> {
    const appliedIndex = replicated.appliedIndex();
    // A member may apply an entry before it has written it.
    await waitUntil(() => durableIndex(replica()) >= appliedIndex);
    let logIndex = await journal.endSegment();
    const dueMs = nowMs() + graceMs;
    await waitUntil(() => nowMs() >= dueMs);
    while (replicated.appliedIndex() < logIndex) {
      // A new leader may have cut off the segment's last entries.
      if (replica().log.last.index < logIndex) logIndex = await journal.endSegment();
      const retryMs = nowMs() + checkEveryMs;
      await waitUntil(() => nowMs() >= retryMs);
    }
    await replicated.purge({ erasures, logIndex });
    await journal.removeDamagedFiles();
    log.info({ logIndex }, "took a snapshot without the erased history");
  }

  async function start(erasures: Erasures): Promise<void> {
    [isPurging, hasFailed] = [true, false];
    await purge(erasures).then(failures.reset, (error: unknown) => {
      hasFailed = true;
      const fields = { reason: getErrorMessage(error) };
      log[failures.chooseLevel("purge")](
        fields,
        "could not remove erased history from the disk, and will try again",
      );
    });
    isPurging = false;
  }

  return {
    sweep() {
      wake();
      if (isPurging || nowMs() < nextCheckMs) return;
      nextCheckMs = nowMs() + checkEveryMs;
      const erasures = replicated.read(listErasures);
      const purgedAt = replicated.read(({ data }) => data.purged.system);
      if (hasFailed || [...erasures.values()].some(({ recordedAt }) => recordedAt > purgedAt))
        void start(erasures);
    },
  };
}
