/**
 * Parses a schedule from words such as `every night` or from a cron expression, and computes its next run time.
 *
 * croner parses the expression and finds the next local (wall-clock) time. This file does the time zone conversion
 * itself, because croner's conversion skips a run of `every 2 hours` when clocks go forward, and repeats one when they
 * go back. Only the leader computes the run times of jobs, and the log stores the result, so members may have different time zone
 * data.
 */
import { createRequire } from "node:module";
import type { Cron, CronOptions } from "croner";

export type Calendar = {
  /** Computes local times, represented as if they were UTC. */
  readonly wallClock: Cron;
  readonly isHourly: boolean;
};

export const calendarExpected =
  'expected words such as "every night", "every 15 minutes", "every monday at 08:30", or five fields of cron';

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];
const weekdayNames = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
/** Maps each word to the last three fields of a cron expression. */
const dayWords = new Map([
  ["day", "* * *"],
  ["night", "* * *"],
  ["weekday", "* * 1-5"],
  ["week", "* * 1"],
  ["month", "1 * *"],
  ...weekdayNames.map((name, number) => [name, `* * ${number}`] as const),
]);
const nightHour = "3";
/** `sloppyRanges` allows `5/10` for `5-59/10`. */
const cronOptions: CronOptions = { mode: "5-part", sloppyRanges: true, utcOffset: 0 };

/** @returns null if the text is not understood */
export function parseCalendar(text: string): Calendar | null {
  const words = text.trim().toLowerCase().replaceAll(/\s+/g, " ");
  const cronExpression = wordsToCron(words.replace(/^every /, "")) ?? words;
  // With `+`, both the day of the month and the day of the week must match, and croner may search thousands of years
  // for such a day.
  if (cronExpression.includes("+")) return null;
  // Loaded on first use, and synchronously, because commands cannot await an import.
  const { Cron, CronPattern }: typeof import("croner") = createRequire(import.meta.url)("croner");
  try {
    const { hour } = new CronPattern(cronExpression, undefined, cronOptions);
    return { wallClock: new Cron(cronExpression, cronOptions), isHourly: hour.every(Boolean) };
  } catch {
    return null;
  }
}

function wordsToCron(words: string): string | null {
  const [, count = "1", unit] = /^(?:(\d+) )?(minute|hour)s?$/.exec(words) ?? [];
  // The count must divide the hour or the day evenly. Otherwise the last interval of each hour or day would be shorter.
  if (unit === "minute") return 60 % Number(count) === 0 ? `*/${count} * * * *` : null;
  if (unit === "hour") return 24 % Number(count) === 0 ? `0 */${count} * * *` : null;
  const [, name = "", hour, minute = "0"] = /^(\w+)(?: at (\d\d?):(\d\d))?$/.exec(words) ?? [];
  const days = dayWords.get(name);
  return days === undefined
    ? null
    : `${minute} ${hour ?? (name === "night" ? nightHour : 0)} ${days}`;
}

/**
 * If a daylight saving change skips the scheduled time, the run happens an hour later. If the change repeats the
 * scheduled time, the run happens once, unless the schedule runs every hour.
 *
 * @param timeZone such as Europe/Berlin
 * @returns the first run time after `afterMs`; null if there is none, as for the 30th of February
 */
export function nextDueTime(calendar: Calendar, timeZone: string, afterMs: number): number | null {
  const offsetAt = createOffsetLookup(timeZone);
  const offsetMs = offsetAt(afterMs);
  const wallNowMs = afterMs + offsetMs;
  for (let wallTimeMs = wallNowMs; ; ) {
    const next = calendar.wallClock.nextRun(new Date(wallTimeMs));
    if (next === null) return null;
    wallTimeMs = next.getTime();
    const isSoon = calendar.isHourly && wallTimeMs - wallNowMs <= hourMs;
    const dueMs = isSoon ? wallTimeMs - offsetMs : wallTimeToInstant(wallTimeMs, offsetAt);
    if (dueMs > afterMs) return dueMs;
  }
}

/**
 * Returns the first instant at which the local clock shows this time. If a clock change skips the time, returns the
 * instant at which it would have occurred without the change.
 */
function wallTimeToInstant(wallTimeMs: number, offsetAt: (ms: number) => number): number {
  const [withEarlierOffset, withLaterOffset] = [
    wallTimeMs - offsetAt(wallTimeMs - dayMs),
    wallTimeMs - offsetAt(wallTimeMs + dayMs),
  ];
  return (
    [withEarlierOffset, withLaterOffset].find((ms) => ms + offsetAt(ms) === wallTimeMs) ??
    withEarlierOffset
  );
}

/** @returns how far the zone's clocks are ahead of UTC at a time @throws RangeError for an unknown zone */
function createOffsetLookup(timeZone: string): (ms: number) => number {
  // Avoid Intl for UTC, because it loads several MB of data on first use.
  if (timeZone === "UTC") return () => 0;
  const format = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  return (ms) => {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(format.format(ms)) ?? [];
    return (sign === "-" ? -1 : 1) * (Number(hours) * hourMs + Number(minutes) * minuteMs);
  };
}

export function isTimeZone(name: string): boolean {
  try {
    createOffsetLookup(name);
    return true;
  } catch {
    return false;
  }
}
