/** Reads when a schedule is due, from words such as `every night` or from a line of cron, and finds the next time. */

export type Calendar = {
  readonly minutes: readonly number[];
  readonly hours: readonly number[];
  /** null for a star. As in cron, if both kinds of day are given, either one counts. */
  readonly days: readonly number[] | null;
  readonly months: readonly number[];
  /** Sunday is 0 or 7. */
  readonly weekdays: readonly number[] | null;
};

export const calendarExpected =
  'expected words such as "every night", "every 15 minutes", "every monday at 08:30", or five numeric fields of cron';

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
/** Eight years may pass between two 29ths of February. */
const daysSearchedMax = 8 * 366;

/** @returns null if the text is not understood */
export function calendarOf(text: string): Calendar | null {
  const words = text.trim().toLowerCase().replaceAll(/\s+/g, " ");
  const fields = (cronOf(words.replace(/^every /, "")) ?? words).split(" ");
  const [minute = "", hour = "", day = "", month = "", weekday = ""] = fields;
  const [minutes, hours, days] = [
    numbersIn(minute, 0, 59),
    numbersIn(hour, 0, 23),
    numbersIn(day, 1, 31),
  ];
  const [months, weekdays] = [numbersIn(month, 1, 12), numbersIn(weekday, 0, 7)];
  if (fields.length !== 5 || !minutes || !hours || !days || !months || !weekdays) return null;
  return {
    minutes,
    hours,
    days: day === "*" ? null : days,
    months,
    weekdays: weekday === "*" ? null : weekdays,
  };
}

function cronOf(words: string): string | null {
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

/** @returns the numbers of one field of cron, in order; null if it is invalid */
function numbersIn(field: string, least: number, most: number): readonly number[] | null {
  const numbers = new Set<number>();
  for (const part of field.split(",")) {
    const found = /^(?:\*|(\d+)(?:-(\d+))?)(?:\/([1-9]\d*))?$/.exec(part);
    if (found === null) return null;
    const [, first, last, step] = found;
    const from = Number(first ?? least);
    const to = Number(last ?? (step === undefined ? first : undefined) ?? most);
    if (from < least || to > most || from > to) return null;
    for (let number = from; number <= to; number += Number(step ?? 1)) numbers.add(number);
  }
  return [...numbers].sort((a, b) => a - b);
}

/**
 * If clocks go forward over a time, it is due an hour later. If they go back, it is due once, unless it is due in every
 * hour.
 *
 * @param timeZone such as Europe/Berlin
 * @returns the first time after `afterMs`; null if there is none, as on the 30th of February
 */
export function nextAfter(calendar: Calendar, timeZone: string, afterMs: number): number | null {
  const offsetAt = offsetsOf(timeZone);
  const offsetMs = offsetAt(afterMs);
  // Times on the wall are written as if they were UTC.
  const wallNow = afterMs + offsetMs;
  const today = Math.floor(wallNow / dayMs);
  for (let day = today; day < today + daysSearchedMax; day += 1) {
    if (!isDay(calendar, new Date(day * dayMs))) continue;
    for (const hour of calendar.hours) {
      for (const minute of calendar.minutes) {
        const wall = day * dayMs + hour * hourMs + minute * minuteMs;
        if (wall <= wallNow) continue;
        const isHourly = calendar.hours.length === 24 && wall - wallNow <= hourMs;
        const dueMs = isHourly ? wall - offsetMs : instantOf(wall, offsetAt);
        if (dueMs > afterMs) return dueMs;
      }
    }
  }
  return null;
}

function isDay({ days, months, weekdays }: Calendar, date: Date): boolean {
  if (!months.includes(date.getUTCMonth() + 1)) return false;
  if (days === null && weekdays === null) return true;
  const isWeekday = weekdays?.some((weekday) => weekday % 7 === date.getUTCDay());
  return isWeekday === true || days?.includes(date.getUTCDate()) === true;
}

/** The first moment at which the wall shows this time; if it never does, the moment at which it would have. */
function instantOf(wall: number, offsetAt: (ms: number) => number): number {
  const [early, late] = [wall - offsetAt(wall - dayMs), wall - offsetAt(wall + dayMs)];
  return [early, late].find((ms) => ms + offsetAt(ms) === wall) ?? early;
}

/** @returns how far the zone's clocks are ahead of UTC at a time @throws RangeError for an unknown zone */
function offsetsOf(timeZone: string): (ms: number) => number {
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
    offsetsOf(name);
    return true;
  } catch {
    return false;
  }
}
