import { expect, onTestFinished, test, vi } from "vitest";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { withFailurePauses } from "../../../../node/src/chain/wallet/failingCalls.ts";

test.each([
  { isExplained: false, attemptCount: 30 },
  { isExplained: true, attemptCount: 6 },
])(
  "a failing transaction is tried $attemptCount times an hour (explained: $isExplained)",
  async ({ isExplained, attemptCount }) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const attempt = vi.fn().mockRejectedValue(unreachable("the sequencer is down"));
    const send = withFailurePauses(
      attempt,
      () => "",
      vi.fn(),
      () => isExplained,
    );
    for (let seconds = 0; seconds < 3 * 3_600; seconds += 10) {
      if (seconds === 2 * 3_600) attempt.mockClear();
      await send({ name: "castVote", data: "0x" }).catch(() => undefined);
      vi.advanceTimersByTime(10_000);
    }
    expect(attempt).toHaveBeenCalledTimes(attemptCount);
  },
);
