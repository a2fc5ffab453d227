import { expect, test } from "vitest";
import { createFairLimiter } from "../../../node/src/framework/fairLimiter.ts";

test("one address gets at most half of the slots, and releases each once", () => {
  const limiter = createFairLimiter(8);
  const own = Array.from({ length: 8 }, () => limiter.take("a"));
  expect(own.filter((release) => release !== null)).toHaveLength(4);
  expect(limiter.take("b")).not.toBeNull();
  expect(limiter.take("c")).not.toBeNull();
  expect(limiter.take("a")).toBeNull();
  own[0]?.();
  own[1]?.();
  expect(limiter.take("a")).not.toBeNull();
});

test("one address gets about half of the slots that several limiters share", () => {
  for (const limiterCount of [1, 2, 4, 6]) {
    const own = Array.from({ length: limiterCount }, () => {
      const limiter = createFairLimiter(64);
      return Array.from({ length: 64 }, () => limiter.take("a", limiterCount)).filter(Boolean)
        .length;
    });
    const all = own.reduce((sum, each) => sum + each);
    expect(all).toBeGreaterThan(24);
    expect(all).toBeLessThan(40);
  }
});
