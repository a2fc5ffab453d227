import { expect, test } from "vitest";
import { longestMatch } from "../../../../scripts/lab/largestCalls/longestMatch.ts";

test.each([
  ["^0x[0-9a-f]{40}$", 42],
  ["^0x([0-9a-f]{2})*$", 500],
  ["^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$", 40],
  [String.raw`^\/(?!proc)[^\0/][^\0]*$`, 500],
  [String.raw`^(sha256:[0-9a-f]{64}|\d{1,5})$`, 71],
])("%s has a match of %i characters or more", (pattern, length) => {
  const text = longestMatch(pattern, 1_024) ?? "";
  expect(text).toMatch(new RegExp(pattern));
  expect(text.length).toBeGreaterThanOrEqual(length);
  expect(text.length).toBeLessThanOrEqual(1_024);
});

test("no match is returned if all matches exceed the length", () => {
  expect(longestMatch("^a{9}$", 8)).toBeNull();
});
