/** How many connections fit into the process's limit on open files. */
import { readFileSync } from "node:fs";

/**
 * File descriptors reserved for the journal, peers, the chain and the guest agent, which must never run out of them.
 */
const reserved = 512;

/**
 * @param limits the text of /proc/self/limits; null on systems without it
 * @returns `wanted`, or fewer if the soft limit on open files requires it; at least one
 */
export function limitConnections(wanted: number, limits: string | null): number {
  const [, soft] = /^Max open files\s+(\d+)/m.exec(limits ?? "") ?? [];
  return soft === undefined ? wanted : Math.max(1, Math.min(wanted, Number(soft) - reserved));
}

/** @returns null on systems without /proc */
export function readLimits(): string | null {
  try {
    return readFileSync("/proc/self/limits", "utf8");
  } catch {
    return null;
  }
}
