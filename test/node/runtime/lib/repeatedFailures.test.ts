import { expect, test } from "vitest";
import { trackRepeatedFailures } from "../../../../node/src/runtime/lib/repeatedFailures.ts";

test("a repeated failure is a warning at first, after ten minutes, and after a success", () => {
  let nowMs = 0;
  const { chooseLevel, reset } = trackRepeatedFailures(() => nowMs);
  expect(["a", "b", "a", "b"].map(chooseLevel)).toEqual(["warn", "warn", "debug", "debug"]);
  nowMs = 600_000;
  expect(["a", "a"].map(chooseLevel)).toEqual(["warn", "debug"]);
  reset();
  expect(chooseLevel("a")).toBe("warn");
});
