import { expect, onTestFinished, test, vi } from "vitest";
import { trackBusyLoop } from "../../../../node/src/runtime/lib/busy.ts";

test("the event loop counts as busy after two busy samples, and no longer after an idle one", () => {
  const spy = vi.spyOn(performance, "eventLoopUtilization");
  onTestFinished(() => spy.mockRestore());
  let nowMs = 0;
  const isBusy = trackBusyLoop(() => nowMs);
  const sample = (utilization: number) => {
    spy.mockReturnValue({ idle: 0, active: 0, utilization });
    nowMs += 100;
    return isBusy();
  };
  expect([0.3, 0.3, 0.8, 0.8, 0.1].map(sample)).toEqual([false, false, false, true, false]);
});
