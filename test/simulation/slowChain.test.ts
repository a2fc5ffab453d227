/** Ethereum's blocks take 12 seconds, many times as long as members wait for a leader that does not serve. */
import { expect, test } from "vitest";
import { setStage } from "./stage.ts";

const blockMs = 12_000;

test.each([1, 2, 6])(
  "a new cluster is still in its first mandate after %i slow blocks",
  (confirmations) => {
    const { chain } = setStage(3, { blockMs, confirmations }).world;
    expect(chain.head().mandate).toBe(1);
  },
);

test("a cold start on a slow chain uses only one mandate", () => {
  const stage = setStage(3, { blockMs, confirmations: 6 });
  const disks = [0, 1, 2].map((site) => stage.crash(site));
  disks.forEach((disk, site) => void stage.start(site, disk));
  stage.untilWell();
  expect(stage.world.chain.head().mandate).toBe(2);
  stage.expectValue(0, [0, 1, 2]);
});
