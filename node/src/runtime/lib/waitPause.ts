/**
 * The pause between two checks of the chain by a node that waits for something. Providers meter calls, so the pause is a
 * thirtieth of the time waited so far. That prolongs a wait by at most 3 %, and by at most `maxMs`.
 */
export function chooseWaitPauseMs(waitedMs: number, minMs: number, maxMs = 60_000): number {
  return Math.max(minMs, Math.min(waitedMs / 30, maxMs));
}
