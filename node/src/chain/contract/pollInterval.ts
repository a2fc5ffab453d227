/** How long to wait between reads of the contract, as RPC endpoints limit the number of calls. */

export type PollInterval = {
  /** The time from the last read to the next. */
  pauseMs(): number;
  recordRead(isUnreachable: boolean): void;
  /** Something has happened, and more may follow: reads are frequent for a while. */
  speedUp(): void;
  /** The same on a request from others, but limited, because anyone who can reach this node can cause it. */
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
  const shortMs = Math.min(fastPollMs, pollMs);
  /** 0 while endpoints respond. */
  let backoffMs = 0;
  let spedUpMs = performance.now();

  function speedUp(): void {
    spedUpMs = performance.now();
  }

  return {
    speedUp,
    pauseMs() {
      if (!isCalm()) speedUp();
      const quietMs = performance.now() - spedUpMs;
      return backoffMs || Math.max(shortMs, Math.min(quietMs / 2, pollMs));
    },
    recordRead(isUnreachable) {
      backoffMs = isUnreachable ? Math.min((backoffMs || shortMs) * 2, backoffMsMax) : 0;
    },
    requestSpeedUp() {
      if (performance.now() - spedUpMs >= speedUpEveryMs) speedUp();
    },
  };
}
