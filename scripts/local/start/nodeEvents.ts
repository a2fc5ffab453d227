/**
 * Follows the files that the nodes of `compose/cluster.yaml` write, each in a folder with its name. `node.log` is the
 * copy of its log. `exit` has the exit code of its last process on the first line, and then its standard error.
 */
import {
  closeSync,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { getErrorMessage } from "../../../node/src/errors.ts";
import { type LogEntry, parseEntry } from "../../lib/logLines.ts";

export type NodeEvent = { readonly node: string; readonly timeMs: number } & (
  | { readonly kind: "log"; readonly entry: LogEntry }
  | { readonly kind: "exit"; readonly code: number; readonly stderr: string }
  | { readonly kind: "unreadable"; readonly reason: string }
);

type ReadEvents = () => readonly NodeEvent[];

/**
 * @param sinceMs events before this time are left out, so that a restarted reader does not repeat them
 * @returns a function that returns the events since its last call, oldest first
 */
export function createNodeEventReader(folder: string, sinceMs: number): ReadEvents {
  const readers = new Map<string, readonly ReadEvents[]>();

  function readNode(node: string): readonly NodeEvent[] {
    const ownReaders = readers.getOrInsertComputed(node, () => [
      followLog(node, join(folder, node, "node.log")),
      followExits(node, join(folder, node, "exit")),
    ]);
    return ownReaders.flatMap((read): readonly NodeEvent[] => {
      try {
        return read();
      } catch (error) {
        // The node has just rotated its log.
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
        return [{ kind: "unreadable", node, timeMs: Date.now(), reason: getErrorMessage(error) }];
      }
    });
  }

  return () =>
    readdirSync(folder)
      .flatMap(readNode)
      .filter(({ timeMs }) => timeMs >= sinceMs)
      .sort((a, b) => a.timeMs - b.timeMs);
}

/** The file stays open, so its last lines can be read after it was renamed or deleted. */
export function followLog(node: string, file: string): ReadEvents {
  let descriptor: number | null = null;
  let unfinished = Buffer.alloc(0);

  function readLines(): readonly string[] {
    const inode = statSync(file, { throwIfNoEntry: false })?.ino;
    if (descriptor === null && inode === undefined) return [];
    descriptor ??= openSync(file, "r");
    const bytes = Buffer.concat([unfinished, readToEnd(descriptor)]);
    const end = bytes.lastIndexOf("\n") + 1;
    unfinished = bytes.subarray(end);
    if (fstatSync(descriptor).ino !== inode) {
      closeSync(descriptor);
      descriptor = null;
      unfinished = Buffer.alloc(0);
    }
    return bytes.toString("utf8", 0, end).split("\n");
  }

  return () =>
    readLines().flatMap((line) => {
      const entry = parseEntry(line);
      if (entry === null) return [];
      const { time } = entry;
      return [{ kind: "log", node, timeMs: Date.parse(String(time)), entry }];
    });
}

const chunk = Buffer.alloc(64 * 1_024);

/** `readFileSync` would allocate the size of the whole file each time. */
function readToEnd(descriptor: number): Buffer {
  const pieces: Buffer[] = [];
  for (;;) {
    const length = readSync(descriptor, chunk);
    if (length === 0) return Buffer.concat(pieces);
    pieces.push(Buffer.from(chunk.subarray(0, length)));
  }
}

function followExits(node: string, file: string): ReadEvents {
  let lastMs: number | null = null;
  return () => {
    const timeMs = statSync(file, { throwIfNoEntry: false })?.mtimeMs;
    if (timeMs === undefined || timeMs === lastMs) return [];
    const [code, ...lines] = readFileSync(file, "utf8").split("\n");
    lastMs = timeMs;
    return [{ kind: "exit", node, timeMs, code: Number(code), stderr: lines.join("\n").trim() }];
  };
}
