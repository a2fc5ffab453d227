/**
 * Limits how long a leader's heartbeats are repeated in a minute.
 *
 * Repeating hides a stall of the main thread from the other members, but writes are blocked meanwhile. That is better
 * than an election if stalls are rare. A leader that stalls repeatedly uses up its budget, and is replaced.
 */
import type { Limits } from "./limits.ts";

export type RepeatBudget = {
  /**
   * Call it on each turn of a leader's main thread.
   *
   * @param stalledMs the time since its previous turn as leader; 0 for the first
   * @returns for how long heartbeats may be repeated if the next turn is late
   */
  onTurn(nowMs: number, stalledMs: number): number;
};

const minuteMs = 60_000;

export function createRepeatBudget({
  repeatMsMax,
  repeatMsPerMinute,
  freeStallMs,
}: Pick<Limits, "repeatMsMax" | "repeatMsPerMinute" | "freeStallMs">): RepeatBudget {
  let remainingMs = repeatMsPerMinute;
  let lastMs = 0;
  return {
    onTurn(nowMs, stalledMs) {
      const spentMs = stalledMs > freeStallMs ? Math.min(stalledMs, repeatMsMax, remainingMs) : 0;
      const earnedMs = ((nowMs - lastMs) * repeatMsPerMinute) / minuteMs;
      remainingMs = Math.min(remainingMs + earnedMs, repeatMsPerMinute) - spentMs;
      lastMs = nowMs;
      return Math.min(remainingMs, repeatMsMax);
    },
  };
}
