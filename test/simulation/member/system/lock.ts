/** Replaces the lock on the data directory, which needs SQLite. A simulated machine runs one process at a time. */
import type { DirectoryLock } from "../../../../node/src/storage/lock.ts";

export function lockDirectory(): DirectoryLock {
  return { release: () => undefined };
}
