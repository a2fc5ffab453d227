/**
 * Notices when a member that failed verification reports itself healthy again, which is a reason to verify it at once. In
 * a rolling upgrade the next member restarts at that moment. The checks are spread (crowd.ts), so that verification needs
 * no delay of its own.
 */
import { healthTimeoutMs, readHealth } from "../clusterAccess/health.ts";
import { get } from "../clusterAccess/request.ts";
import { computeVerificationSpreadMs, drawBackOffMs } from "./crowd.ts";

export type RecoveryWatch = {
  /** Checks these members, and calls `onRecovered` if one is healthy that was not at its last check. */
  check(endpoints: readonly string[], onRecovered: () => unknown): Promise<void>;
  /**
   * Whether a verification may repeat its rounds until a starting member passes. Each round reads the chain, so a crowd waits
   * with these checks instead, until the member is healthy.
   */
  mayRepeatRounds(): boolean;
};

/** So few sidecars stay within a small RPC plan, even if each reads the chain twice a second. */
const fewSidecarsMax = 5;

export function createRecoveryWatch(
  crowdSize: () => number,
  countHealthy: () => number,
): RecoveryWatch {
  let healthy: readonly string[] = [];
  let last = { list: "", checkedMs: 0, share: 0, backOffMs: 0 };
  let isChecking = false;

  async function check(endpoints: readonly string[], onRecovered: () => unknown): Promise<void> {
    const list = endpoints.join(" ");
    const spreadMs = computeVerificationSpreadMs(countHealthy(), crowdSize());
    const pauseMs = Math.max(last.share * spreadMs, last.backOffMs);
    if (isChecking || (list === last.list && performance.now() < last.checkedMs + pauseMs)) return;
    isChecking = true;
    const startedMs = performance.now();
    const checks = await Promise.all(endpoints.map(isHealthy));
    isChecking = false;
    const checkedMs = performance.now();
    // Each check is a handshake, and members that are starting must have time for one another.
    const backOffMs = drawBackOffMs("handshake", crowdSize(), checkedMs - startedMs);
    last = { list, checkedMs, share: Math.random(), backOffMs };
    const before = healthy;
    healthy = endpoints.filter((_, at) => checks[at]);
    if (healthy.some((endpoint) => !before.includes(endpoint))) onRecovered();
  }

  return { check, mayRepeatRounds: () => crowdSize() <= fewSidecarsMax || healthy.length > 0 };
}

async function isHealthy(endpoint: string): Promise<boolean> {
  try {
    return readHealth(await get(new URL("/health", endpoint), healthTimeoutMs)) === null;
  } catch {
    return false;
  }
}
