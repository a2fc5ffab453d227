/** Reads the nodes' elections and exits from their logs. */
import type { Election, NodeExit } from "./clusterUnderTest.ts";

export type NodeReports = {
  readonly elections: readonly Election[];
  readonly endings: readonly NodeExit[];
};

/** @param text a node's log: one JSON object per line, and possibly the output of a crash */
export function readNodeLog(node: string, text: string): NodeReports {
  const elections: Election[] = [];
  const endings: NodeExit[] = [];
  for (const line of text.split("\n")) {
    const entry = parseLogLine(line);
    if (entry === null) continue;
    const { event, pid, term, exitCode, why } = entry;
    if (event === "became-leader") elections.push({ node, boot: String(pid), term: Number(term) });
    if (typeof exitCode === "number") endings.push({ node, exitCode, why: String(why) });
  }
  return { elections, endings: [...endings, ...findCrashes(node, text)] };
}

/** Finds an uncaught error, which Node.js prints as plain text before it exits. */
function findCrashes(node: string, text: string): readonly NodeExit[] {
  const thrown = /^(?:\w*Error\b.*|node:internal.*|FATAL ERROR.*)$/m.exec(text);
  const uncaught = thrown !== null && /^Node\.js v\d+/m.test(text);
  return uncaught ? [{ node, exitCode: 1, why: thrown[0] }] : [];
}

type LogLine = {
  readonly event?: unknown;
  readonly pid?: unknown;
  readonly term?: unknown;
  readonly exitCode?: unknown;
  readonly why?: unknown;
};

function parseLogLine(line: string): LogLine | null {
  if (!line.startsWith("{")) return null;
  try {
    return JSON.parse(line) as LogLine;
  } catch {
    return null;
  }
}
