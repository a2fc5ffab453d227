import { expect, test } from "vitest";
import { nextDueTime, parseCalendar } from "../../../../node/src/lib/calendar.ts";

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
  ["0 0 29 2 */7", "UTC", "2089-01-01T00:00", "2128-02-29T00:00"],
  ["0 0 */31 * mon#2", "UTC", "2026-01-01T00:00", null],
  // The clocks always skip this hour.
  ["* 2 25-31 3 */7", "Europe/Berlin", "2026-01-01T00:00", null],
  // The zone of a stored schedule is not checked again.
  ["0 12 1 7 *", "BST", "2026-01-01T00:00", "2026-07-01T06:00"],
])(
  "the schedule %s in time zone %s, after %s, is next due at %s",
  (when, zone, after, expected) => {
    expect(next(when, zone, after)).toBe(expected);
  },
);

function listRuns(when: string, zone: string, after: string, count: number): readonly string[] {
  const first = count === 0 ? null : next(when, zone, after);
  return first === null ? [] : [first, ...listRuns(when, zone, first, count - 1)];
}

// The expected runs in the next two tables are those of Debian's cron 3.0pl1-162.
test.each([
  ["0 0 */2 * 1", "01-05 01-19 02-09 02-23"],
  ["0 0 */1 * 1", "01-05 01-12 01-19"],
  ["0 0 1 * */2", "01-01 02-01 03-01"],
  ["0 0 13 * */1", "01-13 02-13"],
  ["0 0 */2 * */3", "01-03 01-07 01-11 01-17"],
  ["0 0 1-31 * 1", "01-01 01-02 01-03"],
  ["0 0 13 * 5", "01-02 01-09 01-13"],
  ["0 0 * * 5-7", "01-02 01-03 01-04 01-09"],
])("%s runs on the same days as in cron", (when, days) => {
  const expected = days.split(" ").map((day) => `2026-${day}T00:00`);
  expect(listRuns(when, "UTC", "2025-12-31T12:00", expected.length)).toEqual(expected);
});

test.each([
  ["30 2 * * *", "03-29", "01:00"],
  ["30 1-3 * * *", "03-29", "00:30 01:00 01:30"],
  ["0 */2 * * *", "03-29", "02:00 04:00"],
  ["30 2 * * *", "10-25", "00:30"],
  ["0 */2 * * *", "10-25", "00:00 01:00 03:00"],
  ["*/30 2 * * *", "10-25", "00:00 00:30 01:00 01:30"],
  ["30 0-23 * * *", "10-25", "00:30 02:30"],
  ["@hourly", "10-25", "00:00 01:00 02:00"],
])("%s runs as in cron when Berlin's clocks change on %s", (when, day, times) => {
  const expected = times.split(" ").map((time) => `2026-${day}T${time}`);
  const eve = new Date(Date.parse(`2026-${day}`) - 60_000).toISOString().slice(0, 16);
  expect(listRuns(when, "Europe/Berlin", eve, expected.length)).toEqual(expected);
});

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
  "0 0 */2 * 1 *",
  "2027-01-01T00:00:00",
  "@reboot",
  "0 0 1 * +mon#5",
])("the invalid schedule %j is rejected", (text) => expect(parseCalendar(text)).toBeNull());
