/**
 * Reports the node's health to dstack's guest agent, which passes it on to the gateway. The gateway then sends the
 * connections for the app id only to healthy members. Connections for an instance id are not affected.
 *
 * The file has two lines: `healthy` or `unhealthy`, and the Unix time in seconds. The agent reads it every five seconds,
 * and counts a file that is older than a minute as unhealthy.
 *
 * @see https://github.com/Dstack-TEE/dstack, docs/app-health-checks.md
 */

import { getErrorMessage } from "../../errors.ts";
import { writeDurably } from "../../lib/durableFile.ts";
import { trackRepeatedFailures } from "../lib/repeatedFailures.ts";
import type { Log } from "../ports.ts";

export type HealthFile = {
  /** Reports the node as unhealthy, and stops updating the file. */
  close(): Promise<void>;
};

export const healthCheckEveryMs = 1_000;
/**
 * Failed checks in a row that a healthy node does not report. When a leader dies, its file still says healthy. If the
 * others reported their short election, the gateway would send all clients to the dead member.
 */
const toleratedFailuresMax = 5;

/** Resolves once it has replaced what an earlier process reported. A failure is logged, and does not stop the node. */
export async function openHealthFile(
  path: string,
  isHealthy: () => boolean,
  log: Log,
): Promise<HealthFile> {
  const failures = trackRepeatedFailures();
  const check = tolerateFailures(isHealthy);
  let writing = Promise.resolve();

  async function write(status: "healthy" | "unhealthy"): Promise<void> {
    try {
      // The agent must never read half a file.
      await writeDurably(path, `${status}\n${Math.floor(Date.now() / 1_000)}\n`, {
        partialPath: `${path}.new`,
      });
      failures.reset();
    } catch (error) {
      log[failures.chooseLevel("write")](
        { reason: getErrorMessage(error) },
        "cannot write HEALTH_FILE, so the gateway counts this member as unhealthy; expected a path in a writable directory",
      );
    }
  }

  await write("unhealthy");
  const timer = setInterval(() => {
    const status = check() ? "healthy" : "unhealthy";
    writing = writing.then(() => write(status));
  }, healthCheckEveryMs).unref();
  return {
    async close() {
      clearInterval(timer);
      await writing;
      await write("unhealthy");
    },
  };
}

/** @returns a check for every `healthCheckEveryMs`. It fails until the node has been healthy once */
export function tolerateFailures(isHealthy: () => boolean): () => boolean {
  let failedChecks = toleratedFailuresMax;
  return () => {
    failedChecks = isHealthy() ? 0 : failedChecks + 1;
    return failedChecks <= toleratedFailuresMax;
  };
}
