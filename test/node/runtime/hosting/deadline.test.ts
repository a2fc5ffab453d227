import { expect, test } from "vitest";
import {
  createTask,
  DeadlineError,
  runTasks,
  withDeadline,
} from "../../../../node/src/runtime/hosting/deadline.ts";

/** Catches everything that can be caught, which does not help it. */
function loopAndCatch(): void {
  for (;;) {
    try {
      for (;;);
    } catch {
      // Keep looping.
    } finally {
      loopAndCatch();
    }
  }
}

test.each([
  ["an infinite loop", loopAndCatch],
  [
    "a regular expression with catastrophic backtracking",
    () => /^(a+)+$/.test(`${"a".repeat(60)}b`),
  ],
])("%s is terminated, and the error has the elapsed time", (_what, run) => {
  expect(() => withDeadline(20, run)).toThrow(DeadlineError);
  expect(() => withDeadline(20, run)).toThrow(
    /^it was terminated after \d+ ms: expected at most 20 ms$/,
  );
});

test("code that finishes in time returns or throws normally, and its promises run later", async () => {
  const steps: string[] = [];
  const error = new Error("a slip");
  const pending = withDeadline(60_000, () =>
    Promise.resolve().then(() => steps.push("left behind")),
  );
  steps.push("returned");
  const failing = () => {
    throw error;
  };
  expect(() => withDeadline(60_000, failing)).toThrow(error);
  expect(withDeadline(60_000, () => undefined)).toBeUndefined();
  await pending;
  expect(steps).toEqual(["returned", "left behind"]);
});

test("nested code is bound by the outer deadline", () => {
  expect(withDeadline(60_000, () => withDeadline(60_000, () => 5) + 1)).toBe(6);
  const endless = () => withDeadline(50, () => withDeadline(60_000, forever));
  expect(endless).toThrow(DeadlineError);
  expect(withDeadline(60_000, () => 7)).toBe(7);
});

test("the code between two tasks may use a deadline of its own, or throw", () => {
  function* tasks() {
    yield createTask(60_000, () => 1);
    expect(() => withDeadline(20, forever)).toThrow(DeadlineError);
    const last = createTask(60_000, () => 2);
    yield last;
    throw new Error(`after ${last.result()}`);
  }
  expect(() => runTasks(tasks())).toThrow("after 2");
});

function forever(): never {
  for (;;);
}
