import { expect, onTestFinished, test, vi } from "vitest";

type Deadline = typeof import("../../../../node/src/runtime/hosting/deadline.ts");
// A copy of the module of its own: other tests in this process have started the thread of theirs.
const copy = new URL("../../../../node/src/runtime/hosting/deadline.ts?rest", import.meta.url);
const { DeadlineError, withDeadline }: Deadline = await import(copy.href);

test("the deadline thread stops while idle, and restarts with the next deadline", () => {
  onTestFinished(() => void vi.useRealTimers());
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  withDeadline(60_000, () => undefined);
  vi.advanceTimersToNextTimer();
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersToNextTimer();
  expect(vi.getTimerCount()).toBe(0);
  vi.useRealTimers();
  const endless = () => {
    for (;;);
  };
  expect(() => withDeadline(20, endless)).toThrow(DeadlineError);
});
