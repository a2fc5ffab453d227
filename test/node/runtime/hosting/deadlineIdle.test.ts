import { expect, onTestFinished, test, vi } from "vitest";

type Deadline = typeof import("../../../../node/src/runtime/hosting/deadline.ts");
// Import a separate copy of the module: other tests in this process have already started the thread of the shared one.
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
