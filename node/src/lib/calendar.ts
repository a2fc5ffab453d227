/**
 * Parses a schedule from words such as `every night` or from a cron expression, and computes its next run time.
 *
 * A cron expression runs when Debian's cron would run it. croner parses the expression and finds the next local
 * (wall-clock) time, but its rules differ for the two day fields and for clock changes, so this file applies those.
 * Only the leader computes the run times of jobs, and the log stores the result, so members may have different releases
 * and time zone data.
 */
import { createRequire } from "node:module";
import type { Cron, CronOptions } from "croner";
import { toZonedTime } from "./timeZone.ts";

export type Calendar = {
  /** They compute local times, represented as if they were UTC. A run's time must match all of them. */
  readonly patterns: readonly Cron[];
  /**
   * What happens to a local time that a clock change skips or repeats.
   * - `follow`: it runs whenever the clock shows it, so never or twice. This is cron's rule if the minute or the hour
   *   begins with a star.
   * - `catchUp`: it runs once; a skipped time runs at the change. This is cron's rule for other expressions.
   * - `shift`: it runs once; a skipped time runs when it would have without the change.
   */
  readonly clockChange: "follow" | "catchUp" | "shift";
};

export const calendarExpected =
  'expected words such as "every night", "every 15 minutes", "every monday at 08:30", or five fields of cron';

const [minuteMs, dayMs] = [60_000, 86_400_000];
/** The 29th of February falls on each day of the week at least once in 40 years. */
const searchMsMax = 40 * 366 * dayMs;
/** Limits the search for a schedule whose times are always skipped by a clock change. */
const wallTimesMax = 500;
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
  const fromWords = wordsToCron(words.replace(/^every /, ""));
  const expression = fromWords ?? words.replace(/^@hourly$/, "0 * * * *");
  // `+` is croner's own notation for days that match both day fields, and it may search thousands of years for one.
  if (expression.includes("+")) return null;
  // Loaded on first use, and synchronously, because commands cannot await an import.
  const { Cron, CronPattern }: typeof import("croner") = createRequire(import.meta.url)("croner");
  try {
    const isHourly = new CronPattern(expression, undefined, cronOptions).hour.every(Boolean);
    const patterns = splitDayFields(expression).map((each) => new Cron(each, cronOptions));
    if (fromWords !== null) return { patterns, clockChange: isHourly ? "follow" : "shift" };
    return { patterns, clockChange: /^(\S+ )?\*/.test(expression) ? "follow" : "catchUp" };
  } catch {
    return null;
  }
}

/**
 * For cron, a day has to match only one of the two day fields, unless one of them begins with a star. croner makes
 * that exception only for a star without a step.
 *
 * @returns expressions that must all match
 */
function splitDayFields(expression: string): readonly string[] {
  const [minute, hour, day = "", month, weekday = "", ...others] = expression.split(" ");
  const needsBoth = day.startsWith("*") || weekday.startsWith("*");
  if (!needsBoth || day === "*" || weekday === "*" || others.length > 0) return [expression];
  return [`${minute} ${hour} ${day} ${month} *`, `${minute} ${hour} * ${month} ${weekday}`];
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
 * @param timeZone such as Europe/Berlin
 * @returns the first run time after `afterMs`; null if there is none, as for the 30th of February
 */
export function nextDueTime(calendar: Calendar, timeZone: string, afterMs: number): number | null {
  const after = toZonedTime(afterMs, timeZone);
  // Around a clock change, local times and instants are not in the same order. So the search begins at the earliest
  // local time that may be due, and goes on until no later local time can be due sooner.
  const offsetsMs = [-24, 0, 24].map((hours) => after.add({ hours }).offsetNanoseconds / 1e6);
  let dueMs = Number.POSITIVE_INFINITY;
  for (const wallTimeMs of listWallTimes(calendar, afterMs + Math.min(...offsetsMs))) {
    if (wallTimeMs - Math.max(...offsetsMs) >= dueMs) break;
    const runsMs = listRuns(wallTimeMs, calendar.clockChange, after.timeZoneId).map(
      (run) => run.epochMilliseconds,
    );
    dueMs = Math.min(dueMs, ...runsMs.filter((ms) => ms > afterMs));
  }
  return Number.isFinite(dueMs) ? dueMs : null;
}

/** Yields the local times after `afterMs` that match all patterns. */
function* listWallTimes({ patterns }: Calendar, afterMs: number): Generator<number> {
  for (let fromMs = afterMs, count = 0; count < wallTimesMax;) {
    const timesMs = patterns.map(
      (pattern) => pattern.nextRun(new Date(fromMs))?.getTime() ?? Number.POSITIVE_INFINITY,
    );
    const latestMs = Math.max(...timesMs);
    if (latestMs > afterMs + searchMsMax) return;
    const isMatch = timesMs.every((ms) => ms === latestMs);
    if (isMatch) {
      count += 1;
      yield latestMs;
    }
    fromMs = isMatch ? latestMs : latestMs - minuteMs;
  }
}

/** Returns the instants of the runs for one local time, which a clock change may skip or repeat. */
function listRuns(
  wallTimeMs: number,
  clockChange: Calendar["clockChange"],
  timeZone: string,
): readonly Temporal.ZonedDateTime[] {
  const wallTime = toZonedTime(wallTimeMs, "UTC").toPlainDateTime();
  const earlier = wallTime.toZonedDateTime(timeZone, { disambiguation: "earlier" });
  const later = wallTime.toZonedDateTime(timeZone, { disambiguation: "later" });
  const isSkipped = !wallTime.equals(earlier.toPlainDateTime());
  if (clockChange === "follow") return isSkipped ? [] : [earlier, later];
  if (!isSkipped) return [earlier];
  return [clockChange === "shift" ? later : (earlier.getTimeZoneTransition("next") ?? later)];
}
