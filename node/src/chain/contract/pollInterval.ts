/** How long to wait between reads of the contract, as RPC endpoints limit the number of calls. */

export type PollInterval = {
  /** The time from the last read to the next. */
  pauseMs(): number;
  recordRead(isUnreachable: boolean): void;
  /** Polls frequently for a while. Call this after an event that may be followed by further changes. */
  speedUp(): void;
  /** Like `speedUp`, but rate-limited, because anyone who can reach this node can trigger it. */
  requestSpeedUp(): void;
};

/** The pause while a change is expected. */
export const fastPollMs = 500;
/** The longest pause while endpoints are unreachable. */
const backoffMsMax = 5_000;
const speedUpEveryMs = 10_000;

/**
 * Reads twice a second while a change is expected, and less and less often the longer nothing happens. While endpoints
 * do not respond, the pauses double up to 5 s.
 *
 * @param options.pollMs the longest pause
 * @param options.isCalm whether no change is expected
 */
export function createPollInterval(options: {
  readonly pollMs: number;
  readonly isCalm: () => boolean;
}): PollInterval {
  const { pollMs, isCalm } = options;
  const shortestPauseMs = Math.min(fastPollMs, pollMs);
  /** 0 while endpoints respond. */
  let backoffMs = 0;
  let lastSpeedUpMs = performance.now();

  function speedUp(): void {
    lastSpeedUpMs = performance.now();
  }

  return {
    speedUp,
    pauseMs() {
      if (!isCalm()) speedUp();
      const idleMs = performance.now() - lastSpeedUpMs;
      return backoffMs || Math.max(shortestPauseMs, Math.min(idleMs / 2, pollMs));
    },
    recordRead(isUnreachable) {
      backoffMs = isUnreachable ? Math.min((backoffMs || shortestPauseMs) * 2, backoffMsMax) : 0;
    },
    requestSpeedUp() {
      if (performance.now() - lastSpeedUpMs >= speedUpEveryMs) speedUp();
    },
  };
}
