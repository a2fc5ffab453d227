/** Reads a member's log over a connection that is pinned to its attested key. */
import { z } from "zod";
import { logsPath } from "../../node/src/runtime/report/memberLog.ts";
import { memberUrl, postPinned } from "../clusterAccess/request.ts";

export type RemoteLogOptions = {
  readonly url: string;
  readonly password: string;
  /** Returns the pin of the process that now runs at `url`. */
  readonly verify: () => Promise<string>;
  readonly onMissed: (lineCount: number) => void;
};

const responseSchema = z.object({ lines: z.array(z.string()), next: z.int(), missed: z.int() });

/**
 * Each call returns the lines since the last one. After a failure, the member is verified again, because a new process
 * has a new key. That process serves the end of the previous log too, which is not returned twice.
 */
export function createRemoteLogReader(options: RemoteLogOptions): () => Promise<readonly string[]> {
  const { url, password, verify, onMissed } = options;
  let cursor: { readonly pin: string; readonly next: number } | null = null;
  let hasFailed = false;
  let latestLines: readonly string[] = [];
  return async () => {
    const pin = cursor === null || hasFailed ? await verify() : cursor.pin;
    const from = cursor?.pin === pin ? cursor.next : undefined;
    hasFailed = true;
    const body = { password, from };
    const response = await postPinned(memberUrl(url, logsPath), body, { pin }, responseSchema);
    hasFailed = false;
    cursor = { pin, next: response.next };
    if (response.missed > 0) onMissed(response.missed);
    const known = new Set(from === undefined ? latestLines : []);
    const lines = response.lines.slice(response.lines.findLastIndex((line) => known.has(line)) + 1);
    // Only the lines above the debug level outlast a process.
    const stored = lines.filter((line) => !line.startsWith('{"level":"debug"'));
    latestLines = [...latestLines, ...stored].slice(-latestLinesMax);
    return lines;
  };
}

const latestLinesMax = 1_000;
