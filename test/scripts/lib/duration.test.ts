import { expect, test } from "vitest";
import { formatDuration, readDuration, signedDuration } from "../../../scripts/lib/duration.ts";

test.for([
  ["+1h", 3_600_000, "+1h"],
  ["-30m", -1_800_000, "-30m"],
  ["90s", 90_000, "+90s"],
  ["120m", 7_200_000, "+2h"],
  ["-2d", -172_800_000, "-2d"],
] as const)("%s is %i ms, and is shown as %s", ([text, ms, formatted]) => {
  expect(readDuration(text)).toBe(ms);
  expect(signedDuration(ms)).toBe(formatted);
});

test("the duration 0 means no offset", () => {
  expect(readDuration("0")).toBe(0);
});

test.for(["", "h", "1", "+1w", "1000h", "--1h", "1.5h", "+ 1h"])(
  "the duration %j is refused",
  (text) => {
    expect(() => readDuration(text)).toThrow("Expected a length of time such as +1h");
  },
);

test.each([
  [0, "0 seconds"],
  [-1, "0 seconds"],
  [1, "1 second"],
  [90.4, "1 minute, 30 seconds"],
  [7_200, "2 hours"],
  [7_290, "2 hours, 2 minutes"],
  [2 * 86_400 - 1, "2 days"],
  [36 * 3_600, "1 day, 12 hours"],
  [2 ** 256, "52,124,995,687 days, 4 hours"],
])("%d seconds are shown as %s", (seconds, text) => {
  expect(formatDuration(seconds)).toBe(text);
});
