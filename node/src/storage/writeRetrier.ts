/** Retries writes until the disk accepts them, and reports the problem meanwhile. */
import { setTimeout as delay } from "node:timers/promises";
import type { JournalHealth, Log } from "../runtime/ports.ts";
import { isSystemError, StorageError } from "./faults.ts";

const retryMsMin = 10;
const retryMsMax = 1_000;

export type WriteRetrier = {
  /**
   * Retries `attempt` while it fails with an operating system error. Any other error is a bug, and is thrown.
   *
   * @throws StorageError storage.closed, once `giveUp` was called and an attempt failed
   */
  retry(attempt: () => Promise<void>): Promise<void>;
  /**
   * For a writer that does its own retries.
   * @returns a function to call with each outcome; null means success
   */
  createReporter(): (error: NodeJS.ErrnoException | null) => void;
  /** Unhealthy while any write is being retried, even if other writes succeed meanwhile. */
  health(): JournalHealth;
  giveUp(): void;
};

export function createWriteRetrier(directory: string, log: Log): WriteRetrier {
  const shutdown = new AbortController();
  /** The writes whose last attempt failed, each with the reason. */
  const failing = new Map<object, string>();

  function onFailure(attempt: object, error: NodeJS.ErrnoException): void {
    if (failing.size === 0) log.error({ directory, error }, "disk writes are failing: retrying");
    failing.set(attempt, `cannot write to ${error.path ?? directory}: ${error.message}`);
  }

  function onSuccess(attempt: object): void {
    if (failing.delete(attempt) && failing.size === 0) {
      log.info({ event: "resolved", directory }, "the disk accepts writes again");
    }
  }

  return {
    async retry(attempt) {
      for (let waitMs = retryMsMin; ; waitMs = Math.min(waitMs * 2, retryMsMax)) {
        try {
          await attempt();
          onSuccess(attempt);
          return;
        } catch (error) {
          if (!isSystemError(error)) throw error;
          onFailure(attempt, error);
          await delay(waitMs, undefined, { signal: shutdown.signal }).catch(() => undefined);
          if (shutdown.signal.aborted) throw closedError(directory);
        }
      }
    },
    createReporter() {
      const writer = {};
      return (error) => (error === null ? onSuccess(writer) : onFailure(writer, error));
    },
    health() {
      const [reason] = failing.values();
      return reason === undefined ? { ok: true } : { ok: false, reason };
    },
    giveUp: () => shutdown.abort(),
  };
}

export function closedError(directory: string): StorageError {
  return new StorageError(
    { code: "storage.closed", directory },
    `the journal in ${directory} was closed before the write was durable`,
  );
}
