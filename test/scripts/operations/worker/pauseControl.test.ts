import { expect, test } from "vitest";
import { createPauseControl } from "../../../../scripts/operations/worker/pauseControl.ts";

test("a program is paused while anybody requests it, even if the request came before it started", async () => {
  const control = createPauseControl();
  const pauseCalls: boolean[] = [];
  const pause = async (isPaused: boolean) => void pauseCalls.push(isPaused);
  const settled = () => new Promise(setImmediate);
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
