/** The end of a process's log, to show why the process exited. */
import { readFileSync } from "node:fs";
import { indentFurtherLines } from "../../node/src/runtime/lib/printable.ts";

export type LogEntry = Readonly<Record<string, unknown>>;

const linesMax = 6;
/** Fields that every log line has, and that are not shown. */
const commonFields = new Set(["level", "time", "pid", "hostname", "version", "part"]);

/**
 * Returns the last warnings and errors of a JSON log, or the last lines of any other log.
 *
 * @param offset where the output of the process begins, after that of earlier ones
 * @returns at most six lines, each with its stack; an empty list if there is no log
 */
export function lastLines(logFile: string, offset = 0): readonly string[] {
  // A stack's frames stay with their message, which they would otherwise push out.
  const lines = readLog(logFile, offset)
    .split(/\n(?! {4}at )/)
    .filter((line) => line !== "");
  return lines
    .map(formatLine)
    .filter((line) => line !== null)
    .slice(-linesMax);
}

/** @returns null for a line at debug or info level */
function formatLine(line: string): string | null {
  const entry = parseEntry(line);
  if (entry === null) return line;
  const { level, time } = entry;
  if (level === "debug" || level === "info") return null;
  return `${String(time).slice(11, 19)} ${level}: ${describeEntry(entry)}`;
}

/** The message of a log line, followed by its fields. Both may hold a caller's text. */
export function describeEntry({ msg, ...entry }: LogEntry): string {
  const fields = Object.entries(entry)
    .filter(([name]) => !commonFields.has(name))
    .map(
      ([name, value]) => `${name}: ${typeof value === "string" ? value : JSON.stringify(value)}`,
    );
  return indentFurtherLines(`${msg}${fields.length === 0 ? "" : ` (${fields.join(", ")})`}`);
}

/** @returns null unless the line is from a JSON log */
export function parseEntry(line: string): LogEntry | null {
  if (!line.startsWith("{")) return null;
  try {
    const entry = JSON.parse(line) as LogEntry;
    return "msg" in entry && "level" in entry ? entry : null;
  } catch {
    return null;
  }
}

function readLog(file: string, offset: number): string {
  try {
    return readFileSync(file).toString("utf8", offset);
  } catch {
    return "";
  }
}
