import { expect, test } from "vitest";
import { nextDueTime, parseCalendar } from "../../../../node/src/calendar.ts";

function next(when: string, zone: string, after: string): string | null {
  const calendar = parseCalendar(when) ?? expect.unreachable();
  const ms = nextDueTime(calendar, zone, Date.parse(`${after}Z`));
  return ms === null ? null : new Date(ms).toISOString().slice(0, 16);
}

test.each([
  ["every night", "UTC", "2026-01-01T03:00", "2026-01-02T03:00"],
  ["Every  Night", "Asia/Kolkata", "2026-01-01T12:00", "2026-01-01T21:30"],
  ["every 15 minutes", "UTC", "2026-01-01T23:50", "2026-01-02T00:00"],
  ["every 6 hours", "UTC", "2026-01-01T06:00", "2026-01-01T12:00"],
  ["monday at 8:30", "America/New_York", "2026-01-01T00:00", "2026-01-05T13:30"],
  ["every weekday", "UTC", "2026-01-02T00:00", "2026-01-05T00:00"],
  ["every month", "UTC", "2026-12-01T00:00", "2027-01-01T00:00"],
  ["0 0 13 * 7", "UTC", "2026-01-11T00:00", "2026-01-13T00:00"],
  ["5,10-30/10 1 * * *", "UTC", "2026-01-01T01:10", "2026-01-01T01:20"],
  ["0 0 29 2 *", "UTC", "2096-03-01T00:00", "2104-02-29T00:00"],
  ["0 0 30 2 *", "UTC", "2026-01-01T00:00", null],
  ["5/10 * * * *", "UTC", "2026-01-01T01:06", "2026-01-01T01:15"],
  ["0 9 * feb MON-FRI", "UTC", "2026-01-01T00:00", "2026-02-02T09:00"],
  ["0 0 L * *", "UTC", "2026-02-01T00:00", "2026-02-28T00:00"],
  ["@daily", "Asia/Kolkata", "2026-01-01T00:00", "2026-01-01T18:30"],
  // Clocks skip 02:30, and then show it twice.
  ["every day at 02:30", "Europe/Berlin", "2026-03-28T01:30", "2026-03-29T01:30"],
  ["every day at 02:30", "Europe/Berlin", "2026-10-24T00:30", "2026-10-25T00:30"],
  ["every day at 02:30", "Europe/Berlin", "2026-10-25T00:30", "2026-10-26T01:30"],
  ["every hour", "Europe/Berlin", "2026-10-25T00:00", "2026-10-25T01:00"],
  ["every 2 hours", "Europe/Berlin", "2026-03-28T23:00", "2026-03-29T01:00"],
  ["every 2 hours", "Europe/Berlin", "2026-10-25T00:00", "2026-10-25T03:00"],
])(
  "the schedule %s in time zone %s, after %s, is next due at %s",
  (when, zone, after, expected) => {
    expect(next(when, zone, after)).toBe(expected);
  },
);

test.each([
  "",
  "often",
  "every 7 minutes",
  "every 0 hours",
  "day at 24:00",
  "* * * *",
  "*/0 * * * *",
  "5-1 * * * *",
  "* * * * * *",
  "2027-01-01T00:00:00",
  "@reboot",
  "0 0 1 * +mon#5",
])("the invalid schedule %j is rejected", (text) => expect(parseCalendar(text)).toBeNull());
