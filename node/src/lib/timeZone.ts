/** Checks the names of time zones, and looks up their offsets. */

/**
 * Abbreviations that stand for several zones, or usually for another zone than Node.js takes them for. For example, it
 * reads BST as Bangladesh, and AST as Alaska.
 */
const ambiguousNames = /^(?:ACT|ART|AST|BST|CST|ECT|IST|NST|PST|SST)$/i;

/**
 * Checks the zone of a new schedule. A stored schedule keeps its zone, even if the name is ambiguous.
 * @returns null if the name can be used
 */
export function findTimeZoneProblem(name: string): string | null {
  const expected = "expected a time zone, such as Europe/Berlin";
  try {
    createOffsetLookup(name);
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

function resolveName(timeZone: string): string {
  return new Intl.DateTimeFormat("en-US", { timeZone }).resolvedOptions().timeZone;
}

/** @returns how far the zone's clocks are ahead of UTC at a time @throws RangeError for an unknown zone */
export function createOffsetLookup(timeZone: string): (ms: number) => number {
  // Avoid Intl for UTC, because it loads several MB of data on first use.
  if (timeZone === "UTC") return () => 0;
  const format = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  return (ms) => {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(format.format(ms)) ?? [];
    return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  };
}

/** Formats a time as the zone's clocks show it, with their offset: `2027-07-01T12:00+01:00`. */
export function formatLocalTime(ms: number, timeZone: string): string {
  const offsetMs = createOffsetLookup(timeZone)(ms);
  const offset = new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
  return `${new Date(ms + offsetMs).toISOString().slice(0, 16)}${offsetMs < 0 ? "-" : "+"}${offset}`;
}
