/**
 * Reads when a schedule is due, from words such as `every night` or from a line of cron, and finds the next time.
 *
 * croner reads the line and finds the next time on a wall clock. The step to a time zone is ours, since croner's drops a
 * run of `every 2 hours` when clocks go forward, and doubles one when they go back. Only the leader computes a time, and
 * the log holds the result, so members may have different time zone data.
 */
import { createRequire } from "node:module";
import type { Cron, CronOptions } from "croner";

export type Calendar = {
  /** Times on the wall are written as if they were UTC. */
  readonly wallClock: Cron;
  readonly isHourly: boolean;
};

export const calendarExpected =
  'expected words such as "every night", "every 15 minutes", "every monday at 08:30", or five fields of cron';

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];
const weekdayNames = ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
/** The last three fields of cron. */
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
  const line = wordsToCron(words.replace(/^every /, "")) ?? words;
  // With `+` both kinds of day must fit, and croner may search thousands of years for such a day.
  if (line.includes("+")) return null;
  // Loaded at the first schedule. Commands cannot wait for an import.
  const { Cron, CronPattern }: typeof import("croner") = createRequire(import.meta.url)("croner");
  try {
    const { hour } = new CronPattern(line, undefined, cronOptions);
    return { wallClock: new Cron(line, cronOptions), isHourly: hour.every(Boolean) };
  } catch {
    return null;
  }
}

function wordsToCron(words: string): string | null {
  const [, count = "1", unit] = /^(?:(\d+) )?(minute|hour)s?$/.exec(words) ?? [];
  // Other counts would give a shorter pause at the end of each hour or day.
  if (unit === "minute") return 60 % Number(count) === 0 ? `*/${count} * * * *` : null;
  if (unit === "hour") return 24 % Number(count) === 0 ? `0 */${count} * * *` : null;
  const [, name = "", hour, minute = "0"] = /^(\w+)(?: at (\d\d?):(\d\d))?$/.exec(words) ?? [];
  const days = dayWords.get(name);
  return days === undefined
    ? null
    : `${minute} ${hour ?? (name === "night" ? nightHour : 0)} ${days}`;
}

/**
 * If clocks go forward over a time, it is due an hour later. If they go back, it is due once, unless it is due in every
 * hour.
 *
 * @param timeZone such as Europe/Berlin
 * @returns the first time after `afterMs`; null if there is none, as on the 30th of February
 */
export function nextDueTime(calendar: Calendar, timeZone: string, afterMs: number): number | null {
  const offsetAt = createOffsetLookup(timeZone);
  const offsetMs = offsetAt(afterMs);
  const wallNow = afterMs + offsetMs;
  for (let wall = wallNow; ; ) {
    const next = calendar.wallClock.nextRun(new Date(wall));
    if (next === null) return null;
    wall = next.getTime();
    const isSoon = calendar.isHourly && wall - wallNow <= hourMs;
    const dueMs = isSoon ? wall - offsetMs : wallTimeToInstant(wall, offsetAt);
    if (dueMs > afterMs) return dueMs;
  }
}

/** The first moment at which the wall shows this time; if it never does, the moment at which it would have. */
function wallTimeToInstant(wall: number, offsetAt: (ms: number) => number): number {
  const [early, late] = [wall - offsetAt(wall - dayMs), wall - offsetAt(wall + dayMs)];
  return [early, late].find((ms) => ms + offsetAt(ms) === wall) ?? early;
}

/** @returns how far the zone's clocks are ahead of UTC at a time @throws RangeError for an unknown zone */
function createOffsetLookup(timeZone: string): (ms: number) => number {
  // Intl loads some MB of data at its first use.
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
