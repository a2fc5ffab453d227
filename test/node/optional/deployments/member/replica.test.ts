import { expect, test } from "vitest";
import { restartDelayMs } from "../../../../../node/src/optional/deployments/member/replica.ts";

test("the restart delay doubles with each failure, up to a minute", () => {
  const pauses = [0, 1, 2, 3, 4, 5, 6, 1_000].map(restartDelayMs);
  expect(pauses).toEqual([1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000]);
});
