import { expect, test } from "vitest";
import { nextDueTime, parseCalendar } from "../../../node/src/lib/calendar.ts";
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

test("a stored schedule with the zone BST runs at Dhaka's time", () => {
  const calendar = parseCalendar("0 9 * * *") ?? expect.unreachable();
  const dueMs = nextDueTime(calendar, "BST", Date.parse("2027-07-01T00:00Z"));
  expect(dueMs).toBe(Date.parse("2027-07-01T03:00Z"));
});

test("an unknown zone is refused", () => {
  expect(findTimeZoneProblem("Berlin")).toBe("expected a time zone, such as Europe/Berlin");
});

test.each([
  ["Europe/London", "13:00+01:00"],
  ["Asia/Kolkata", "17:30+05:30"],
  ["UTC", "12:00+00:00"],
  ["JST", "21:00+09:00"],
  ["SystemV/HST10", "02:00-10:00"],
  ["SystemV/AST4ADT", "09:00-03:00"],
  ["SystemV/PST8PDT", "05:00-07:00"],
  ["EST", "07:00-05:00"],
  ["Etc/GMT+5", "07:00-05:00"],
])("the zone %s is accepted, and shows noon UTC in July as %s", (name, time) => {
  expect(findTimeZoneProblem(name)).toBeNull();
  expect(formatLocalTime(Date.parse("2027-07-01T12:00Z"), name)).toBe(`2027-07-01T${time}`);
});
