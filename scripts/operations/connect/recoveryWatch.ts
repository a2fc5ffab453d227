/**
 * Notices when a member that failed verification reports itself healthy again, which is a reason to verify it at once. In
 * a rolling upgrade the next member restarts at that moment.
 */
import { healthTimeoutMs, readHealth } from "../../clusterAccess/health.ts";
import { get } from "../../clusterAccess/request.ts";
import { computeSpreadMs } from "./crowd.ts";

/** @returns a function that checks these members, and calls `onRecovered` if one is healthy that was not at its last check */
export function createRecoveryWatch(crowdSize: () => number) {
  let healthy: readonly string[] = [];
  let nextCheckMs = 0;
  return async (endpoints: readonly string[], onRecovered: () => unknown): Promise<void> => {
    if (performance.now() < nextCheckMs) return;
    nextCheckMs = Number.POSITIVE_INFINITY;
    const checks = await Promise.all(endpoints.map(isHealthy));
    nextCheckMs = performance.now() + Math.random() * computeSpreadMs("routine", crowdSize());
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
