import { expect, test, vi } from "vitest";
import { createPauseControl } from "../../../../../scripts/optional/jobs/worker/pauseControl.ts";

vi.mock("node:timers/promises", () => ({ setTimeout: () => new Promise(setImmediate) }));

const settled = () => new Promise(setImmediate);

/** A job whose pause has failed many times. */
async function failToPause() {
  const log = vi.fn();
  const control = createPauseControl(log);
  const pause = vi.fn().mockRejectedValue(new Error("unable to freeze"));
  control.begin({ pause }, 2);
  control.request("owner", true);
  await expect.poll(() => pause.mock.calls.length).toBeGreaterThan(50);
  return { control, pause, log };
}

test("a program is paused while anybody requests it, even if the request came before it started", async () => {
  const control = createPauseControl(vi.fn());
  const pauseCalls: boolean[] = [];
  const pause = async (isPaused: boolean) => void pauseCalls.push(isPaused);
  control.request("owner", true);
  expect(control.cpu()).toBe(0);
  control.begin({ pause }, 2);
  await settled();
  expect([pauseCalls, control.cpu()]).toEqual([[true], 0]);
  control.request("creator", true);
  control.request("owner", false);
  await settled();
  expect(pauseCalls).toEqual([true]);
  control.request("creator", false);
  await settled();
  expect([pauseCalls, control.cpu()]).toEqual([[true, false], 2]);
});

test("a pause that fails is repeated and logged once, and the job counts as running meanwhile", async () => {
  const { control, pause, log } = await failToPause();
  expect(control.cpu()).toBe(2);
  expect(log.mock.calls).toEqual([["still trying to pause: unable to freeze"]]);
  pause.mockResolvedValue(undefined);
  await expect.poll(control.cpu).toBe(0);
});

test.each(["job", "request"])("a pause is not repeated after the end of its %s", async (what) => {
  const { control, pause } = await failToPause();
  if (what === "job") control.end();
  else control.request("owner", false);
  pause.mockClear();
  await settled();
  await settled();
  expect(pause).not.toHaveBeenCalled();
});
