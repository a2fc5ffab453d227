/** A member's cluster clock on a machine whose clocks the test moves. */
import { createClusterClock } from "../../../../node/src/runtime/clock/clusterClock.ts";

export const dayMs = 86_400_000;

/** @param wallErrorMs how far the wall clock is ahead when the member starts */
export function startMachine(wallErrorMs = 0) {
  const time = { trueMs: 1_800_000_000_000, monotonicMs: 5_000, wallErrorMs };
  const clock = createClusterClock({
    wallMs: () => time.trueMs + time.wallErrorMs,
    monotonicMs: () => time.monotonicMs,
  });
  let block = { number: 1n, timestampMs: time.trueMs - 3 * dayMs };

  function pass(ms: number): void {
    time.trueMs += ms;
    time.monotonicMs += ms;
  }

  return {
    time,
    clock,
    pass,
    /** The monotonic clock stands still meanwhile. */
    suspend(ms: number): void {
      time.trueMs += ms;
    },
    /** How far the cluster time is ahead of the true time. */
    errorMs: () => clock.nowMs() - time.trueMs,
    readIdleChain: () => clock.recordBlock(block),
    /** Two reads of the contract, with a new block between them. */
    readNewBlock(chainErrorMs = 0): void {
      clock.recordBlock(block);
      pass(500);
      block = { number: block.number + 1n, timestampMs: time.trueMs + chainErrorMs };
      clock.recordBlock(block);
    },
  };
}
