/**
 * Decides which members get the connections of `connect`: the healthy ones, or all if none is healthy.
 *
 * During an election all members are unhealthy, and they recover one after another. So a member loses its open
 * connections only after it has failed twice in a row while another member was healthy.
 */

/**
 * The result of one round of health checks. Maps each member's endpoint to the reason why it is unhealthy, or to null
 * if it is healthy.
 */
export type Checks = ReadonlyMap<string, string | null>;

export type Rotation = {
  isExcluded(endpoint: string): boolean;
  /** Whether the member has lost its connections to a healthy one. Only then does no client depend on its next check. */
  hasFailed(endpoint: string): boolean;
  /** The number of members that passed the last round. */
  countHealthy(): number;
  /** True for one round, once no member has been healthy for longer than an election takes. The roster may have ended. */
  hasOutageBegun(): boolean;
  /** @returns the members whose connections have to end */
  update(checks: Checks): readonly string[];
};

const failuresMax = 2;
const outageRounds = 5;

/** @param report called with a message for each change */
export function createRotation(report: (message: string) => void): Rotation {
  /** For each excluded member, the number of consecutive rounds that it has failed. */
  const failures = new Map<string, number>();
  let unhealthyRounds = 0;
  let healthyCount = 0;
  const hasFailed = (endpoint: string) => (failures.get(endpoint) ?? 0) >= failuresMax;

  function update(checks: Checks): readonly string[] {
    const wasNoneHealthy = unhealthyRounds > 0;
    healthyCount = [...checks.values()].filter((reason) => reason === null).length;
    unhealthyRounds = healthyCount > 0 ? 0 : unhealthyRounds + 1;
    if (unhealthyRounds > 0) {
      if (!wasNoneHealthy) report("No member is healthy. Connections go to any that accepts them.");
      for (const endpoint of failures.keys()) failures.set(endpoint, 0);
      return [];
    }
    if (wasNoneHealthy) report("A member is healthy again.");
    for (const [endpoint, reason] of checks) {
      const previousFailures = failures.get(endpoint);
      if (reason === null) {
        if (failures.delete(endpoint))
          report(`${endpoint} is healthy again, and gets connections.`);
      } else {
        if (previousFailures === undefined) report(`${endpoint} is excluded: ${reason}`);
        failures.set(endpoint, (previousFailures ?? 0) + 1);
      }
    }
    return [...checks.keys()].filter(hasFailed);
  }

  return {
    update,
    hasFailed,
    countHealthy: () => healthyCount,
    isExcluded: (endpoint) => failures.has(endpoint),
    hasOutageBegun: () => unhealthyRounds === outageRounds,
  };
}
