import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { coalesce } from "../../../../node/src/runtime/lib/coalesce.ts";

test("calls in the same event loop turn share one execution, which starts after all of them", async () => {
  const events: string[] = [];
  const call = coalesce(async () => events.push("work"));
  const calls = ["one", "two", "three"].map((name) => {
    events.push(name);
    return call();
  });
  expect(await Promise.all(calls)).toEqual([4, 4, 4]);
  expect(events).toEqual(["one", "two", "three", "work"]);
});

test("a call that arrives after the execution has started does not share it", async () => {
  const started: PromiseWithResolvers<number>[] = [];
  const call = coalesce(() => {
    const work = Promise.withResolvers<number>();
    started.push(work);
    return work.promise;
  });
  const first = call();
  await nextTurn();
  expect(started).toHaveLength(1);
  const second = call();
  started[0]?.resolve(1);
  expect(await first).toBe(1);
  await nextTurn();
  expect(started).toHaveLength(2);
  started[1]?.resolve(2);
  expect(await second).toBe(2);
});

test("a failure, thrown or rejected, reaches all callers, and the next call retries", async () => {
  let fails: "by a throw" | "by a rejection" | "not" = "by a throw";
  const call = coalesce((): Promise<string> => {
    if (fails === "by a throw") throw new Error(fails);
    return fails === "not" ? Promise.resolve("done") : Promise.reject(new Error(fails));
  });
  for (const how of ["by a throw", "by a rejection"] as const) {
    fails = how;
    const outcomes = await Promise.allSettled([call(), call()]);
    expect(outcomes.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  }
  fails = "not";
  expect(await call()).toBe("done");
});
