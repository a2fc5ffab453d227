import { expect, test } from "vitest";
import {
  describeTimeZone,
  findTimeZoneProblem,
  formatLocalTime,
} from "../../../node/src/lib/timeZone.ts";

test.each([
  ["BST", "Asia/Dhaka"],
  ["bst", "Asia/Dhaka"],
  ["AST", "America/Anchorage"],
  ["CST", "America/Chicago"],
])("the ambiguous zone %s is refused, and a stored one is listed as %s", (name, zone) => {
  expect(findTimeZoneProblem(name)).toContain(`is ambiguous, and would be read as ${zone}`);
  expect(describeTimeZone(name)).toBe(`${name}, read as ${zone}`);
});

test("an unknown zone is refused", () => {
  expect(findTimeZoneProblem("Berlin")).toBe("expected a time zone, such as Europe/Berlin");
});

test.each([
  ["Europe/London", "13:00+01:00"],
  ["Asia/Kolkata", "17:30+05:30"],
  ["UTC", "12:00+00:00"],
  ["EST", "07:00-05:00"],
  ["Etc/GMT+5", "07:00-05:00"],
])("the zone %s is accepted, and shows noon UTC in July as %s", (name, time) => {
  expect(findTimeZoneProblem(name)).toBeNull();
  expect(formatLocalTime(Date.parse("2027-07-01T12:00Z"), name)).toBe(`2027-07-01T${time}`);
});
