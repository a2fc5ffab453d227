/** `logs`: prints a member's log. */
import { setTimeout as pause } from "node:timers/promises";
import { ChainError } from "../../node/src/chain/errors.ts";
import { UnavailableError } from "../clusterAccess/request.ts";
import { exitCodes, type Result } from "../lib/command.ts";
import { describeEntry, parseEntry } from "../lib/logLines.ts";
import { stopProgress } from "../lib/progress.ts";
import { isOutputOpen, printError, printLine } from "../lib/terminal.ts";
import { parseLogsOptions } from "./cli.ts";
import { openLog, type ReadLog } from "./openLog.ts";

const pollMs = 1_000;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseLogsOptions(args);
  const read = await openLog(options);
  const all = await readPatiently(read, options.timeoutMs);
  stopProgress();
  const lines = all.slice(Math.max(0, all.length - (options.tail ?? all.length)));
  const print = (line: string) => printLine(options.raw ? line : formatLine(line));
  if (!options.json) lines.forEach(print);
  while (options.follow && isOutputOpen()) {
    await pause(pollMs);
    (await readPatiently(read, Number.POSITIVE_INFINITY)).forEach(print);
  }
  const entries = lines.map((line) => parseEntry(line) ?? { msg: line });
  return { exitCode: exitCodes.success, document: { member: options.member, lines: entries } };
}

/** A node that keeps exiting is unreachable between its processes. */
async function readPatiently(read: ReadLog, timeoutMs: number): Promise<readonly string[]> {
  const deadlineMs = performance.now() + timeoutMs;
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await read();
    } catch (error) {
      const mayPass = error instanceof UnavailableError || error instanceof ChainError;
      if (!mayPass || performance.now() >= deadlineMs) throw error;
      // The first failure after a restart is only the old key's.
      if (attempt === 2) printError(`waiting: ${error.message}`);
      await pause(Math.min(attempt, 5) * pollMs);
    }
  }
}

function formatLine(line: string): string {
  const entry = parseEntry(line);
  if (entry === null) return line;
  const { time, level, node: _node, slot: _slot, ...rest } = entry;
  return `${time} ${String(level).padEnd(5)} ${describeEntry(rest)}`;
}
