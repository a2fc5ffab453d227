import { expect, test } from "vitest";
import { createFairLimiter } from "../../../node/src/framework/fairLimiter.ts";

test("one address gets at most half of the slots, and releases each once", () => {
  const shares = createFairLimiter(8);
  const own = Array.from({ length: 8 }, () => shares.take("a"));
  expect(own.filter((leave) => leave !== null)).toHaveLength(4);
  expect(shares.take("b")).not.toBeNull();
  expect(shares.take("c")).not.toBeNull();
  expect(shares.take("a")).toBeNull();
  own[0]?.();
  own[1]?.();
  expect(shares.take("a")).not.toBeNull();
});

test("one address gets about half of the slots that several limiters share", () => {
  for (const doors of [1, 2, 4, 6]) {
    const own = Array.from({ length: doors }, () => {
      const shares = createFairLimiter(64);
      return Array.from({ length: 64 }, () => shares.take("a", doors)).filter(Boolean).length;
    });
    const all = own.reduce((sum, each) => sum + each);
    expect(all).toBeGreaterThan(24);
    expect(all).toBeLessThan(40);
  }
});
