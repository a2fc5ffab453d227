/** Samples a node from the outside: its process, its files and its own status. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { readProcessUsage } from "../../lib/usage.ts";
import type { ClusterNode } from "../../local/clusterType.ts";
import type { Sample } from "./series.ts";

const requestTimeoutMs = 5_000;
const bytesPerMib = 1_048_576;
const msPerSecond = 1_000;

export async function sampleNode(node: ClusterNode, seconds: number): Promise<Sample> {
  const pid = node.pid();
  const [metrics, log, status] = await Promise.all([
    fetchTimed(`${node.url}/metrics`),
    fetchTimed(`${node.url}/log?limit=1`),
    fetchTimed(`${node.url}/status`),
  ]);
  const bytes = parseMetric(metrics?.text, "heap_used_bytes");
  const delay = parseMetric(metrics?.text, "event_loop_delay_seconds");
  return {
    seconds: round(seconds, 1),
    node: node.name,
    pid,
    rssMiB: round(readProcessUsage(node)?.rssMiB ?? null, 1),
    heapMiB: round(bytes === null ? null : bytes / bytesPerMib, 1),
    handles: pid === null ? null : countHandles(pid),
    eventLoopDelayMs: round(delay === null ? null : delay * msPerSecond, 1),
    journalMiB: round(directorySize(node.dataDir) / bytesPerMib, 2),
    logEntries: countLogEntries(log?.text),
    statusMs: round(status?.tookMs ?? null, 2),
  };
}

type TimedResponse = { readonly text: string; readonly tookMs: number };

/** Returns null if the node does not respond. */
async function fetchTimed(url: string): Promise<TimedResponse | null> {
  try {
    const startedMs = performance.now();
    const response = await fetch(url, { signal: AbortSignal.timeout(requestTimeoutMs) });
    const text = await response.text();
    return response.ok ? { text, tookMs: performance.now() - startedMs } : null;
  } catch {
    return null;
  }
}

export function parseMetric(text: string | undefined, name: string): number | null {
  const value = new RegExp(`^dstack_cluster_${name} (\\S+)$`, "m").exec(text ?? "")?.[1];
  return value === undefined ? null : Number(value);
}

const logSchema = z.object({ firstIndex: z.number(), lastIndex: z.number() });

function countLogEntries(text: string | undefined): number | null {
  if (text === undefined) return null;
  const { firstIndex, lastIndex } = logSchema.parse(JSON.parse(text));
  return lastIndex - firstIndex + 1;
}

/** null: there is no /proc. */
function countHandles(pid: number): number | null {
  try {
    return readdirSync(`/proc/${pid}/fd`).length;
  } catch {
    return null;
  }
}

function directorySize(directory: string): number {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .reduce((sum, { parentPath, name }) => sum + fileSize(join(parentPath, name)), 0);
}

/** Returns 0 for a missing file, because a log segment may have been deleted since the folder was listed. */
function fileSize(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

function round<Value extends number | null>(value: Value, digits: number): Value {
  return (value === null ? null : Number(value.toFixed(digits))) as Value;
}
