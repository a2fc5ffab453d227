import { expect, test, vi } from "vitest";
import { overloaded } from "../../../../node/src/runtime/calls/calls.ts";
import { monitorRefusals } from "../../../../node/src/runtime/calls/monitorRefusals.ts";

test("a refusal names its setting, is logged once in ten minutes, and is reported for as long", () => {
  const warn = vi.fn();
  const stop = new AbortController();
  let nowMs = 0;
  const listRefusals = monitorRefusals({ warn }, stop.signal, () => nowMs);
  expect(overloaded("watches").message).toContain("NODE_MEMORY_LIMIT");
  nowMs = 1_000;
  overloaded("watches");
  expect(warn.mock.calls).toEqual([
    [{ limit: "watches" }, expect.stringContaining("NODE_MEMORY_LIMIT")],
  ]);
  nowMs = 3_000;
  expect(listRefusals()).toMatchObject([{ cause: "too many watches are open", agoMs: 2_000 }]);
  nowMs = 601_000;
  expect(listRefusals()).toEqual([]);
  overloaded("watches");
  stop.abort();
  overloaded("calls");
  expect(warn).toHaveBeenCalledTimes(2);
});
