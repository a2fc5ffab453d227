import { expect, test } from "vitest";
import { describeAppAnchors } from "../../../scripts/deploy/rpcCalls.ts";

test("a plan shows the cost of an app's budget only if apps can ask for anchors", () => {
  const hourly = { ANCHOR_EVERY_MS: "3600000" };
  expect([{}, { ...hourly, APP_ANCHORS_PER_DAY: "0" }, hourly].map(describeAppAnchors)).toEqual([
    [],
    [],
    [expect.stringContaining("2,600 million gas and 1,100,000 RPC calls")],
  ]);
});
