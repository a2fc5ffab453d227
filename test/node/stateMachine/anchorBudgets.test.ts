import { expect, test } from "vitest";
import { findBudgetWaitMs } from "../../../node/src/stateMachine/anchorBudgets.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";

test("a stored budget refills evenly, an overdraft delays that, and an earlier time adds nothing", () => {
  const hourMs = 3_600_000;
  const lookup = () => toBytes('{"timeMs":36000000,"used":[["full",24],["over",26],["last",23]]}');
  const waitHours = (hour: number) =>
    ["full", "over", "last", "new"].map(
      (app) => findBudgetWaitMs(lookup, app, 24, hour * hourMs) / hourMs,
    );
  expect([0, 10, 11, 13].map(waitHours)).toEqual([
    [1, 3, 0, 0],
    [1, 3, 0, 0],
    [0, 2, 0, 0],
    [0, 0, 0, 0],
  ]);
});
