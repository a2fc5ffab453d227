import { expect, test } from "vitest";
import { createPauseControl } from "../../../../scripts/operations/worker/pauseControl.ts";

test("a program is paused while anybody requests it, even if the request came before it started", async () => {
  const resting = createPauseControl();
  const told: boolean[] = [];
  const pause = async (isPaused: boolean) => void told.push(isPaused);
  const settled = () => new Promise(setImmediate);
  resting.request("owner", true);
  expect(resting.cpu()).toBe(0);
  resting.begin({ pause }, 2);
  await settled();
  expect([told, resting.cpu()]).toEqual([[true], 0]);
  resting.request("creator", true);
  resting.request("owner", false);
  await settled();
  expect(told).toEqual([true]);
  resting.request("creator", false);
  await settled();
  expect([told, resting.cpu()]).toEqual([[true, false], 2]);
});
