import { expect, test } from "vitest";
import { createFairLimiter } from "../../../node/src/framework/fairLimiter.ts";

test("one address gets at most half of the slots, and releases each once", () => {
  const limiter = createFairLimiter(8);
  const own = Array.from({ length: 8 }, () => limiter.tryAcquire("a"));
  expect(own.filter((release) => release !== null)).toHaveLength(4);
  expect(limiter.tryAcquire("b")).not.toBeNull();
  expect(limiter.tryAcquire("c")).not.toBeNull();
  expect(limiter.tryAcquire("a")).toBeNull();
  own[0]?.();
  own[1]?.();
  expect(limiter.tryAcquire("a")).not.toBeNull();
});

test("one address gets about half of the slots that several limiters share", () => {
  for (const limiterCount of [1, 2, 4, 6]) {
    const own = Array.from({ length: limiterCount }, () => {
      const limiter = createFairLimiter(64);
      return Array.from({ length: 64 }, () => limiter.tryAcquire("a", limiterCount)).filter(Boolean)
        .length;
    });
    const all = own.reduce((sum, each) => sum + each);
    expect(all).toBeGreaterThan(24);
    expect(all).toBeLessThan(40);
  }
});
