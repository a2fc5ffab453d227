/** Lets a test decide when a time limit passes, while sockets and processes stay real. */
import { onTestFinished, vi } from "vitest";

/**
 * Until the test ends, new timers of the global `setTimeout` fire only through `vi.advanceTimersByTime`. Note that
 * `expect.poll` and `vi.waitFor` advance them by their interval.
 */
export function holdTimeouts(): void {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
}
