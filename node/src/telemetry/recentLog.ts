/**
 * The latest lines of the log, which root may read. They come only from the node's logger, so nothing that a service or
 * a library prints is among them. With a folder, they outlast the process.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { LogLines, LogSelection } from "../runtime/report/memberLog.ts";
import { createLogFileWriter, logFileNames } from "./logFile.ts";

export type RecentLog = {
  /** @param line JSON, with its line break */
  append(line: string): void;
  read(selection: LogSelection): LogLines;
};

const lineBytesMax = 16 * 1_024;
/** Writes block the node, so after one that took `slowWriteMs`, lines stay in memory for `diskPauseMs`. */
const slowWriteMs = 100;
const diskPauseMs = 10_000;

/** @param bytesMax the limit in memory, and for each of the two files */
export function openRecentLog(folder: string | null, bytesMax = 1_024 * 1_024): RecentLog {
  const lines = new Map<number, string>();
  const writeLine = folder === null ? null : createLogFileWriter(folder, bytesMax);
  let next = 0;
  let bytes = 0;
  let pausedUntilMs = 0;

  function remember(line: string): void {
    lines.set(next, line);
    next += 1;
    bytes += Buffer.byteLength(line);
    while (bytes > bytesMax) {
      const oldest = next - lines.size;
      bytes -= Buffer.byteLength(lines.get(oldest) ?? "");
      lines.delete(oldest);
    }
  }

  function store(line: string): void {
    // Debug lines come with every call.
    if (writeLine === null || line.startsWith('{"level":"debug"')) return;
    const startMs = performance.now();
    if (startMs < pausedUntilMs) return;
    // The break comes first, so that a line which a full disk has cut off does not spoil the next one.
    writeLine(`\n${line}`);
    const endMs = performance.now();
    if (endMs - startMs > slowWriteMs) pausedUntilMs = endMs + diskPauseMs;
  }

  if (folder !== null) readStoredLines(folder).forEach(remember);
  return {
    append(text) {
      const line = shorten(text.trimEnd());
      remember(line);
      store(line);
    },
    read({ from, tail = lines.size }) {
      const oldest = next - lines.size;
      const first = Math.max(oldest, from ?? 0, next - tail);
      return {
        lines: Array.from({ length: next - first }, (_, at) => lines.get(first + at) ?? ""),
        next,
        missed: Math.max(0, oldest - (from ?? oldest)),
      };
    },
  };
}

function readStoredLines(folder: string): readonly string[] {
  return [logFileNames.previous, logFileNames.current].flatMap((name) => {
    try {
      const lines = readFileSync(join(folder, name), "utf8").split("\n");
      return lines.filter((line) => line.startsWith("{") && line.endsWith("}"));
    } catch {
      return [];
    }
  });
}

function shorten(line: string): string {
  if (Buffer.byteLength(line) <= lineBytesMax) return line;
  const time = new Date().toISOString();
  const start = line.slice(0, lineBytesMax / 4);
  return JSON.stringify({ level: "warn", time, start, msg: "a long line was truncated" });
}
