/** Human-readable durations: `+1h`, `-30m`. */
import { InvalidArgumentError } from "commander";

const unitMs = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 } as const;
type Unit = keyof typeof unitMs;

/**
 * @param text a sign, up to three digits, and `s`, `m`, `h` or `d`; or `0`
 * @returns milliseconds
 * @throws InvalidArgumentError
 */
export function readDuration(text: string): number {
  if (text === "0") return 0;
  const [, sign, digits, unit] = /^([+-]?)(\d{1,3})([smhd])$/.exec(text) ?? [];
  if (digits !== undefined && unit !== undefined) {
    return (sign === "-" ? -1 : 1) * Number(digits) * unitMs[unit as Unit];
  }
  throw new InvalidArgumentError(
    "Expected a length of time such as +1h, -30m, 90s, 2d, or 0, of at most 999d.",
  );
}

/**
 * Formats a duration in the largest unit that leaves no remainder.
 * @param ms a nonzero multiple of 1000
 */
export function signedDuration(ms: number): string {
  const units = Object.keys(unitMs) as readonly Unit[];
  const unit = units.find((each) => ms % unitMs[each] === 0) ?? "s";
  return `${ms > 0 ? "+" : "-"}${Math.abs(ms) / unitMs[unit]}${unit}`;
}

/** Reads a timelock's delay. @returns seconds @throws InvalidArgumentError */
export function parseDelay(text: string): number {
  if (/^[1-9]\d{0,2}[smhd]$/.test(text)) return readDuration(text) / 1_000;
  throw new InvalidArgumentError("Expected 1 to 999 and a unit (s, m, h or d), such as 36h or 2d.");
}

/** As `--timelock-delay` and `--min-delay` take it. */
export function formatDelay(seconds: number): string {
  return seconds === 0 ? "0s" : signedDuration(seconds * 1_000).slice(1);
}

/** Formats a duration for reading, rounded to its two largest units: "2 days, 3 hours". */
export function formatDuration(seconds: number): string {
  const step = seconds >= 86_400 ? 3_600 : seconds >= 3_600 ? 60 : 1;
  // A contract can report a longer time than Intl accepts.
  const total = seconds > 0 ? Math.round(Math.min(seconds, 2 ** 52) / step) * step : 0;
  const secondsDisplay = total === 0 ? "always" : "auto";
  return new Intl.DurationFormat("en", { style: "long", secondsDisplay }).format({
    days: Math.floor(total / 86_400),
    hours: Math.floor(total / 3_600) % 24,
    minutes: Math.floor(total / 60) % 60,
    seconds: total % 60,
  });
}
