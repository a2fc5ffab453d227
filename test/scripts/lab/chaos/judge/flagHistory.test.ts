import { expect, test } from "vitest";
import { findFlagViolations } from "../../../../../scripts/lab/chaos/judge/flagHistory.ts";

const change = (version: number, invoked: number, returned: number, flag = "a") => {
  return { flag, version, invoked, returned };
};

test("concurrent flag changes may take effect in any order", () => {
  expect(findFlagViolations([change(2, 0, 9), change(1, 1, 8), change(1, 0, 1, "b")])).toEqual([]);
});

test("a duplicate or decreasing flag version is a violation", () => {
  expect(findFlagViolations([change(1, 0, 1), change(1, 2, 3)])).toEqual(["a got version 1 twice"]);
  const back = ["a had version 2 before version 1 was requested"];
  expect(findFlagViolations([change(2, 0, 1), change(1, 2, 3)])).toEqual(back);
});
