/** Checks the names of time zones, and converts times to them. */

/**
 * Abbreviations that stand for several zones, or usually for another zone than Node.js takes them for. For example, it
 * reads BST as Bangladesh, and AST as Alaska.
 */
const ambiguousNames = /^(?:ACT|ART|AST|BST|CST|ECT|IST|NST|PST|SST)$/i;
/** The time zone database has dropped the `SystemV` zones. The other ones have a fixed offset, or exist without the prefix. */
const systemVZones: Readonly<Record<string, string>> = {
  "SystemV/AST4ADT": "America/Halifax",
  "SystemV/YST9YDT": "America/Anchorage",
};

/**
 * Checks the zone of a new schedule. A stored schedule keeps its zone, even if the name is ambiguous.
 * @returns null if the name can be used
 */
export function findTimeZoneProblem(name: string): string | null {
  const expected = "expected a time zone, such as Europe/Berlin";
  try {
    toZonedTime(0, name);
  } catch {
    return expected;
  }
  if (!ambiguousNames.test(name)) return null;
  return `${expected}; ${name} is ambiguous, and would be read as ${resolveName(name)}`;
}

/** Adds the zone that an ambiguous name is read as. */
export function describeTimeZone(name: string): string {
  return ambiguousNames.test(name) ? `${name}, read as ${resolveName(name)}` : name;
}

/** Intl also knows names that Temporal refuses, such as JST and BST, and stored schedules have them. */
function resolveName(timeZone: string): string {
  // Avoid Intl for UTC, because it loads several MB of data on first use.
  if (timeZone === "UTC") return timeZone;
  const name = new Intl.DateTimeFormat("en-US", { timeZone }).resolvedOptions().timeZone;
  return (
    systemVZones[name] ?? name.replace(/^SystemV\/\D+(\d+)$/, "Etc/GMT+$1").replace("SystemV/", "")
  );
}

/** @throws RangeError for an unknown zone */
export function toZonedTime(ms: number, timeZone: string): Temporal.ZonedDateTime {
  return Temporal.Instant.fromEpochMilliseconds(Math.floor(ms)).toZonedDateTimeISO(
    resolveName(timeZone),
  );
}

/** Formats a time as the zone's clocks show it, with their offset: `2027-07-01T12:00+01:00`. */
export function formatLocalTime(ms: number, timeZone: string): string {
  return toZonedTime(ms, timeZone).toString({ smallestUnit: "minute", timeZoneName: "never" });
}
