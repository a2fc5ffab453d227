/** Numbers, times and names as people read them. */

const numbers = new Intl.NumberFormat("en");
const times = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });
const days = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });

/** @param {number} value */
export const count = (value) => numbers.format(Math.round(value));

/**
 * CPU counts may be fractional.
 *
 * @param {number} cpu
 */
export const cores = (cpu) => `${cpu} ${cpu === 1 ? "core" : "cores"}`;

/**
 * "1 entry", "2 entries".
 *
 * @param {number} value
 * @param {string} singular
 * @param {string} plural
 */
export function pluralize(value, singular, plural = `${singular}s`) {
  return `${count(value)} ${value === 1 ? singular : plural}`;
}

const dayMs = 86_400_000;

/** @param {number} ms */
export function formatTime(ms) {
  return (Math.abs(Date.now() - ms) < dayMs / 2 ? times : days).format(ms);
}

/**
 * Shows at most the two largest units, as long times need not be exact.
 *
 * @param {number} ms
 */
export function duration(ms) {
  // A proposal can name a longer time than Intl accepts.
  const seconds = ms > 0 ? Math.floor(Math.min(ms / 1_000, 2 ** 52)) : 0;
  const secondsDisplay = seconds === 0 ? "always" : "auto";
  return new Intl.DurationFormat("en", { style: "short", secondsDisplay }).format({
    days: Math.floor(seconds / 86_400),
    hours: Math.floor(seconds / 3_600) % 24,
    minutes: seconds < 86_400 ? Math.floor(seconds / 60) % 60 : 0,
    seconds: seconds < 60 ? seconds : 0,
  });
}

/**
 * "now", "12 sec ago".
 *
 * @param {number} ms
 */
export const ago = (ms) => (ms < 1_000 ? "now" : `${duration(ms)} ago`);

/**
 * The time of a round trip: "0.4 ms", "120 ms".
 *
 * @param {number} ms
 */
export const latency = (ms) => `${ms < 10 ? ms.toFixed(1) : count(ms)} ms`;

const byteUnits = ["B", "KiB", "MiB", "GiB", "TiB"];

/**
 * "512 B", "1.5 MiB", "301 MiB".
 *
 * @param {number} value
 */
export function bytes(value) {
  const power = Math.min(byteUnits.length - 1, Math.floor(Math.log2(Math.max(1, value)) / 10));
  const scaled = value / 1_024 ** power;
  return `${power > 0 && scaled < 10 ? scaled.toFixed(1) : count(scaled)} ${byteUnits[power]}`;
}

/**
 * Returns null unless the endpoint is an HTTP or HTTPS URL, because members choose their own endpoints.
 *
 * @param {string} endpoint
 */
export const webUrl = (endpoint) => (/^https?:/.test(endpoint) ? endpoint : null);

/**
 * A member's endpoint without its scheme.
 *
 * @param {string | null} endpoint
 */
export function hostOf(endpoint) {
  return URL.parse(endpoint ?? "")?.host ?? "";
}

const unitDigits = 18;

/**
 * Formats an amount in a token's smallest unit. A `token` of null or zero is the chain's coin, shown exactly.
 *
 * @param {string} smallest
 * @param {string | null} token
 */
export function amount(smallest, token) {
  if (token !== null && !/^0x0+$/.test(token)) {
    return `${numbers.format(BigInt(smallest))} of ${abbreviate(token)}`;
  }
  const text = units(smallest);
  return `${text} ${text === "1" ? "coin" : "coins"}`;
}

/**
 * Formats an amount with 18 decimals exactly.
 *
 * @param {string} smallest
 */
export function units(smallest) {
  const digits = smallest.padStart(unitDigits + 1, "0");
  const whole = numbers.format(BigInt(digits.slice(0, -unitDigits)));
  const rest = digits.slice(-unitDigits).replace(/0+$/, "");
  return rest === "" ? whole : `${whole}.${rest}`;
}

/**
 * Formats amounts that are keyed by token.
 *
 * @param {Readonly<Record<string, string>>} all
 */
export function amounts(all) {
  const nonZero = Object.entries(all).filter(([, value]) => value !== "0");
  return nonZero.map(([token, value]) => amount(value, token)).join(", ") || "nothing";
}

/**
 * Enough of an address to tell it from others on the page.
 *
 * @param {string} address
 */
export const abbreviate = (address) => `${address.slice(0, 6)}…${address.slice(-4)}`;

/**
 * @param {string} text
 * @param {number} lengthMax
 */
export const truncate = (text, lengthMax) =>
  text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text;

/** @param {unknown} error an Error, or a plain object from a wallet */
export const errorMessage = (error) =>
  String(/** @type {{ message?: unknown }} */ (error)?.message ?? error);

/**
 * Drops the sequences with which a program sets a terminal's colours and styles, and ends a line at a carriage return.
 *
 * @param {string} output
 */
export function plainOutput(output) {
  const decoration = /\p{Cc}(?:\[[0-9;:]*[mK]|\[\?25[hl]|\(B)/gu;
  return output
    .replaceAll(decoration, (sequence) => (sequence.startsWith("\u001b") ? "" : sequence))
    .replaceAll(/\r+\n?/g, "\n");
}
