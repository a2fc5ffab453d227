/**
 * Notices when a member that failed verification reports itself healthy again, which is a reason to verify it at once. In
 * a rolling upgrade the next member restarts at that moment. The checks are spread (crowd.ts), so that verification needs
 * no delay of its own.
 */
import { healthTimeoutMs, readHealth } from "../../clusterAccess/health.ts";
import { get } from "../../clusterAccess/request.ts";
import { computeVerificationSpreadMs, drawBackOffMs } from "./crowd.ts";

/** @returns a function that checks these members, and calls `onRecovered` if one is healthy that was not at its last check */
export function createRecoveryWatch(crowdSize: () => number, countHealthy: () => number) {
  let healthy: readonly string[] = [];
  let last = { list: "", checkedMs: 0, share: 0, backOffMs: 0 };
  let isChecking = false;
  return async (endpoints: readonly string[], onRecovered: () => unknown): Promise<void> => {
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
  };
}

async function isHealthy(endpoint: string): Promise<boolean> {
  try {
    return readHealth(await get(new URL("/health", endpoint), healthTimeoutMs)) === null;
  } catch {
    return false;
  }
}
